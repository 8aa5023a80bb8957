// A tired operator, who takes the first step that can be taken, answers each check truthfully, and thinks of nothing else.

import { renderSuggestions } from '../../../src/cli/render-suggestions.ts';
import { planRecoverySteps } from '../../../src/operate/advice/recovery-planner.ts';
import type { Step } from '../../../src/operate/advice/steps.ts';
import { wordStep } from '../../../src/operate/advice/wording.ts';
import { hasDataAtRisk } from '../../../src/operate/health/finding.ts';
import { renderClusterStatus } from '../../support/piped.ts';
import type { Cluster, ModelNode, World } from './world.ts';

const READS_ONLY = /^(raft (status|recover plan|log repair \S+$)|ss|ls|curl|journalctl)/;

export class Operator {
  readonly #world: World;
  readonly #distort: (steps: readonly Step[]) => readonly Step[];
  /** The nodes that a check has ruled out for the next start. */
  #mustStayDown: readonly ModelNode[] = [];
  readonly #transcript: (() => string)[] = [];
  #hasGivenUp = false;

  /** `distort` changes the advice, to show that wrong advice is found. */
  constructor(world: World, distort = (steps: readonly Step[]) => steps) {
    this.#world = world;
    this.#distort = distort;
  }

  get transcript(): string {
    return `${this.#transcript.map((render) => render()).join('\n\n')}\n`;
  }

  /** Works until the cluster is healthy, or only a backup can help. Throws if the advice fails. */
  work(): void {
    const world = this.#world;
    for (const seen = new Set<string>(); !this.#hasGivenUp;) {
      const overview = world.poll();
      this.#transcript.push(() => `$ raft status\n${renderClusterStatus(overview)}`);
      const { members, leader } = world.newest;
      const isWhole = world.nodes.every(
        ({ id, data }) => data?.cluster.members.includes(id) && data.cluster === world.nodes[0]?.data?.cluster,
      );
      if (isWhole && overview.problems.length === 0 && overview.canWrite) {
        if (overview.steps?.length !== 0) throw new Error('A healthy cluster gets a step');
        return;
      }
      if (seen.has(world.describe())) throw new Error('A state repeats');
      seen.add(world.describe());
      this.#mustStayDown = [];
      const steps = this.#distort(overview.steps ?? []);
      for (const step of steps) checkWording(step);
      // While data is at risk, the operator takes all that is called harmless before reading on.
      if (hasDataAtRisk(overview.problems)) {
        if (!steps.some((step) => step.risk !== 'decision' && step.action !== 'examine' && this.#take(step)))
          this.#saveData();
      } else if (!steps.some((step) => this.#take(step)))
        throw new Error(`No step helps, with ${members.length} members and ${leader ? 'a' : 'no'} leader`);
    }
  }

  /** Follows the text for a divergence or lost files, which has no steps. */
  #saveData(): void {
    for (const { data } of this.#world.nodes)
      if (data) Object.assign(data, { divergent: undefined, isLogLost: undefined });
    this.#transcript.push(() => '> save the data: done');
  }

  /** Returns whether the step has changed anything. */
  #take(step: Step): boolean {
    const world = this.#world;
    if (step.action === 'examine') return this.#followPlan();
    const [before, leading, stored] = [world.describe(), world.leading, this.#listStoredWrites()];
    if (step.risk === 'decision' && this.#isNeedless(step)) throw new Error(`A needless decision: ${step.action}`);
    this.#act(step);
    world.settle();
    const hasChanged = world.describe() !== before || this.#hasGivenUp;
    this.#transcript.push(
      () => `> ${[step.check ?? step.action, ...step.nodes].join(' ')}: ${hasChanged ? 'done' : 'no change'}`,
    );
    const hasLostWrite = stored.some((write) => !this.#listStoredWrites().includes(write));
    if (step.risk === 'decision') {
      // The plan says what a recovery keeps, above its steps.
      const isAnnounced = step.action === 'recover' || /\bwrites?\b/.test(step.suggestions.join());
      if (hasLostWrite && !isAnnounced) throw new Error(`${step.action} loses a write in silence`);
      return hasChanged;
    }
    if (leading.includes(world.newest) && world.newest.leader === undefined)
      throw new Error(`${step.action} costs the quorum`);
    if (world.leading.length > Math.max(1, leading.length)) throw new Error(`${step.action} starts a second cluster`);
    if (hasLostWrite) throw new Error(`${step.action} loses a write`);
    return hasChanged;
  }

  /** Pastes the whole list, unless a check before it finds something to put right. */
  #followPlan(): boolean {
    const { isLocal, nodes } = this.#world;
    const surroundings = {
      isLocal,
      isDataAtRisk: this.#world.isDataAtRisk,
      recovery: { operands: isLocal ? [] : ['DIR'], machine: undefined },
    };
    const steps = this.#distort(planRecoverySteps(this.#world.examine()).map((step) => wordStep(step, surroundings)));
    this.#transcript.push(
      () => `$ raft recover plan\n...\n${renderSuggestions(steps.flatMap((step) => step.suggestions).join('\n'))}`,
    );
    const before = this.#world.describe();
    for (const step of steps) {
      checkWording(step);
      // The plan says to stop all nodes first.
      if (!isLocal && ['repair', 'recover'].includes(step.action))
        for (const node of nodes) if (node.process !== 'dead') node.process = 'stopped';
      if (step.action !== 'examine' && this.#take(step) && step.action === 'check') break;
    }
    return this.#world.describe() !== before || this.#hasGivenUp;
  }

  #act({ action, check, nodes: names, command }: Step): void {
    const world = this.#world;
    const nodes = world.nodes.filter(({ name }) => names.includes(name));
    const target = world.nodes.find(({ url }) => command?.endsWith(` ${url}`))?.data?.cluster ?? world.newest;
    const mayJoin = (node: ModelNode) => target.leader !== undefined && node.obstacle === undefined && !node.isCut;
    if (action === 'restore') this.#hasGivenUp = true;
    if (action === 'heal' || check === 'link') for (const node of world.nodes) node.isCut = false;
    if (check === 'before-start')
      this.#mustStayDown = nodes.filter((node) => (node.unmounted ?? node.data)?.cluster !== world.newest);
    for (const node of nodes) {
      if (action === 'stop') node.process = 'stopped';
      if (action === 'start' && !this.#mustStayDown.includes(node)) world.start(node);
      if ((action === 'resume' || check === 'process') && node.process === 'paused') node.process = 'running';
      if (check === 'port' && node.obstacle === 'port') node.obstacle = undefined;
      if (check === 'directory' || check === 'output' || check === 'missing-data') this.#putRight(node);
      if (check === 'before-start' && node.unmounted) this.#putRight(node);
      // A node without data says in its output how to replace it.
      if (check === 'output' && node.data === undefined && mayJoin(node)) world.join(node, target);
      if (action === 'repair' && node.data) node.data.damage = undefined;
      if (action === 'recover') world.recover(node);
      if (action === 'recover') world.start(node);
      if (action === 'remove' && target.leader !== undefined)
        target.members = target.members.filter((id) => id !== node.id);
      // The operator wants every node back, and clears its way.
      if (check === 'former-member' && (node.obstacle || node.isCut))
        Object.assign(node, { obstacle: undefined, isCut: false });
      if (check === 'former-member' && node.unmounted) this.#putRight(node);
      // The command's error names a full disk, or a leader that does not answer.
      if (action === 'rejoin' && node.obstacle === 'full') node.obstacle = undefined;
      if (action === 'rejoin' && !world.isLocal) node.isCut = false;
      // On a host, a rejoin needs the settings in the directory.
      const canRejoin = action === 'rejoin' && (world.isLocal || node.data !== undefined);
      if (canRejoin && mayJoin(node)) world.join(node, target);
      if (action === 'add' && mayJoin(node)) this.#add(node, target);
    }
  }

  #add(node: ModelNode, cluster: Cluster): void {
    if (node.data === undefined) this.#world.join(node, cluster);
    else if (this.#world.isLocal) {
      cluster.members = [...cluster.members, node.id].sort();
      this.#world.start(node);
    }
  }

  /** Mounts, swaps back, frees space or corrects permissions. */
  #putRight(node: ModelNode): void {
    if (node.obstacle !== 'port') node.obstacle = undefined;
    if (node.unmounted) Object.assign(node, { data: node.unmounted, unmounted: undefined });
    const other = this.#world.nodes.find((each) => each !== node && (each.data ?? each.unmounted)?.owner === node.id);
    if (other === undefined) return;
    [node.data, other.data, other.unmounted] = [other.data ?? other.unmounted, node.data, undefined];
  }

  /** The acknowledged writes that some node still has, where a node would find them or on a disk to be mounted. */
  #listStoredWrites(): readonly number[] {
    const { nodes, clusters } = this.#world;
    const stored = nodes
      .flatMap(({ data, unmounted }) => data ?? unmounted ?? [])
      .flatMap(({ writes, divergent = [] }) => [...writes, ...divergent]);
    return clusters.flatMap(({ acknowledged }) => acknowledged).filter((write) => stored.includes(write));
  }

  /** Only the operator knows whether a node that is down and not a member is wanted, and what is on its disk. */
  #isNeedless(step: Step): boolean {
    const { nodes, newest, isDataAtRisk } = this.#world;
    const isAboutOutsider = nodes.some(
      ({ id, name, process }) => step.nodes.includes(name) && process !== 'running' && !newest.members.includes(id),
    );
    return !isAboutOutsider && !isDataAtRisk && this.#canHealSafely();
  }

  /** Whether one who knows everything could get the newest cluster a quorum, and give up no node with other writes. */
  #canHealSafely(): boolean {
    const { nodes, newest } = this.#world;
    const all = nodes.flatMap(({ data, unmounted }) => data ?? unmounted ?? []);
    const isOf = (cluster: Cluster) =>
      all.filter((data) => data.cluster === cluster && cluster.members.includes(data.owner));
    const hasDonor = isOf(newest).some(({ damage }) => damage !== 'log');
    const voting = isOf(newest).filter(
      ({ damage, isOutdated }) => !isOutdated && (damage === undefined || (damage === 'log' && hasDonor)),
    );
    const kept = voting.flatMap(({ writes }) => writes);
    const hasOtherWrites = all.some(({ writes }) => writes.some((write) => !kept.includes(write)));
    // If the recovered node does not answer, nothing shows which cluster came first.
    const isLineageHidden =
      newest.id !== 'first' && !nodes.some(({ process, data }) => process === 'running' && data?.recoveredFrom);
    const isCovered = all.every(
      ({ cluster, term }) =>
        cluster === newest || nodes.some(({ data }) => term <= (data?.recoveredFrom?.lastTerm ?? 0)),
    );
    return 2 * voting.length > newest.members.length && !hasOtherWrites && !isLineageHidden && isCovered;
  }
}

function checkWording({ action, risk, command, suggestions }: Step): void {
  if (risk === 'none' && command !== null && !READS_ONLY.test(command))
    throw new Error(`${command} is filed as harmless`);
  if (suggestions.some((line) => / {3}# .*\b(if|unless|once|first)\b/.test(line)))
    throw new Error(`The condition of ${action} follows its command`);
}
