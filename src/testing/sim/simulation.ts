import { createHash } from 'node:crypto';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { createPrng, nextChance, nextUint32, type Prng, pickRandom } from '../../lib/prng.ts';
import { sum } from '../../lib/sum.ts';
import { History } from '../check/history.ts';
import { checkLinearizability } from '../check/linearizability.ts';
import { LockWorkload } from '../check/lock-workload.ts';
import { describeNodes, isWhole, needsRecovery, type Situation, worstMajority } from './checks/liveness.ts';
import { SafetyChecks } from './checks/safety.ts';
import { AwkwardClient } from './clients/awkward-client.ts';
import { SimCoordinator } from './clients/coordinator.ts';
import { Operator } from './clients/operator.ts';
import { SimWatcher } from './clients/watcher.ts';
import { SimClient } from './clients/workload.ts';
import { SimCluster } from './cluster.ts';
import { type Disaster, type DisasterOutcome, disasterOf, recoverFrom } from './faults/disaster.ts';
import { ALL_KINDS, type FaultKind } from './faults/fault-kinds.ts';
import { type Fault, planFaults } from './faults/fault-plan.ts';
import { FaultInjector } from './faults/faults.ts';
import { MOMENTS, Moments } from './faults/moments.ts';
import { createMachineOf, firstReleases, NEXT_RELEASE } from './faults/releases.ts';
import type { SimNode } from './node.ts';
import type { SimulationReport, Violation } from './report.ts';
import { commandOf, machineOf, stateOf, type UserMachine } from './user-machine.ts';
import { type Variety, varietyOf } from './variety.ts';
import { nodeChooser } from './world/connection.ts';

export interface SimulationOptions {
  readonly seed: number;
  /** The seed decides how many of them are members at first. */
  readonly nodes: number;
  /** Instead of the key-value store. Called for each run, so that none begins with the variables of another. */
  readonly loadMachine?: (() => Promise<UserMachine>) | undefined;
  /** How long faults happen, in simulated milliseconds. Then a majority is repaired, and then the rest. */
  readonly durationMs: number;
  /** Only these faults of the plan, by their numbers; all by default. */
  readonly faults?: readonly number[];
  /** Tries a disaster also if the seed has none. */
  readonly hasDisaster?: true;
  /** Called every `WATCH_MS`. It must not change anything. */
  readonly watch?: (view: SimView) => void;
}

/** A simulated cluster at one moment. */
export interface SimView {
  readonly cluster: SimCluster;
  /** Without the spare ones. */
  readonly nodes: readonly SimNode[];
  /** In milliseconds since 1970. */
  readonly atMs: number;
  /** What was done to it until now. */
  readonly faults: readonly { readonly atMs: number; readonly words: string }[];
}

/** What the nodes outside the worst majority suffer. */
const LASTING: readonly FaultKind[] = ['kill', 'pause', 'isolate', 'one-way', 'one-way', 'hung-disk'];

/** The part of the seeds that try a disaster, and of the nodes that survive it. */
const DISASTER_PART = 0.25;
const SURVIVOR_PART = 0.6;

/** 2026-01-01 */
const WALL_START_MS = 1_767_225_600_000;

/** How often the nodes are looked at and the operator acts: often enough to see each leader, in simulated milliseconds. */
export const WATCH_MS = 100;

/** Whatever the cluster owes after the faults, it has this long for it, in simulated milliseconds. */
const RECOVERY_MS_MAX = 60_000;

/** Runs a cluster of production servers through the faults of a seed, and checks its guarantees. */
export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  return new Simulation({ ...options, machine: await options.loadMachine?.() }).run();
}

interface RunOptions extends SimulationOptions {
  readonly machine: UserMachine | undefined;
}

class Simulation implements Situation {
  readonly cluster: SimCluster;
  readonly operator: Operator;
  readonly #options: RunOptions;
  readonly #variety: Variety;
  readonly #faults: FaultInjector;
  readonly #moments = new Moments();
  readonly #checks: SafetyChecks;
  readonly #history = new History();
  readonly #clients: readonly SimClient[];
  readonly #locks: LockWorkload;
  readonly #transcript: string[] = [];
  readonly #begun: { readonly atMs: number; readonly words: string }[] = [];
  readonly #hash = createHash('sha256');
  #phase: 'faults' | 'majority' | 'recovery' | 'stuck' = 'faults';
  #violation: Violation | undefined;
  #needsRecovery = false;
  #disaster: Disaster | undefined;

  constructor(options: RunOptions) {
    const { seed, machine } = options;
    const variety = varietyOf(seed, options.nodes);
    this.#options = options;
    this.#variety = variety;
    this.#checks = new SafetyChecks(this.#unsafe, machine === undefined);
    const cluster: SimCluster = new SimCluster({
      ...variety.cluster,
      // A machine is checked by comparing nodes, also after they were restored.
      ...(machine && { initialSize: Math.min(options.nodes, 3), snapshotLogBytesMin: 300, stateOf }),
      createMachine: (program, node) =>
        machine === undefined
          ? createMachineOf(program, variety.history)
          : machineOf(machine, cluster.clockOf(node), `${seed} ${node.id} ${node.life}`),
      tapsOf: (node) => [...this.#checks.tapsOf(node), this.#moments.tapOf(node), this.#faults.tapOf(node)],
      log: (node, text) => this.#note(`node${node.id}: ${text}`),
      onApplied: (applied) => {
        if (applied.index > this.#checks.lastApplied) this.#hash.update(applied.command);
        this.#checks.applied(applied, cluster.clock);
      },
    });
    this.cluster = cluster;
    this.operator = new Operator(cluster, (text) => this.#note(text));
    const { load } = variety;
    const parts = {
      cluster,
      load,
      history: this.#history,
      checks: this.#checks,
      command: machine && ((prng: Prng) => commandOf(machine, prng)),
    };
    const awkward = new AwkwardClient({
      ...parts,
      prng: this.#prng('awkward client'),
      model: this.#checks.model,
      unexpected: this.#unexpected,
    });
    this.#faults = new FaultInjector(
      cluster,
      this.operator,
      awkward,
      (node) => this.#checks.lossOf(node).isTold,
    );
    this.#clients = Array.from(
      { length: load.clients },
      (_, i) => new SimClient(i, { ...parts, prng: this.#prng(`client ${i}`) }),
    );
    const prng = this.#prng('locks');
    this.#locks = new LockWorkload({
      clients: machine === undefined ? load.lockClients : 0,
      firstClient: load.clients,
      prefix: '',
      ttlMs: load.lockTtlMs,
      clock: cluster.clock,
      prng,
      history: this.#history,
      connect: () => new SimCoordinator(cluster, nodeChooser(cluster, prng)),
    });
  }

  readonly durableOf: Situation['durableOf'] = (node) => this.#checks.of(node).durable;

  async run(): Promise<SimulationReport> {
    const { seed, durationMs } = this.#options;
    const plan = this.#start();
    const stop = new AbortController();
    const { model } = this.#checks;
    const watchers =
      model === undefined
        ? []
        : [new SimWatcher({ cluster: this.cluster, model, prng: this.#prng('watch'), fail: this.#unsafe })];
    const haveEnded = this.#isDone(
      Promise.all([...this.#clients, ...watchers, this.#locks].map((client) => client.run(stop.signal))),
    );
    await this.#runUntil(durationMs, () => false);
    this.#drawDisaster();
    await this.#serveWithMajority();
    await this.#recover();
    stop.abort();
    if (this.#phase === 'stuck')
      await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX, haveEnded);
    await this.#demand('progress', 'the clients end', haveEnded);
    if (model !== undefined) {
      await this.#demand(
        'progress',
        'a client reads all keys',
        this.#isDone(requirePresent(this.#clients[0], 'a client').readAll()),
      );
      await this.#demand(
        'progress',
        'all leases expire',
        () => this.cluster.leader()?.server?.stats().leases === 0,
      );
    }
    // Without the writes that are still under way, a history cannot be judged.
    const linearizable = haveEnded() ? this.#checkHistory() : null;
    const disaster = await this.#tryDisaster();
    for (const line of this.#transcript) this.#hash.update(`${line}\n`);
    return {
      seed,
      violation: this.#violation,
      linearizable,
      answered: sum(this.#clients.map(({ answered }) => answered)),
      needsRecovery: this.#needsRecovery,
      disaster,
      plan,
      transcript: this.#transcript,
      hash: this.#hash.digest('hex').slice(0, 16),
    };
  }

  /** Starts the members, and plans the faults. */
  #start(): readonly Fault[] {
    const { seed, durationMs, faults, machine } = this.#options;
    const hasUpgrades = this.#variety.hasUpgrades && machine === undefined;
    const plan = planFaults(seed, durationMs, hasUpgrades);
    const unknown = faults?.find((number) => number > plan.length);
    if (unknown !== undefined)
      throw new RaftError('usage', `Seed ${seed} has ${plan.length} faults, and no fault ${unknown}.`);
    for (const fault of plan)
      if (faults?.includes(fault.number) !== false)
        this.cluster.clock.after(fault.atMs, () => this.#aim(fault));
    const releaseOf = hasUpgrades ? firstReleases(this.#prng('releases')) : () => NEXT_RELEASE;
    for (const [i, node] of this.cluster.nodes.entries()) {
      node.program = releaseOf();
      node.hasOldRules = hasUpgrades && nextChance(this.#prng(`rules of ${node.id}`), 0.5);
      node.timing = requirePresent(this.#variety.timings[i], 'the timing of a node');
      // Clocks may jump back, but not before 1970.
      node.wallOffsetMs = WALL_START_MS;
      if (node.isInitial) this.cluster.start(node);
    }
    return plan;
  }

  #aim(fault: Fault): void {
    const { number, kind, moment, node: choice } = fault;
    const strike = (node: SimNode | undefined): void => {
      if (
        this.#phase !== 'faults' ||
        node === undefined ||
        ALL_KINDS[kind].isPossible?.(this.#faults, node) === false
      )
        return;
      this.#begin(`fault ${number}`, node, fault, moment === undefined ? '' : `, ${MOMENTS[moment]}`);
    };
    const { inUse } = this.operator;
    if (moment === undefined) return strike(inUse[choice % inUse.length]);
    // A write is several operations of the disk, and the fault may come between any two.
    const delayMs = choice % 2 === 0 ? 0 : (choice >>> 1) % (1 + 3 * this.#variety.cluster.diskMsMax);
    this.#moments.when(moment, (node) => this.cluster.clock.after(delayMs, () => strike(node)));
  }

  #begin(name: string, node: SimNode, fault: Pick<Fault, 'kind' | 'forMs' | 'dice'>, when = ''): void {
    const words = `node${node.id} ${ALL_KINDS[fault.kind].words}${when}`;
    this.#note(`${name}: ${words}`);
    this.#begun.push({ atMs: this.#wallMs(), words });
    ALL_KINDS[fault.kind].begin(this.#faults, node, fault);
  }

  /** In the middle of the last faults, when the logs differ most. */
  #drawDisaster(): void {
    const prng = this.#prng('disaster');
    if (!nextChance(prng, DISASTER_PART) && this.#options.hasDisaster !== true) return;
    const survivors = this.cluster.nodes.filter(() => nextChance(prng, SURVIVOR_PART));
    this.#disaster = disasterOf(this.cluster, survivors, this.#checks.allApplied);
  }

  async #tryDisaster(): Promise<DisasterOutcome | null> {
    if (this.#disaster === undefined || this.#violation !== undefined || this.#options.machine !== undefined)
      return null;
    return await recoverFrom(this.#disaster, {
      variety: this.#variety,
      note: (text) => this.#note(`disaster: ${text}`),
      fail: this.#unsafe,
    });
  }

  /** A cluster that is healed completely can hide that it needs more than a majority. */
  async #serveWithMajority(): Promise<void> {
    if (this.#violation !== undefined) return;
    const prng = this.#prng('majority');
    const majority = worstMajority(this, prng);
    // By then, a hand-over to a broken node has begun.
    const sinceMs = this.cluster.clock.nowMs() + WATCH_MS;
    this.#phase = 'majority';
    this.#faults.heal();
    for (const node of this.operator.inUse.filter((each) => !majority.includes(each))) {
      const fault = { kind: pickRandom(prng, LASTING), forMs: 2 * RECOVERY_MS_MAX, dice: nextUint32(prng) };
      this.#begin('outside the majority', node, fault);
      if (fault.dice % 3 === 0) this.#begin('outside the majority', node, { ...fault, kind: 'transfer' });
    }
    const hasServed = () => this.#clients.some(({ writtenMs }) => writtenMs >= sinceMs);
    await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX, hasServed);
    if (!hasServed()) this.operator.upgradeRefused(majority);
    // By bad luck, the clients may have waited for broken nodes all this time.
    this.cluster.avoided = this.cluster.nodes.filter((node) => !majority.includes(node));
    await this.#demand('progress', 'a majority takes a write', hasServed, majority);
    this.cluster.avoided = [];
  }

  async #recover(): Promise<void> {
    if (this.#violation !== undefined) return;
    const { lastApplied } = this.#checks;
    this.#phase = 'recovery';
    this.#note('no more faults');
    this.#faults.heal();
    if (this.#options.machine !== undefined)
      this.#faults.restart(requirePresent(this.operator.inUse[0], 'a member'), 'kill');
    const isDone = () => isWhole(this, lastApplied + 1);
    if (this.#variety.cluster.coreLimits?.appendEntriesMax !== undefined) {
      await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX / 2, isDone);
      // With so few entries in a request, clients can write faster than a node catches up.
      if (this.#checks.lastApplied > lastApplied) this.cluster.avoided = this.cluster.nodes;
    }
    await this.#demand('recovery', 'the cluster is whole again', isDone);
    this.cluster.avoided = [];
    if (this.operator.inUse.some(({ program }) => program === NEXT_RELEASE))
      await this.#demand('progress', 'the upgrade is finished', () => this.operator.finishUpgrade());
  }

  /** Runs the cluster until it has done what these nodes owe. */
  async #demand(
    property: string,
    what: string,
    isDone: () => boolean,
    nodes?: readonly SimNode[],
  ): Promise<void> {
    if (this.#phase === 'stuck') return;
    await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX, isDone);
    if (this.#violation !== undefined || isDone()) return;
    const owing = nodes ?? this.operator.inUse;
    if (needsRecovery(this, owing)) {
      this.#phase = 'stuck';
      this.#needsRecovery = true;
      this.#disaster = disasterOf(this.cluster, owing, this.#checks.allApplied);
    } else
      this.#fail(
        'liveness',
        property,
        `${what}: not within ${RECOVERY_MS_MAX / 1_000} s. ${describeNodes(owing)}`,
      );
  }

  /** Runs the cluster and checks it, until a time or a condition. */
  async #runUntil(untilMs: number, isDone: () => boolean): Promise<void> {
    const { cluster, operator } = this;
    while (cluster.clock.nowMs() < untilMs && this.#violation === undefined && !isDone()) {
      await cluster.clock.run(Math.min(untilMs, cluster.clock.nowMs() + WATCH_MS));
      this.#checks.look(cluster.nodes, operator.isIdle ? operator.inUse : []);
      if (this.#locks.violation !== undefined) this.#unsafe('locks', this.#locks.violation);
      operator.restartStopped();
      if (this.#phase !== 'majority') operator.changeMembers(this.#unexpected);
      this.#options.watch?.({ cluster, nodes: operator.inUse, atMs: this.#wallMs(), faults: this.#begun });
    }
  }

  #isDone(work: Promise<unknown>): () => boolean {
    let isDone = false;
    work.then(() => {
      isDone = true;
    }, this.#unexpected);
    return () => isDone;
  }

  #checkHistory(): boolean | null {
    const verdict = checkLinearizability(this.#history.operations);
    if (verdict.type === 'violated')
      this.#unsafe(
        'linearizability',
        `no order of the requests explains what clients saw of ${verdict.key}, at the latest with ${JSON.stringify(verdict.operations.at(-1))}`,
      );
    return verdict.type === 'undecided' ? null : verdict.type === 'linearizable';
  }

  readonly #unexpected = (error: unknown): void =>
    this.#unsafe('assertions', (error instanceof Error ? error : toRaftError(error)).stack ?? String(error));

  readonly #unsafe = (property: string, detail: string): void => this.#fail('safety', property, detail);

  /** The first violation ends the transcript: all that follows is its consequence. */
  #fail(kind: Violation['kind'], property: string, padded: string): void {
    if (this.#violation !== undefined) return;
    const detail = padded.replace(/_{9,}/g, '…');
    this.#note(`VIOLATION of ${property}: ${detail}`);
    this.#begun.push({ atMs: this.#wallMs(), words: `VIOLATION of ${property}: ${detail}` });
    this.#violation = { kind, property, detail };
  }

  #note(text: string): void {
    if (this.#violation === undefined)
      this.#transcript.push(`${(this.cluster.clock.nowMs() / 1_000).toFixed(3).padStart(8)} s  ${text}`);
  }

  #wallMs(): number {
    return WALL_START_MS + this.cluster.clock.wallMs();
  }

  #prng(purpose: string): Prng {
    return createPrng(`${purpose} ${this.#options.seed}`);
  }
}
