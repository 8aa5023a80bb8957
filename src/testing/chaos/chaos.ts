import { randomUUID } from 'node:crypto';
import { changeMembers } from '../../client/admin/change-members.ts';
import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { fetchNodeStatuses } from '../../client/ask-statuses.ts';
import { createClient } from '../../client/client.ts';
import { findUnanimousLeader } from '../../client/protocol/leadership.ts';
import { getStableMembership, type Membership } from '../../client/protocol/membership-plan.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { NO_LINK_FAULTS } from '../../lib/link-faults.ts';
import { createPrng, nextInteger } from '../../lib/prng.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { toFoundCluster } from '../../operate/found-cluster.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { pollUntil } from '../../operate/local/until.ts';
import { systemClock } from '../../raft/clock.ts';
import { type Action, History, type Operation } from '../check/history.ts';
import { checkLinearizability, type Linearizability } from '../check/linearizability.ts';
import { type LockReport, LockWorkload } from '../check/lock-workload.ts';
import { ChaosClient, readAll } from './client.ts';
import { type ChaosActions, chooseFault } from './faults.ts';

export interface ChaosOptions {
  readonly cluster: Cluster;
  readonly durationMs: number;
  /** How many more clients compete for a lock. */
  readonly lockClients: number;
  readonly actions: ChaosActions;
  /** Ends the faults early. The cluster is repaired and checked all the same. */
  readonly stop: AbortSignal;
  /** Called for each fault. */
  readonly note: (sentence: string) => void;
}

/** What `raft chaos --json` prints last. */
export interface ChaosReport {
  readonly faults: number;
  /** Requests of clients. */
  readonly answered: number;
  readonly writes: {
    readonly acknowledged: number;
    /** They may have been applied. */
    readonly unanswered: number;
    /** Keys that were written, but are missing in the end. Null if the cluster could not be asked. */
    readonly lost: readonly string[] | null;
  };
  /** Null if there were too many possibilities to try. */
  readonly linearizable: boolean | null;
  /** The longest time in which no write of any client was acknowledged. */
  readonly longestGap: { readonly ms: number; readonly after: string };
  readonly locks: LockReport;
  readonly violation: ChaosViolation | null;
  /** The beginning of the clients' keys, if they were not deleted. */
  readonly keptKeys: string | null;
}

export interface ChaosViolation {
  readonly kind: 'safety' | 'liveness';
  readonly detail: string;
  /** What clients saw of the key in question. */
  readonly operations: readonly Operation[];
}

const CLIENTS = 8;

/** The number of the client that reads all keys in the end. */
export const FINAL_CHECK = CLIENTS;

/** Some faults last longer than this, and some do not. In milliseconds. */
const LOCK_TTL_MS = 3_000;

/** How long a fault lasts, and how long nothing happens before the next one, in milliseconds. */
const FAULT_MS = [500, 3_000] as const;
const PAUSE_MS = [100, 1_500] as const;

/** After the last fault, all nodes must follow one leader within this time, in milliseconds. */
const RECOVERY_MS_MAX = 60_000;

/** Runs real nodes through random faults while clients read and write, and checks what the clients saw. */
export class Chaos {
  readonly history = new History();
  readonly #options: ChaosOptions;
  readonly #prefix = `chaos/${randomUUID().slice(0, 8)}/`;
  readonly #prng = createPrng(randomUUID());
  readonly #startedMs = performance.now();
  readonly #locks: LockWorkload;
  #faults = 0;
  #last = 'the start';
  #acknowledgedMs = performance.now();
  #longestGap: ChaosReport['longestGap'] = { ms: 0, after: this.#last };
  /** Of the current gap: what happened last before it. */
  #gapAfter = this.#last;
  #answered = 0;

  constructor(options: ChaosOptions) {
    this.#options = options;
    this.#locks = new LockWorkload({
      clients: options.lockClients,
      firstClient: FINAL_CHECK + 1,
      prefix: this.#prefix,
      ttlMs: LOCK_TTL_MS,
      clock: systemClock,
      prng: this.#prng,
      history: this.history,
      connect: () => this.#client(CLIENT_TIMEOUT_MS),
    });
  }

  progress(): { readonly elapsedMs: number; readonly answered: number } {
    return { elapsedMs: performance.now() - this.#startedMs, answered: this.#answered };
  }

  /** Errors: `no-leader` if the cluster does not work before the first fault. */
  async run(): Promise<ChaosReport> {
    const { cluster, stop, durationMs } = this.#options;
    const members = getStableMembership(
      requireLeader(await fetchClusterView(toFoundCluster(cluster), 5_000)),
    );
    const noFaults = new AbortController();
    stop.addEventListener('abort', () => noFaults.abort());
    const timer = setTimeout(() => noFaults.abort(), durationMs);
    const noClients = new AbortController();
    const clients = Promise.all(
      [...this.#clients(), this.#locks].map((client) => client.run(noClients.signal)),
    );
    // Whatever happens, the nodes are repaired first.
    clients.catch(() => noFaults.abort());
    const problem = await this.#cause(noFaults.signal).then(
      () => undefined,
      (error: unknown) => toRaftError(error),
    );
    clearTimeout(timer);
    const recovery = await this.#recover(members);
    noClients.abort();
    await clients;
    this.#endGap();
    return this.#report(problem ?? recovery);
  }

  #clients(): readonly ChaosClient[] {
    const { nodes, credentials } = this.#options.cluster;
    const urls = nodes.map(({ url }) => url);
    return Array.from({ length: CLIENTS }, (_, number) => {
      const first = number % urls.length;
      return new ChaosClient({
        number,
        credentials,
        prefix: this.#prefix,
        history: this.history,
        prng: createPrng(randomUUID()),
        // Each node gets requests, as in real use.
        servers: [...urls.slice(first), ...urls.slice(0, first)],
        answered: (action) => this.#hear(action),
      });
    });
  }

  /** Causes one fault after the other. */
  async #cause(noFaults: AbortSignal): Promise<void> {
    const { cluster, actions, note } = this.#options;
    const wait = ([min, max]: readonly [number, number]) =>
      sleep(nextInteger(this.#prng, min, max), noFaults);
    for (;;) {
      await wait(PAUSE_MS);
      if (noFaults.aborted) return;
      const trouble = await chooseFault({ cluster, actions, prng: this.#prng, turn: this.#faults });
      this.#faults++;
      this.#last = trouble.words;
      note(trouble.words);
      await trouble.begin();
      await wait(FAULT_MS);
      await trouble.end();
    }
  }

  #hear(action: Action): void {
    this.#answered++;
    if (action.type !== 'get') this.#endGap();
  }

  #endGap(): void {
    const nowMs = performance.now();
    const ms = Math.round(nowMs - this.#acknowledgedMs);
    if (ms > this.#longestGap.ms) this.#longestGap = { ms, after: this.#gapAfter };
    this.#acknowledgedMs = nowMs;
    this.#gapAfter = this.#last;
  }

  /** Repairs everything and waits until the cluster works. Returns why not, if it does not. */
  async #recover(members: Membership): Promise<RaftError | undefined> {
    const { cluster, actions, note } = this.#options;
    note('no more faults');
    const wanted = {
      found: toFoundCluster(cluster),
      plan: async () => members,
      isRelative: true,
      isForced: false,
    };
    const repairs = [
      () => actions.setNetwork(NO_LINK_FAULTS),
      () => actions.resume(cluster.nodes),
      () => actions.start(cluster.nodes),
      () => changeMembers({ ...wanted, timeoutMs: RECOVERY_MS_MAX }, (_client, _view, change) => change()),
    ];
    const problems: RaftError[] = [];
    for (const repair of repairs) {
      // If one fails, the others are still needed.
      await repair().catch((error: unknown) => problems.push(toRaftError(error)));
    }
    if (problems.length > 0) return problems[0];
    const urls = cluster.nodes.map(({ url }) => url);
    const leader = await pollUntil(
      async () => findUnanimousLeader(await fetchNodeStatuses(urls, cluster)),
      RECOVERY_MS_MAX,
    );
    if (leader !== undefined) return undefined;
    const seconds = RECOVERY_MS_MAX / 1_000;
    return new RaftError(
      'no-leader',
      `${seconds} s after the last fault, the nodes still do not follow one leader.`,
    );
  }

  async #report(before: RaftError | undefined): Promise<ChaosReport> {
    const { operations } = this.history;
    const changes = operations.filter(({ action }) => action.type !== 'get');
    const acknowledged = changes.filter(({ outcome }) => outcome.type === 'done');
    const lost = before ?? (await this.#readBack(acknowledged).catch(toRaftError));
    const problem = lost instanceof RaftError ? lost : undefined;
    const missing = lost instanceof RaftError ? null : lost;
    const verdict = checkLinearizability(operations);
    const violation = violationIn(verdict, problem, missing ?? [], this.#locks.violation);
    const isClean =
      violation === null &&
      (await this.#clean().then(
        () => true,
        () => false,
      ));
    return {
      faults: this.#faults,
      answered: this.#answered,
      writes: {
        acknowledged: acknowledged.length,
        unanswered: changes.filter(({ outcome }) => outcome.type === 'unknown').length,
        lost: missing,
      },
      linearizable: verdict.type === 'undecided' ? null : verdict.type === 'linearizable',
      longestGap: this.#longestGap,
      locks: this.#locks.report,
      violation,
      keptKeys: isClean ? null : this.#prefix,
    };
  }

  /** Reads all keys of the clients, notes that in the history, and returns the acknowledged writes that are missing. */
  async #readBack(written: readonly Operation[]): Promise<readonly string[]> {
    const keys = [...new Set(this.history.operations.map(({ key }) => key))];
    const raft = this.#client();
    const answers = keys.map((key) => this.history.call(FINAL_CHECK, key, { type: 'get' }));
    const found = await readAll(raft, this.#prefix);
    raft.close();
    for (const [i, key] of keys.entries()) answers[i]?.({ type: 'read', value: found.get(key) ?? null });
    return [...new Set(written.map(({ key }) => key))].filter((key) => !found.has(key));
  }

  async #clean(): Promise<void> {
    const raft = this.#client();
    const keys = [...(await readAll(raft, this.#prefix)).keys()];
    for await (const _ of raft.commands(keys.map((key) => JSON.stringify({ op: 'delete', key }))));
    raft.close();
  }

  #client(timeoutMs = RECOVERY_MS_MAX) {
    const { nodes, credentials } = this.#options.cluster;
    return createClient({
      servers: nodes.map(({ url }) => url),
      credentials,
      timeoutMs,
    });
  }
}

function violationIn(
  verdict: Linearizability,
  problem: RaftError | undefined,
  lost: readonly string[],
  ofLocks: string | undefined,
): ChaosViolation | null {
  if (verdict.type === 'violated') {
    const { key, operations } = verdict;
    const detail = `No order of the requests explains what clients saw of the key ${key}.`;
    return { kind: 'safety', detail, operations };
  }
  if (ofLocks !== undefined) return { kind: 'safety', detail: ofLocks, operations: [] };
  if (lost.length > 0) return { kind: 'safety', detail: 'Acknowledged writes are missing.', operations: [] };
  return problem === undefined ? null : { kind: 'liveness', detail: problem.message, operations: [] };
}
