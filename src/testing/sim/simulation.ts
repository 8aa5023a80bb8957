import { createHash } from 'node:crypto';
import { present } from '../../lib/assert.ts';
import { asRaftError, RaftError } from '../../lib/errors.ts';
import { createPrng, nextInteger } from '../../lib/prng.ts';
import { History } from '../check/history.ts';
import { checkLinearizability, type Linearizability } from '../check/linearizability.ts';
import { LockWorkload } from '../check/lock-workload.ts';
import { AppliedCheck } from './applied-check.ts';
import { SimCluster, type SimNode, statusOf } from './cluster.ts';
import { SimCoordinator } from './coordinator.ts';
import { type Fault, FaultInjector, mergePlans, planFaults, planUpgrades } from './faults.ts';
import { finishUpgrade, rejoin } from './operator.ts';
import { createMachineOf, firstReleases, NEXT_RELEASE } from './releases.ts';
import { chooseNode, SimClient } from './workload.ts';

export interface SimulationOptions {
  readonly seed: number;
  readonly nodes: number;
  /** How long faults happen, in simulated milliseconds. Then everything is repaired, and the cluster has to recover. */
  readonly durationMs: number;
  /** Only these faults of the plan, by their numbers; all by default. */
  readonly faults?: readonly number[];
  /** Called every `WATCH_MS`. It must not change anything. */
  readonly watch?: (view: SimView) => void;
}

/** A simulated cluster at one moment. */
export interface SimView {
  readonly cluster: SimCluster;
  /** In milliseconds since 1970. */
  readonly atMs: number;
  /** What was done to it until now. */
  readonly faults: readonly { readonly atMs: number; readonly words: string }[];
}

/** A property that was violated. */
export interface Violation {
  /** `safety`: the cluster did something wrong. `liveness`: the cluster did not recover or make progress. */
  readonly kind: 'safety' | 'liveness';
  readonly property: string;
  readonly detail: string;
}

export interface SimulationReport {
  readonly seed: number;
  readonly violation: Violation | undefined;
  /** Whether what clients saw is linearizable. Null if there were too many possible orders. */
  readonly linearizable: boolean | null;
  /** Requests of clients that were answered. */
  readonly answered: number;
  readonly plan: readonly Fault[];
  /** What happened, a line each, with simulated times. */
  readonly transcript: readonly string[];
  /** Of the transcript and all applied commands. The same options give the same hash. */
  readonly hash: string;
}

const CLIENTS = 4;

/** 2026-01-01 */
const WALL_START_MS = 1_767_225_600_000;

/** Often enough to see each leader, in simulated milliseconds. */
export const WATCH_MS = 100;

/** How often the properties are checked and the operator looks, in simulated milliseconds. */
const CHECK_MS = 50;

/** After the last fault, the cluster must be whole again within this time, in simulated milliseconds. */
const RECOVERY_MS_MAX = 60_000;

/** Runs a cluster of production servers through the faults of a seed, and checks its guarantees. */
export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  return new Simulation(options).run();
}

class Simulation {
  readonly #options: SimulationOptions;
  readonly #cluster: SimCluster;
  readonly #faults: FaultInjector;
  readonly #plan: readonly Fault[];
  readonly #history = new History();
  readonly #clients: readonly SimClient[];
  readonly #locks: LockWorkload;
  readonly #transcript: string[] = [];
  readonly #begun: { readonly atMs: number; readonly words: string }[] = [];
  readonly #leaders = new Map<number, SimNode>();
  readonly #appliedCheck = new AppliedCheck();
  readonly #hash = createHash('sha256');
  #checked = 0;
  #level = 0;
  #violation: Violation | undefined;

  constructor(options: SimulationOptions) {
    this.#options = options;
    const prng = createPrng(`simulation ${options.seed}`);
    this.#cluster = new SimCluster({
      seed: options.seed,
      size: options.nodes,
      network: { delayMsMin: 0, delayMsMax: nextInteger(prng, 1, 10), lossProbability: 0 },
      diskMsMax: nextInteger(prng, 0, 8),
      limits: { segmentBytesMax: 16_384, segmentFillBytes: 2_048 },
      snapshotLogBytesMin: nextInteger(prng, 2_000, 50_000),
      createMachine: createMachineOf,
      log: (node, text) => this.#note(`node${node.id}: ${text}`),
    });
    this.#faults = new FaultInjector(this.#cluster);
    const { seed, faults } = options;
    const upgradePrng = createPrng(`upgrades ${seed}`);
    const releaseOf = firstReleases(upgradePrng);
    for (const node of this.#cluster.nodes) {
      node.program = releaseOf();
      // Clocks may jump back, but not before 1970.
      node.wallOffsetMs = WALL_START_MS;
    }
    this.#plan = mergePlans(
      planFaults(createPrng(`faults ${seed}`), options),
      planUpgrades(upgradePrng, options),
    );
    const chosen = this.#plan.filter(({ number }) => faults?.includes(number) !== false);
    const unknown = faults?.find((number) => number > this.#plan.length);
    if (unknown !== undefined)
      throw new RaftError('usage', `Seed ${seed} has ${this.#plan.length} faults, and no fault ${unknown}.`);
    for (const fault of chosen) this.#cluster.clock.after(fault.atMs, () => this.#begin(fault));
    this.#clients = Array.from({ length: CLIENTS }, (_, i) => {
      const parts = { cluster: this.#cluster, history: this.#history };
      return new SimClient(i, { ...parts, prng: createPrng(`client ${seed} ${i}`) });
    });
    this.#locks = new LockWorkload({
      clients: 3,
      firstClient: CLIENTS,
      prefix: '',
      ttlMs: nextInteger(prng, 1_000, 3_000),
      clock: this.#cluster.clock,
      prng,
      history: this.#history,
      connect: () => new SimCoordinator(this.#cluster, () => chooseNode(this.#cluster, prng)),
    });
  }

  async run(): Promise<SimulationReport> {
    const { clock, nodes } = this.#cluster;
    for (const node of nodes) this.#cluster.start(node);
    const stop = new AbortController();
    const running = [...this.#clients.map((client) => client.run()), this.#locks.run(stop.signal)].map(
      (work) => work.catch((error: unknown) => this.#unexpected(error)),
    );
    await this.#runUntil(this.#options.durationMs, () => false);
    this.#faults.heal();
    this.#note('no more faults');
    const deadlineMs = clock.nowMs() + RECOVERY_MS_MAX;
    await this.#runUntil(deadlineMs, () => this.#isWhole());
    if (this.#violation === undefined && !this.#isWhole())
      this.#fail('liveness', 'recovery', this.#whatIsMissing());
    if (this.#violation === undefined && nodes.some(({ program }) => program === NEXT_RELEASE))
      await this.#finish(finishUpgrade(this.#cluster), 'the upgrade is finished');
    for (const client of this.#clients) client.stop();
    stop.abort();
    await this.#finish(Promise.all(running), 'the clients end');
    await this.#finish(
      Promise.all(this.#clients.slice(0, 1).map((client) => client.readAll())),
      'a client reads all keys',
    );
    this.#compareStates();
    const verdict = checkLinearizability(this.#history.operations);
    if (verdict.type === 'violated') this.#explain(verdict);
    for (const line of this.#transcript) this.#hash.update(`${line}\n`);
    return {
      seed: this.#options.seed,
      violation: this.#violation,
      linearizable: verdict.type === 'undecided' ? null : verdict.type === 'linearizable',
      answered: this.#clients.reduce((sum, { answered }) => sum + answered, 0),
      plan: this.#plan,
      transcript: this.#transcript,
      hash: this.#hash.digest('hex').slice(0, 16),
    };
  }

  /** Runs the cluster and checks it, until a time or a condition. */
  async #runUntil(untilMs: number, isDone: () => boolean): Promise<void> {
    const { clock } = this.#cluster;
    while (clock.nowMs() < untilMs && this.#violation === undefined && !isDone()) {
      await clock.run(Math.min(untilMs, clock.nowMs() + CHECK_MS));
      this.#check();
      this.#operate();
      if (clock.nowMs() % WATCH_MS === 0)
        this.#options.watch?.({ cluster: this.#cluster, atMs: this.#wallMs(), faults: this.#begun });
    }
  }

  #wallMs(): number {
    return WALL_START_MS + this.#cluster.clock.nowMs();
  }

  async #finish(work: Promise<unknown>, what: string): Promise<void> {
    let isDone = false;
    work.then(
      () => {
        isDone = true;
      },
      (error: unknown) => this.#unexpected(error),
    );
    const deadlineMs = this.#cluster.clock.nowMs() + RECOVERY_MS_MAX;
    await this.#runUntil(deadlineMs, () => isDone);
    if (!isDone && this.#violation === undefined)
      this.#fail('liveness', 'progress', `${what}: not within ${RECOVERY_MS_MAX / 1_000} s`);
  }

  #begin(fault: Fault): void {
    const words = this.#faults.begin(fault);
    if (words === undefined) return;
    this.#note(`fault ${fault.number}: ${words}`);
    this.#begun.push({ atMs: this.#wallMs(), words });
  }

  /** Paper, figure 3: Election Safety and State Machine Safety. */
  #check(): void {
    if (this.#locks.violation !== undefined) this.#fail('safety', 'locks', this.#locks.violation);
    for (const node of this.#cluster.nodes) {
      const status = statusOf(node);
      if (node.failure?.code === 'unexpected')
        this.#fail('safety', 'assertions', `node${node.id}: ${node.failure.message}`);
      const level = status?.level ?? 0;
      if (level > this.#level) this.#raised(node, level);
      if (status?.role !== 'leader') continue;
      const other = this.#leaders.get(status.term) ?? node;
      this.#leaders.set(status.term, node);
      if (other !== node)
        this.#fail(
          'safety',
          'Election Safety',
          `node${other.id} and node${node.id} both lead term ${status.term}`,
        );
    }
    const { applied } = this.#cluster;
    for (; this.#checked < applied.length; this.#checked++) {
      const command = present(applied[this.#checked], 'an applied command');
      this.#hash.update(`${command.node} ${command.index} ${command.level} `).update(command.command);
      const broken = this.#appliedCheck.add(command);
      if (broken !== undefined) this.#fail('safety', broken.property, broken.detail);
    }
  }

  /** A leader raises the level only when it knows that every member can follow. */
  #raised(by: SimNode, level: number): void {
    this.#level = level;
    this.#note(`node${by.id} has reached level ${level}`);
    const { impaired } = this.#faults;
    const tooOld = this.#cluster.nodes.find((node) => node.levelMax < level && !impaired.has(node));
    if (tooOld !== undefined)
      this.#fail('safety', 'upgrades', `level ${level} was reached before node${tooOld.id} was upgraded`);
  }

  /** The nodes compare their states, too. */
  #compareStates(): void {
    for (const { id, server } of this.#cluster.nodes) {
      const [difference] = server?.isRunning === true ? server.stats().differences : [];
      if (difference === undefined) continue;
      const { id: other, through } = difference;
      this.#fail(
        'safety',
        'State Machine Safety',
        `node${id} and node${other} have different states at ${through}`,
      );
    }
  }

  /** An operator brings back nodes that lost data, and those that stopped. */
  #operate(): void {
    for (const node of this.#cluster.nodes) {
      if (this.#faults.impaired.has(node)) {
        if (!this.#isBeingRepaired.has(node)) void this.#repair(node);
      } else if (node.failure !== undefined && this.#isWaiting(node)) {
        this.#note(`node${node.id} stopped: ${node.failure.message}`);
        if (node.failure.code === 'damaged' || node.failure.code === 'removed')
          this.#faults.impaired.add(node);
        else {
          this.#cluster.kill(node);
          // An old program stops so if its data or the leader needs the next release.
          if (node.failure.code === 'unsupported' || node.failure.code === 'configuration')
            node.program = NEXT_RELEASE;
          this.#cluster.start(node);
        }
      }
    }
  }

  readonly #isBeingRepaired = new Set<SimNode>();
  readonly #stoppedMs = new Map<SimNode, number>();

  /** Whether a node that stopped has waited for its operator for a while. */
  #isWaiting(node: SimNode): boolean {
    const nowMs = this.#cluster.clock.nowMs();
    const sinceMs = this.#stoppedMs.get(node) ?? nowMs;
    this.#stoppedMs.set(node, sinceMs);
    if (nowMs - sinceMs < 500) return false;
    this.#stoppedMs.delete(node);
    return true;
  }

  async #repair(node: SimNode): Promise<void> {
    this.#isBeingRepaired.add(node);
    await new Promise<void>((resolve) => this.#cluster.clock.after(4_000, resolve));
    this.#note(`node${node.id} rejoins`);
    await rejoin(this.#cluster, node).catch((error: unknown) => this.#unexpected(error));
    this.#note(`node${node.id} is back`);
    this.#isBeingRepaired.delete(node);
    this.#faults.impaired.delete(node);
  }

  #isWhole(): boolean {
    const leader = this.#cluster.leader();
    const last = leader === undefined ? undefined : statusOf(leader)?.lastIndex;
    if (last === undefined || this.#faults.impaired.size > 0) return false;
    return this.#cluster.nodes.every((node) => {
      const status = statusOf(node);
      return status?.isOutdated === false && last - status.lastApplied < 100;
    });
  }

  #whatIsMissing(): string {
    const nodes = this.#cluster.nodes.map((node) => {
      const status = statusOf(node);
      const what =
        node.failure?.message ??
        (status === undefined ? 'not running' : `${status.role}, applied ${status.lastApplied}`);
      return `node${node.id}: ${what}`;
    });
    return `the cluster is not whole again ${RECOVERY_MS_MAX / 1_000} s after the last fault. ${nodes.join('; ')}`;
  }

  #explain({ key, operations }: Extract<Linearizability, { type: 'violated' }>): void {
    const last = JSON.stringify(operations.at(-1));
    const detail = `no order of the requests explains what clients saw of ${key}, at the latest with ${last}`;
    this.#fail('safety', 'linearizability', detail);
  }

  #unexpected(error: unknown): void {
    this.#fail('safety', 'assertions', asRaftError(error).stack ?? String(error));
  }

  #fail(kind: Violation['kind'], property: string, detail: string): void {
    this.#violation ??= { kind, property, detail };
    this.#note(`VIOLATION of ${property}: ${detail}`);
    this.#begun.push({ atMs: this.#wallMs(), words: `VIOLATION of ${property}: ${detail}` });
  }

  #note(text: string): void {
    this.#transcript.push(`${(this.#cluster.clock.nowMs() / 1_000).toFixed(3).padStart(8)} s  ${text}`);
  }
}
