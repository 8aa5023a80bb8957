// The deterministic simulator behind `raft simulate`. A run has three phases: inject the seed's faults, heal only a
// minimal majority, then heal everything. Safety is checked throughout, and progress in the last two phases.
// Some runs then require progress with slow hosts, with a sick leader, or after a crash and a change of voters.

import { createHash } from 'node:crypto';
import { requirePresent } from '../../lib/assert.ts';
import { createUsageError, toRaftError } from '../../lib/errors.ts';
import { sum } from '../../lib/math.ts';
import { createPrng, nextChance, nextUint32, type Prng, pickRandom } from '../../lib/prng.ts';
import { NO_MORE_FAULTS } from '../../operate/health/event-kind.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import type { CommandCounts } from '../check/command-sampler.ts';
import { History } from '../check/history.ts';
import { checkLinearizability } from '../check/linearizability.ts';
import { LockWorkload } from '../check/lock-workload.ts';
import { describeReportedDivergence } from '../check/reported-divergence.ts';
import {
  chooseMinimalMajority,
  describeNodeStatuses,
  isFullyRecovered,
  type LivenessContext,
  needsRecovery,
  RECOVERY_MS_MAX,
} from './checks/liveness.ts';
import { SafetyChecks } from './checks/safety.ts';
import { SimCoordinator } from './clients/coordinator.ts';
import { createDeadlineRequests } from './clients/deadline-requests.ts';
import { EdgeCaseClient } from './clients/edge-case-client.ts';
import { SimOperator } from './clients/operator.ts';
import { SimWatcher } from './clients/watcher.ts';
import { SimClient } from './clients/workload.ts';
import { SimCluster } from './cluster.ts';
import { CrashingTrials } from './faults/crashing-trials.ts';
import { CRITICAL_MOMENTS, MomentDetector } from './faults/critical-moments.ts';
import { captureDisaster, checkDisasterRecovery, type Disaster, type DisasterOutcome } from './faults/disaster.ts';
import { FaultInjector } from './faults/fault-injector.ts';
import { ALL_FAULTS, type FaultKind } from './faults/fault-kinds.ts';
import { type PlannedFault, planFaults } from './faults/fault-plan.ts';
import { createReleaseChooser, createReleaseMachine, NEXT_RELEASE, OLD_RELEASE } from './faults/releases.ts';
import { type Finale, runFinale } from './finale.ts';
import { getNodeStatus, type SimNode, WALL_START_MS } from './node.ts';
import { generateRunConfig, type SimRunConfig } from './run-config.ts';
import {
  captureState,
  chooseOldVersion,
  createUserMachine,
  generateUserCommand,
  generateUserQuery,
  type UserMachineModule,
} from './user-machine.ts';
import { chooseVersionedMachine } from './versioned-machine.ts';
import { createNodeChooser } from './world/client-requests.ts';

export interface SimulationOptions {
  readonly seed: number;
  /** The number of nodes. The seed decides how many of them are initial members. */
  readonly nodes: number;
  /** Loads a user's state machine to test. Called for each run, so that no run inherits module-level state. */
  readonly loadMachine?: (() => Promise<UserMachineModule>) | undefined;
  /** How long faults are injected, in simulated time. */
  readonly durationMs: number;
  /** Injects only the faults with these numbers in the seed's plan, counted from 1. Default: all. */
  readonly faults?: readonly number[];
  /** Forces a disaster: all nodes stop, and `raft recover` is tested on the disks that survive. */
  readonly hasDisaster?: true;
  /** Observes the cluster every `SIM_POLL_INTERVAL_MS`. It must not modify anything. */
  readonly watch?: (view: SimView) => void;
}

export interface Violation {
  /** `safety`: the cluster did something wrong. `liveness`: the cluster did not recover or make progress. */
  readonly kind: 'safety' | 'liveness';
  readonly property: string;
  readonly detail: string;
}

export interface SimulationReport {
  readonly seed: number;
  readonly violation: Violation | undefined;
  /** Whether the clients' history is linearizable. Null if the check was inconclusive or could not run. */
  readonly linearizable: boolean | null;
  /** The number of client requests that got a response. */
  readonly answered: number;
  /** How often each command succeeded, threw or was refused. Set only for a user's machine from `defineMachine`. */
  readonly commands?: CommandCounts | undefined;
  /** Whether possible data loss left no node eligible to lead until `raft recover` runs. This is not a violation. */
  readonly needsRecovery: boolean;
  /** The outcome of the disaster recovery test on copies of some disks. Null if this run had no such test. */
  readonly disaster: DisasterOutcome | null;
  readonly plan: readonly PlannedFault[];
  /** The events of the run, one per line, with simulated timestamps. */
  readonly transcript: readonly string[];
  /** A hash of the transcript and all applied commands. The same options always give the same hash. */
  readonly hash: string;
}

export interface SimView {
  readonly cluster: SimCluster;
  /** The members and the joining nodes. */
  readonly nodes: readonly SimNode[];
  /** The simulated wall-clock time, in milliseconds since 1970. */
  readonly atMs: number;
  /** The faults injected so far, followed by the violation if there is one. */
  readonly faults: readonly { readonly atMs: number; readonly description: string }[];
}

/** While the minimal majority is tested, each other node gets one of these faults. `one-way` is twice as likely. */
const MINORITY_FAULT_KINDS: readonly FaultKind[] = ['kill', 'pause', 'isolate', 'one-way', 'one-way', 'hung-disk'];

/** The probabilities that a seed tests a disaster (see `hasDisaster`), and that a disk survives it. */
const DISASTER_PROBABILITY = 0.25;
const SURVIVOR_PROBABILITY = 0.6;

/** The client that uses deadlines has this number or the next, and so a session in half of the runs. */
const DEADLINE_CLIENT_NUMBER = 20;
const DEADLINE_CLIENT_PAUSE_MS_MAX = 300;

/** How often nodes are checked and the operator acts, in simulated time. Short enough to observe every leader. */
export const SIM_POLL_INTERVAL_MS = 100;

/** Runs a simulated cluster of production servers through the faults of a seed, and checks its guarantees. */
export async function simulate(options: SimulationOptions): Promise<SimulationReport> {
  // Disasters are tested only on the key-value store.
  const builtInMachine = options.hasDisaster === true ? undefined : chooseVersionedMachine(options.seed);
  return new Simulation(options, (await options.loadMachine?.()) ?? builtInMachine).run();
}

class Simulation implements LivenessContext {
  readonly cluster: SimCluster;
  readonly operator: SimOperator;
  readonly #options: SimulationOptions;
  readonly #machine: UserMachineModule | undefined;
  readonly #config: SimRunConfig;
  readonly #injector: FaultInjector;
  readonly #crashingTrials: CrashingTrials;
  readonly #momentDetector = new MomentDetector();
  readonly #checks: SafetyChecks;
  readonly #history = new History();
  readonly #clients: readonly SimClient[];
  readonly #deadlineClients: readonly SimClient[];
  readonly #lockWorkload: LockWorkload;
  /** The version of the user's machine that the old release runs, if this seed upgrades it. */
  readonly #oldMachine: UserMachineModule | undefined;
  readonly #nodesWithNewOutput = new Set<SimNode>();
  readonly #transcript: string[] = [];
  readonly #injectedFaults: { readonly atMs: number; readonly description: string }[] = [];
  readonly #hash = createHash('sha256');
  /**
   * `majority` and `recovery` are the two healing phases. In `trials`, the only fault is that a migration crashes the
   * leader. `stuck` means that the cluster needs `raft recover`.
   */
  #phase: 'faults' | 'majority' | 'recovery' | 'trials' | 'stuck' = 'faults';
  #violation: Violation | undefined;
  #needsManualRecovery = false;
  #disaster: Disaster | undefined;

  constructor(options: SimulationOptions, machine: UserMachineModule | undefined) {
    const { seed } = options;
    const config = generateRunConfig(seed, options.nodes);
    this.#options = options;
    const oldMachine = machine && (machine.oldVersion ?? chooseOldVersion(machine, seed));
    this.#machine = machine;
    this.#oldMachine = oldMachine;
    this.#config = config;
    this.#checks = new SafetyChecks(() => this.cluster, this.#failSafety, /* isKvStore */ machine === undefined);
    const cluster: SimCluster = new SimCluster({
      ...config.cluster,
      // A user's state machine is checked by comparing nodes, so use several members and frequent snapshots.
      ...(machine && { initialSize: Math.min(options.nodes, 3), snapshotLogBytesMin: 300, captureState }),
      createMachine: (release, node) => this.#createMachine(release, node),
      createTaps: (node) => [
        ...this.#checks.getTaps(node),
        this.#momentDetector.createTap(node),
        this.#injector.createTap(node),
      ],
      log: (node, text) => {
        this.#nodesWithNewOutput.add(node);
        this.#log(`node${node.id}: ${text}`);
      },
      onUnsavableState: (detail) => this.#failSafety('snapshots', detail),
      onFaultyRead: machine?.sampler && this.#failSafety,
      onApplied: (applied) => {
        if (applied.index > this.#checks.lastApplied) {
          this.#hash.update(applied.command);
          machine?.sampler?.countResponse(applied.command, applied.response);
        }
        this.#checks.onApplied(applied);
      },
    });
    this.cluster = cluster;
    this.operator = new SimOperator(cluster, (text) => this.#log(text));
    const { load } = config;
    const clientOptions = {
      cluster,
      load,
      history: this.#history,
      checks: this.#checks,
      command:
        machine &&
        ((prng: Prng) => generateUserCommand(oldMachine && nextChance(prng, 0.5) ? oldMachine : machine, prng)),
      query: machine && ((prng: Prng) => generateUserQuery(machine, prng)),
    };
    const edgeCaseClient = new EdgeCaseClient({
      ...clientOptions,
      prng: this.#derivePrng('awkward client'),
      model: this.#checks.storeModel,
      onUnexpectedError: this.#onUnexpectedError,
    });
    this.#injector = new FaultInjector(
      cluster,
      this.operator,
      edgeCaseClient,
      (node) => this.#checks.getLostDataCheck(node).knowsOfDataLoss,
    );
    this.#crashingTrials = new CrashingTrials({
      injector: this.#injector,
      prng: this.#derivePrng('trials'),
      isActive: () => machine?.hasCrashingTrials === true && (this.#phase === 'faults' || this.#phase === 'trials'),
      onCrash: (node) => this.#recordFault('trial', `node${node.id} crashes while it tries a migration`),
      fail: this.#failSafety,
    });
    this.#clients = Array.from(
      { length: load.clientCount },
      (_, i) => new SimClient(i, { ...clientOptions, prng: this.#derivePrng(`client ${i}`) }),
    );
    this.#deadlineClients = machine === undefined ? [this.#createDeadlineClient()] : [];
    const prng = this.#derivePrng('locks');
    this.#lockWorkload = new LockWorkload({
      clientCount: machine === undefined ? load.lockClientCount : 0,
      firstClientNumber: load.clientCount,
      prefix: '',
      ttlMs: load.lockTtlMs,
      clock: cluster.clock,
      prng,
      history: this.#history,
      connect: () => new SimCoordinator(cluster, createNodeChooser(cluster, prng), this.#checks.storeModel),
    });
  }

  readonly getDurableState: LivenessContext['getDurableState'] = (node) => this.#checks.getNodeCheck(node).durable;

  async run(): Promise<SimulationReport> {
    const { seed, durationMs } = this.#options;
    const plan = this.#start();
    const stopClients = new AbortController();
    const { storeModel } = this.#checks;
    const watcherOptions = { cluster: this.cluster, prng: this.#derivePrng('watch'), fail: this.#failSafety };
    const watchers = storeModel === undefined ? [] : [new SimWatcher({ ...watcherOptions, model: storeModel })];
    const haveClientsFinished = this.#trackCompletion(
      Promise.all(
        [...this.#clients, ...this.#deadlineClients, ...watchers, this.#lockWorkload].map((client) =>
          client.run(stopClients.signal),
        ),
      ),
    );
    await this.#runUntil(durationMs, () => false);
    this.#maybeCaptureDisaster();
    await this.#checkMinimalMajority();
    await this.#checkFullRecovery();
    await runFinale(this.#createFinale());
    stopClients.abort();
    if (this.#phase === 'stuck')
      await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX, haveClientsFinished);
    await this.#requireProgress('progress', 'the clients finish', haveClientsFinished);
    if (storeModel !== undefined) {
      await this.#requireProgress(
        'progress',
        'a client reads all keys',
        this.#trackCompletion(requirePresent(this.#clients[0], 'a client').readAllKeys()),
      );
      await this.#requireProgress(
        'progress',
        'all leases expire',
        () => this.cluster.findLeader()?.server?.stats().leases === 0,
      );
    }
    // A history cannot be checked while writes are still in flight.
    const linearizable = haveClientsFinished() ? this.#checkHistory() : null;
    const disaster = await this.#checkDisaster();
    for (const line of this.#transcript) this.#hash.update(`${line}\n`);
    return {
      seed,
      violation: this.#violation,
      linearizable,
      answered: sum(this.#clients.map(({ responseCount }) => responseCount)),
      commands: this.#options.loadMachine && this.#machine?.sampler?.counts,
      needsRecovery: this.#needsManualRecovery,
      disaster,
      plan,
      transcript: this.#transcript,
      hash: this.#hash.digest('hex').slice(0, 16),
    };
  }

  #createDeadlineClient(): SimClient {
    return new SimClient(DEADLINE_CLIENT_NUMBER + (this.#options.seed % 2), {
      ...createDeadlineRequests(this.cluster.clock, this.#checks.requests),
      cluster: this.cluster,
      load: { ...this.#config.load, pauseMsMax: DEADLINE_CLIENT_PAUSE_MS_MAX },
      history: this.#history,
      checks: this.#checks,
      prng: this.#derivePrng('deadlines'),
    });
  }

  #createMachine(release: number, node: SimNode): StateMachine {
    if (this.#machine === undefined) return createReleaseMachine(release, this.#config.watchHistoryLimits);
    return createUserMachine(
      release === OLD_RELEASE ? (this.#oldMachine ?? this.#machine) : this.#machine,
      this.cluster.createNodeClock(node),
      `${this.#options.seed} ${node.id} ${node.generation}`,
      (detail) => this.#failSafety('upgrades', detail),
      (preparedIndex) => this.#crashingTrials.onTrial(node, preparedIndex),
    );
  }

  /** Schedules the faults and starts the initial members. Returns the fault plan. */
  #start(): readonly PlannedFault[] {
    const { seed, durationMs, faults } = this.#options;
    const hasUpgrades = this.#config.hasUpgrades && this.#machine === undefined;
    const plan = planFaults(seed, durationMs, hasUpgrades || this.#oldMachine !== undefined);
    const unknownFault = faults?.find((number) => number > plan.length);
    if (unknownFault !== undefined)
      throw createUsageError(`Seed ${seed} has ${plan.length} faults, so there is no fault ${unknownFault}.`);
    for (const fault of plan)
      if (faults?.includes(fault.number) !== false)
        this.cluster.clock.after(fault.atMs, () => this.#scheduleFault(fault));
    const chooseRelease = hasUpgrades ? createReleaseChooser(this.#derivePrng('releases')) : () => NEXT_RELEASE;
    const avoidingShare = pickRandom(this.#derivePrng('preferences'), [0, 0, 0, 0, 0.3, 0.7, 1]);
    for (const [i, node] of this.cluster.nodes.entries()) {
      node.release = this.#oldMachine === undefined ? chooseRelease() : OLD_RELEASE;
      node.timing = requirePresent(this.#config.timings[i], 'the timing of a node');
      node.avoidsLeading = nextChance(this.#derivePrng(`preference of ${node.id}`), avoidingShare);
      // Start far from zero, so that a clock that jumps back never goes before 1970.
      node.wallOffsetMs = WALL_START_MS;
      if (node.isInitialMember) this.cluster.start(node);
    }
    return plan;
  }

  /** Injects a fault that is due: at once, or when a node next reaches the fault's `moment`, such as a vote. */
  #scheduleFault(fault: PlannedFault): void {
    const { number, kind, moment, targetRandom } = fault;
    const tryInject = (node: SimNode | undefined): void => {
      if (
        this.#phase !== 'faults' ||
        node === undefined ||
        ALL_FAULTS[kind].isPossible?.(this.#injector, node) === false
      )
        return;
      this.#injectFault(`fault ${number}`, node, fault, moment === undefined ? '' : `, ${CRITICAL_MOMENTS[moment]}`);
    };
    const { activeNodes } = this.operator;
    if (moment === undefined) return tryInject(activeNodes[targetRandom % activeNodes.length]);
    // Delay half of these faults, so that they can fall between any two disk operations of a write.
    const delayMs = targetRandom % 2 === 0 ? 0 : (targetRandom >>> 1) % (1 + 3 * this.#config.cluster.diskMsMax);
    this.#momentDetector.onNext(moment, (node) => this.cluster.clock.after(delayMs, () => tryInject(node)));
  }

  #injectFault(
    label: string,
    node: SimNode,
    fault: Pick<PlannedFault, 'kind' | 'durationMs' | 'random'>,
    momentSuffix = '',
  ): void {
    this.#recordFault(label, `node${node.id} ${ALL_FAULTS[fault.kind].description}${momentSuffix}`);
    ALL_FAULTS[fault.kind].inject(this.#injector, node, fault);
  }

  #recordFault(label: string, description: string): void {
    this.#log(`${label}: ${description}`);
    // There may be no others. The transcript keeps its wording, because it is hashed.
    const text = description.replace(/^\S+ and all others/, 'all nodes');
    this.#injectedFaults.push({ atMs: this.#getWallMs(), description: text });
  }

  /** Statistics are too costly to build at every poll, but each report comes with a log line. */
  #checkReportedDivergence(): void {
    for (const { id, server } of this.#nodesWithNewOutput) {
      const detail = server?.isRunning === true ? describeReportedDivergence(`node${id}`, server.stats()) : undefined;
      if (detail !== undefined) this.#failSafety('State Machine Safety', detail);
    }
    this.#nodesWithNewOutput.clear();
  }

  /** Copies some disks for `#checkDisaster`. Call it before the faults are healed, when the logs differ most. */
  #maybeCaptureDisaster(): void {
    const prng = this.#derivePrng('disaster');
    if (!nextChance(prng, DISASTER_PROBABILITY) && this.#options.hasDisaster !== true) return;
    const survivors = this.cluster.nodes.filter(() => nextChance(prng, SURVIVOR_PROBABILITY));
    this.#disaster = captureDisaster(this.cluster, survivors, this.#checks.appliedCommands);
  }

  async #checkDisaster(): Promise<DisasterOutcome | null> {
    if (this.#disaster === undefined || this.#violation !== undefined || this.#machine !== undefined) return null;
    return await checkDisasterRecovery(this.#disaster, {
      config: this.#config,
      log: (text) => this.#log(`disaster: ${text}`),
      fail: this.#failSafety,
    });
  }

  /** Checks that a bare majority accepts a write. Healing all nodes at once would hide a bug that needs more nodes. */
  async #checkMinimalMajority(): Promise<void> {
    if (this.#violation !== undefined) return;
    const prng = this.#derivePrng('majority');
    const majority = chooseMinimalMajority(this, prng);
    // The faults below may transfer leadership to a faulty node. Count only writes sent after such a transfer starts.
    const countFromMs = this.cluster.clock.nowMs() + SIM_POLL_INTERVAL_MS;
    this.#phase = 'majority';
    this.#injector.heal();
    for (const node of this.operator.activeNodes.filter((each) => !majority.includes(each))) {
      const fault = {
        kind: pickRandom(prng, MINORITY_FAULT_KINDS),
        durationMs: 2 * RECOVERY_MS_MAX,
        random: nextUint32(prng),
      };
      this.#injectFault('outside the majority', node, fault);
      if (fault.random % 3 === 0) this.#injectFault('outside the majority', node, { ...fault, kind: 'transfer' });
    }
    const hasAcceptedWrite = () => this.#clients.some(({ lastWriteSentAtMs }) => lastWriteSentAtMs >= countFromMs);
    await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX, hasAcceptedWrite);
    if (!hasAcceptedWrite()) this.operator.upgradeTooOldNodes(majority);
    // By bad luck, the clients may have spent all this time waiting for faulty nodes, so steer them to the majority.
    this.cluster.avoidedNodes = this.cluster.nodes.filter((node) => !majority.includes(node));
    await this.#requireProgress('progress', 'a majority accepts a write', hasAcceptedWrite, majority);
    this.cluster.avoidedNodes = [];
  }

  /** Heals all faults, and checks that every member catches up and that an upgrade in progress can be finished. */
  async #checkFullRecovery(): Promise<void> {
    if (this.#violation !== undefined) return;
    const { lastApplied } = this.#checks;
    this.#phase = 'recovery';
    this.#log(NO_MORE_FAULTS);
    this.#injector.heal();
    if (this.#machine !== undefined)
      this.#injector.restart(requirePresent(this.operator.activeNodes[0], 'a member'), 'kill');
    const isRecovered = () => isFullyRecovered(this, lastApplied + 1);
    if (this.#config.cluster.coreLimits?.appendEntriesMax !== undefined) {
      await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX / 2, isRecovered);
      // This seed limits the entries per AppendEntries, so clients can outpace a lagging follower. Stop the clients.
      if (this.#checks.lastApplied > lastApplied) this.cluster.avoidedNodes = this.cluster.nodes;
    }
    await this.#requireProgress('recovery', 'the cluster has recovered', isRecovered);
    this.cluster.avoidedNodes = [];
    if (this.#oldMachine !== undefined) await this.#checkMigration();
    else if (this.operator.activeNodes.some(({ release }) => release === NEXT_RELEASE))
      await this.#requireProgress('progress', 'the upgrade is finished', () => this.operator.advanceUpgrade());
  }

  /** Finishes the upgrade of the user's machine on all members, and lets the new commands meet the migrated state. */
  async #checkMigration(): Promise<void> {
    const { operator, cluster } = this;
    const hasMigrated = (node: SimNode) => getNodeStatus(node)?.machineVersion === this.#machine?.version;
    const isFinished = () => operator.advanceUpgrade() && operator.activeNodes.every(hasMigrated);
    if (this.#machine?.hasCrashingTrials === true && this.#phase !== 'stuck') {
      this.#phase = 'trials';
      const trials = this.#crashingTrials;
      const { crashCount } = trials;
      const hasCrashed = () => trials.crashCount > crashCount;
      // The cluster may have started at the new version, and then has nothing to try.
      await this.#requireProgress('progress', 'a leader tries to migrate', () => hasCrashed() || isFinished());
      await this.#requireWrite('progress', 'a write is accepted although trials crash');
      if (this.#phase === 'trials') this.#phase = 'recovery';
    }
    await this.#requireProgress('progress', 'the upgrade is finished', isFinished);
    await this.#runUntil(cluster.clock.nowMs() + this.#options.durationMs / 4, () => false);
  }

  #createFinale(): Finale {
    return {
      injector: this.#injector,
      isKvStore: this.#machine === undefined,
      isOver: () => this.#violation !== undefined || this.#phase === 'stuck',
      getLastApplied: () => this.#checks.lastApplied,
      isRecovered: (index) => isFullyRecovered(this, index),
      derivePrng: (purpose) => this.#derivePrng(purpose),
      injectFault: (...fault) => this.#injectFault(...fault),
      requireProgress: (...requirement) => this.#requireProgress(...requirement),
      requireWrite: (...requirement) => this.#requireWrite(...requirement),
      trackCompletion: (work) => this.#trackCompletion(work),
      log: (text) => this.#log(text),
    };
  }

  /** Requires that a write succeeds which a client sends from now on. */
  async #requireWrite(property: string, expectation: string): Promise<void> {
    const sinceMs = this.cluster.clock.nowMs();
    const hasAcceptedWrite = () => this.#clients.some(({ lastWriteSentAtMs }) => lastWriteSentAtMs >= sinceMs);
    await this.#requireProgress(property, expectation, hasAcceptedWrite);
  }

  /**
   * Runs the cluster until `isDone` returns true. At the deadline, reports a liveness violation, or enters the
   * `stuck` phase if `nodes` (by default, all active nodes) need a manual recovery.
   */
  async #requireProgress(
    property: string,
    expectation: string,
    isDone: () => boolean,
    nodes?: readonly SimNode[],
  ): Promise<void> {
    if (this.#phase === 'stuck') return;
    await this.#runUntil(this.cluster.clock.nowMs() + RECOVERY_MS_MAX, isDone);
    if (this.#violation !== undefined || isDone()) return;
    const responsibleNodes = nodes ?? this.operator.activeNodes;
    if (needsRecovery(this, responsibleNodes)) {
      this.#phase = 'stuck';
      this.#needsManualRecovery = true;
      this.#disaster = captureDisaster(this.cluster, responsibleNodes, this.#checks.appliedCommands);
    } else
      this.#fail(
        'liveness',
        property,
        `${expectation}: timed out after ${RECOVERY_MS_MAX / 1_000} s. ${describeNodeStatuses(responsibleNodes)}`,
      );
  }

  /** Runs the cluster, its checks and the operator until `untilMs`, a violation, or `isDone` returns true. */
  async #runUntil(untilMs: number, isDone: () => boolean): Promise<void> {
    const { cluster, operator } = this;
    while (cluster.clock.nowMs() < untilMs && this.#violation === undefined && !isDone()) {
      await cluster.clock.run(Math.min(untilMs, cluster.clock.nowMs() + SIM_POLL_INTERVAL_MS));
      this.#checks.checkNodes(cluster.nodes, operator.isIdle ? operator.activeNodes : []);
      this.#checkReportedDivergence();
      if (this.#lockWorkload.violation !== undefined) this.#failSafety('locks', this.#lockWorkload.violation);
      operator.restartStopped();
      if (this.#phase !== 'majority') operator.advanceMembershipChange(this.#onUnexpectedError);
      this.#options.watch?.({
        cluster,
        nodes: operator.activeNodes,
        atMs: this.#getWallMs(),
        faults: this.#injectedFaults,
      });
    }
  }

  /** Returns a function that tells whether `work` has finished. A rejection is reported as a violation. */
  #trackCompletion(work: Promise<unknown>): () => boolean {
    let isDone = false;
    work.then(() => {
      isDone = true;
    }, this.#onUnexpectedError);
    return () => isDone;
  }

  #checkHistory(): boolean | null {
    const verdict = checkLinearizability(this.#history.operations);
    if (verdict.type === 'violated')
      this.#failSafety(
        'linearizability',
        `the history of ${verdict.key} is not linearizable, up to and including ${JSON.stringify(verdict.operations.at(-1))}`,
      );
    return verdict.type === 'undecided' ? null : verdict.type === 'linearizable';
  }

  readonly #onUnexpectedError = (error: unknown): void =>
    this.#failSafety('assertions', (error instanceof Error ? error : toRaftError(error)).stack ?? String(error));

  readonly #failSafety = (property: string, detail: string): void => this.#fail('safety', property, detail);

  /** Records the first violation and closes the transcript, because everything later is a consequence. */
  #fail(kind: Violation['kind'], property: string, rawDetail: string): void {
    if (this.#violation !== undefined) return;
    // The clients pad their values with underscores. Abbreviate that padding.
    const detail = rawDetail.replace(/_{9,}/g, '…');
    this.#log(`VIOLATION of ${property}: ${detail}`);
    this.#injectedFaults.push({ atMs: this.#getWallMs(), description: `VIOLATION of ${property}: ${detail}` });
    this.#violation = { kind, property, detail };
  }

  #log(text: string): void {
    if (this.#violation === undefined)
      this.#transcript.push(`${(this.cluster.clock.nowMs() / 1_000).toFixed(3).padStart(8)} s  ${text}`);
  }

  #getWallMs(): number {
    return WALL_START_MS + this.cluster.clock.wallMs();
  }

  #derivePrng(purpose: string): Prng {
    return createPrng(`${purpose} ${this.#options.seed}`);
  }
}
