import { randomUUID } from 'node:crypto';
import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { createClient } from '../../client/client.ts';
import { getStableMembership, type Membership } from '../../client/protocol/membership-plan.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { NO_LINK_FAULTS } from '../../lib/link-faults.ts';
import { createPrng, nextInteger } from '../../lib/prng.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { NO_MORE_FAULTS } from '../../operate/health/event-kind.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { pollUntil } from '../../operate/local/poll-until.ts';
import { toTargetCluster } from '../../operate/target-cluster.ts';
import { systemClock } from '../../raft/clock.ts';
import type { CommandCounts } from '../check/command-sampler.ts';
import { type Action, History, type Operation } from '../check/history.ts';
import { checkLinearizability, type LinearizabilityVerdict } from '../check/linearizability.ts';
import { type LockReport, LockWorkload } from '../check/lock-workload.ts';
import { ChaosClient, readKeysWithPrefix } from './client.ts';
import { applyMembershipPlan, type ChaosActions, chooseFault } from './faults.ts';
import { fetchReportedDivergence, fetchUnanimousLeader } from './healthy-cluster.ts';
import type { MachineWorkload } from './machine-workload.ts';

export interface ChaosOptions {
  /** The clients and checks for a defined machine. If undefined, those of the key-value store run. */
  readonly machine: MachineWorkload | undefined;
  readonly cluster: Cluster;
  readonly durationMs: number;
  /** The number of additional clients that compete for a lock. */
  readonly lockClientCount: number;
  readonly actions: ChaosActions;
  /** Stops fault injection early. The cluster is still repaired and checked. */
  readonly stopSignal: AbortSignal;
  /** Called with a description of each fault, and once more when the faults end. */
  readonly log: (description: string) => void;
}

/** The value of `longestGap.after` if no fault preceded the gap. */
export const RUN_START = 'the start';

/** The final document that `raft chaos --json` prints. */
export interface ChaosReport {
  /** The number of faults injected. */
  readonly faults: number;
  /** The number of client requests that got a response. */
  readonly answered: number;
  readonly writes: {
    readonly acknowledged: number;
    /** The number of writes without a response. They may or may not have been applied. */
    readonly unanswered: number;
    /** Keys with an acknowledged write that are missing at the end. Null if the keys could not be read back. */
    readonly lost: readonly string[] | null;
  };
  /** Whether the history is linearizable. Null if there were too many possible orders to check. */
  readonly linearizable: boolean | null;
  /** The longest period without a response to any write. `after` describes the last fault before it. */
  readonly longestGap: { readonly ms: number; readonly after: string };
  readonly locks: LockReport;
  readonly violation: ChaosViolation | null;
  /** The prefix of the clients' keys if they were left in the store; null if they were deleted. */
  readonly keptKeys: string | null;
  /** Set for a defined machine. `writes` then counts its commands. */
  readonly commands?: CommandCounts;
}

export interface ChaosViolation {
  readonly kind: 'safety' | 'liveness';
  readonly detail: string;
  /** The history of the key that is not linearizable. Empty for other violations. */
  readonly operations: readonly Operation[];
}

const CLIENT_COUNT = 8;

/** The number, in the history, of the client that reads all keys at the end. Ordinary clients have lower numbers. */
export const FINAL_CHECK_CLIENT = CLIENT_COUNT;

/** Chosen so that some faults outlast a lock's lease and others do not. */
const LOCK_TTL_MS = 3_000;

/** The minimum and maximum duration of a fault, and of the pause before the next one. */
const FAULT_RANGE_MS = [500, 3_000] as const;
const PAUSE_RANGE_MS = [100, 1_500] as const;

/** After the last fault, all nodes must agree on a leader within this time. */
const RECOVERY_MS_MAX = 60_000;

/** Injects random faults into a real cluster while clients read and write, then checks the clients' history. */
export class ChaosRun {
  readonly history = new History();
  readonly #options: ChaosOptions;
  readonly #prefix = `chaos/${randomUUID().slice(0, 8)}/`;
  readonly #prng = createPrng(randomUUID());
  readonly #startedAtMs = performance.now();
  readonly #lockWorkload: LockWorkload;
  #faultCount = 0;
  #lastFault = RUN_START;
  #lastWriteAtMs = performance.now();
  #longestGap: ChaosReport['longestGap'] = { ms: 0, after: this.#lastFault };
  #faultBeforeGap = this.#lastFault;
  #answeredCount = 0;
  #reportedDivergence: string | undefined;

  constructor(options: ChaosOptions) {
    this.#options = options;
    this.#lockWorkload = new LockWorkload({
      clientCount: options.lockClientCount,
      firstClientNumber: FINAL_CHECK_CLIENT + 1,
      prefix: this.#prefix,
      ttlMs: LOCK_TTL_MS,
      clock: systemClock,
      prng: this.#prng,
      history: this.history,
      connect: () => this.#connect(CLIENT_TIMEOUT_MS),
    });
  }

  getProgress(): { readonly elapsedMs: number; readonly answered: number } {
    return { elapsedMs: performance.now() - this.#startedAtMs, answered: this.#answeredCount };
  }

  /** Runs the test. Throws `no-leader` if the cluster has no leader before the first fault. */
  async run(): Promise<ChaosReport> {
    const { cluster, stopSignal, durationMs, machine, actions } = this.#options;
    const originalMembers = getStableMembership(requireLeader(await fetchClusterView(toTargetCluster(cluster), 5_000)));
    const stopFaults = new AbortController();
    stopSignal.addEventListener('abort', () => stopFaults.abort());
    const timer = setTimeout(() => stopFaults.abort(), durationMs);
    const stopClients = new AbortController();
    const clientsDone = Promise.all([
      ...this.#runClients(stopClients.signal),
      this.#lockWorkload.run(stopClients.signal),
      machine?.followLog(stopClients.signal),
    ]);
    // If a client throws, stop the faults and repair the cluster before the error is rethrown below.
    clientsDone.catch(() => stopFaults.abort());
    const faultError = await this.#injectFaults(stopFaults.signal).then(() => undefined, toRaftError);
    clearTimeout(timer);
    // Look before the recovery restarts the node, which would hide a crash.
    const exitError = await actions.findUnexpectedExit();
    const recoveryError = await this.#recover(originalMembers);
    const runError = exitError ?? faultError ?? (await actions.findUnexpectedExit()) ?? recoveryError;
    stopClients.abort();
    await clientsDone;
    this.#closeWriteGap();
    this.#reportedDivergence ??= await fetchReportedDivergence(cluster);
    return machine === undefined
      ? this.#buildReport(runError, recoveryError)
      : this.#buildMachineReport(machine, runError, recoveryError);
  }

  #runClients(signal: AbortSignal): readonly Promise<void>[] {
    const { nodes, credentials } = this.#options.cluster;
    const urls = nodes.map(({ url }) => url);
    return Array.from({ length: CLIENT_COUNT }, (_, clientNumber) => {
      const rotation = clientNumber % urls.length;
      const options = {
        clientNumber,
        credentials,
        keyPrefix: this.#prefix,
        history: this.history,
        prng: createPrng(randomUUID()),
        // Rotate the list so that every node receives requests, as in production.
        servers: [...urls.slice(rotation), ...urls.slice(0, rotation)],
        onResponse: (type: Action['type']) => this.#recordResponse(type),
      };
      return this.#options.machine?.runClient(options, signal) ?? new ChaosClient(options).run(signal);
    });
  }

  async #injectFaults(stopFaults: AbortSignal): Promise<void> {
    const { cluster, actions, log } = this.#options;
    const wait = ([min, max]: readonly [number, number]) => sleep(nextInteger(this.#prng, min, max), stopFaults);
    for (;;) {
      await wait(PAUSE_RANGE_MS);
      if (stopFaults.aborted) return;
      // A restart can clear a report.
      this.#reportedDivergence ??= await fetchReportedDivergence(cluster);
      const fault = await chooseFault({ cluster, actions, prng: this.#prng, faultCount: this.#faultCount });
      const exitError = await actions.findUnexpectedExit();
      if (exitError !== undefined) throw exitError;
      this.#faultCount++;
      this.#lastFault = fault.description;
      log(fault.description);
      await fault.inject();
      await wait(FAULT_RANGE_MS);
      await fault.heal();
    }
  }

  #recordResponse(type: Action['type']): void {
    this.#answeredCount++;
    if (type !== 'get') this.#closeWriteGap();
  }

  /** Ends the current period without a response to a write, and records it if it is the longest. */
  #closeWriteGap(): void {
    const nowMs = performance.now();
    const gapMs = Math.round(nowMs - this.#lastWriteAtMs);
    if (gapMs > this.#longestGap.ms) this.#longestGap = { ms: gapMs, after: this.#faultBeforeGap };
    this.#lastWriteAtMs = nowMs;
    this.#faultBeforeGap = this.#lastFault;
  }

  /** Undoes all faults and waits for the nodes to agree on a leader. Returns the error if recovery fails. */
  async #recover(originalMembers: Membership): Promise<RaftError | undefined> {
    const { cluster, actions, log } = this.#options;
    log(NO_MORE_FAULTS);
    const repairs = [
      () => actions.setNetwork(NO_LINK_FAULTS),
      () => actions.resume(cluster.nodes),
      () => actions.start(cluster.nodes),
      // Restore the original members: a fault may have left a voter demoted to a learner.
      () => applyMembershipPlan(cluster, async () => originalMembers, RECOVERY_MS_MAX),
    ];
    const errors: RaftError[] = [];
    for (const repair of repairs) {
      // Attempt every repair, even if an earlier one fails.
      await repair().catch((error: unknown) => errors.push(toRaftError(error)));
    }
    if (errors.length > 0) return errors[0];
    // A restarted node can respond, and then exit during its replay. Waiting would not bring it back.
    const outcome = await pollUntil(
      async () => (await actions.findUnexpectedExit()) ?? (await fetchUnanimousLeader(cluster)),
      RECOVERY_MS_MAX,
    );
    if (outcome !== undefined) return outcome instanceof RaftError ? outcome : undefined;
    const seconds = RECOVERY_MS_MAX / 1_000;
    return new RaftError('no-leader', `${seconds} s after the last fault, the nodes still do not agree on a leader.`);
  }

  /** Checks for lost writes even after `runError`, provided that the cluster has recovered. */
  async #buildReport(runError: RaftError | undefined, recoveryError: RaftError | undefined): Promise<ChaosReport> {
    const { operations } = this.history;
    const writes = operations.filter(({ action }) => action.type !== 'get');
    const acknowledged = writes.filter(({ outcome }) => outcome.type === 'done');
    const lostKeysOrError = recoveryError ?? (await this.#findLostWrites(acknowledged).catch(toRaftError));
    const livenessError = runError ?? (lostKeysOrError instanceof RaftError ? lostKeysOrError : undefined);
    const lostKeys = lostKeysOrError instanceof RaftError ? null : lostKeysOrError;
    const verdict = checkLinearizability(operations);
    const safetyProblem = this.#lockWorkload.violation ?? this.#reportedDivergence;
    const violation = findViolation(verdict, livenessError, lostKeys ?? [], safetyProblem);
    const areKeysDeleted =
      violation === null &&
      (await this.#deleteKeys().then(
        () => true,
        () => false,
      ));
    return {
      faults: this.#faultCount,
      answered: this.#answeredCount,
      writes: {
        acknowledged: acknowledged.length,
        unanswered: writes.filter(({ outcome }) => outcome.type === 'unknown').length,
        lost: lostKeys,
      },
      linearizable: verdict.type === 'undecided' ? null : verdict.type === 'linearizable',
      longestGap: this.#longestGap,
      locks: this.#lockWorkload.counts,
      violation,
      keptKeys: areKeysDeleted ? null : this.#prefix,
    };
  }

  async #buildMachineReport(
    machine: MachineWorkload,
    runError: RaftError | undefined,
    recoveryError: RaftError | undefined,
  ): Promise<ChaosReport> {
    const result = recoveryError ?? (await machine.check().catch(toRaftError));
    const verdict = result instanceof RaftError ? undefined : result;
    const safetyProblem = verdict?.problem ?? (await machine.findReplayRefusal()) ?? this.#reportedDivergence;
    const detail = safetyProblem ?? runError?.message ?? (result instanceof RaftError ? result.message : undefined);
    return {
      faults: this.#faultCount,
      answered: this.#answeredCount,
      writes: {
        acknowledged: this.#answeredCount,
        unanswered: machine.sent.length - this.#answeredCount,
        lost: verdict?.lost ?? null,
      },
      linearizable: verdict === undefined ? null : verdict.isLinearizable,
      longestGap: this.#longestGap,
      locks: this.#lockWorkload.counts,
      violation: detail === undefined ? null : { kind: safetyProblem ? 'safety' : 'liveness', detail, operations: [] },
      keptKeys: null,
      commands: machine.sampler.counts,
    };
  }

  /** Reads back all keys and records the reads in the history. Returns the missing keys with an acknowledged write. */
  async #findLostWrites(acknowledgedWrites: readonly Operation[]): Promise<readonly string[]> {
    const keys = [...new Set(this.history.operations.map(({ key }) => key))];
    using client = this.#connect();
    const recordOutcomes = keys.map((key) => this.history.recordCall(FINAL_CHECK_CLIENT, key, { type: 'get' }));
    const finalValues = await readKeysWithPrefix(client, this.#prefix);
    for (const [i, key] of keys.entries()) recordOutcomes[i]?.({ type: 'read', value: finalValues.get(key) ?? null });
    return [...new Set(acknowledgedWrites.map(({ key }) => key))].filter((key) => !finalValues.has(key));
  }

  async #deleteKeys(): Promise<void> {
    using client = this.#connect();
    const keys = [...(await readKeysWithPrefix(client, this.#prefix)).keys()];
    for await (const _ of client.commands(keys.map((key) => JSON.stringify({ op: 'delete', key }))));
  }

  #connect(timeoutMs = RECOVERY_MS_MAX) {
    const { nodes, credentials } = this.#options.cluster;
    return createClient({ servers: nodes.map(({ url }) => url), credentials, timeoutMs });
  }
}

/** Safety violations take precedence over `livenessError`. */
function findViolation(
  verdict: LinearizabilityVerdict,
  livenessError: RaftError | undefined,
  lostKeys: readonly string[],
  safetyProblem: string | undefined,
): ChaosViolation | null {
  if (verdict.type === 'violated') {
    const { key, operations } = verdict;
    const detail = `The history of the key ${key} is not linearizable.`;
    return { kind: 'safety', detail, operations };
  }
  if (safetyProblem !== undefined) return { kind: 'safety', detail: safetyProblem, operations: [] };
  if (lostKeys.length > 0) return { kind: 'safety', detail: 'Acknowledged writes are missing.', operations: [] };
  return livenessError === undefined ? null : { kind: 'liveness', detail: livenessError.message, operations: [] };
}
