import type { NodeStatus } from '../../client/protocol/schema.ts';
import type { StoredLogClient } from '../../client/stored-log.ts';
import { createUsageError, RaftError, toRaftError } from '../../lib/errors.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { compareNaturally } from '../../lib/text/format.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { watchCluster } from '../monitor/watch-cluster.ts';
import type { TargetCluster } from '../target-cluster.ts';
import { LogMirror } from './log-mirror.ts';
import { StagedLog } from './staged-log.ts';

/** How often the members are listed, and a failed fetch is repeated. */
const POLL_INTERVAL_MS = 1_000;

/** How long a live view waits for a member after the fastest one has answered. */
const GRACE_MS_MIN = 1_000;
const GRACE_STEP_MS = 50;

const PENDING = new RaftError('unreachable', 'Waiting for its log.');
const SILENT = new RaftError('unreachable', 'The node does not answer, directly or through another one.');

export interface MirroredMember {
  readonly id: string;
  /** The ID, until a name is known. */
  name: string;
  mirror: LogMirror;
  isRemoved: boolean;
  /** Set unless the copy is up to date. */
  failure: RaftError | undefined;
}

/** Keeps a copy of each member's log, and follows the membership. Needs no leader. */
export class ClusterMirror implements Disposable {
  /** Includes the members that were removed meanwhile. */
  members: MirroredMember[] = [];
  /** The names of all nodes, by ID. */
  readonly names = new Map<string, string>();
  readonly #client: StoredLogClient;
  readonly #status: NodeStatus;
  readonly #stop = new AbortController();
  readonly #busy = new Set<MirroredMember>();
  readonly #firstOverview: Promise<void>;
  #watchError: unknown;
  #hasSelection = false;

  constructor({ cluster, status, client }: { cluster: TargetCluster; status: NodeStatus; client: StoredLogClient }) {
    this.#client = client;
    this.#status = status;
    if (status.members.length === 0)
      throw new RaftError('unreachable', `${status.name || status.id} has not joined a cluster yet.`);
    this.#setMembers(status.members);
    this.#firstOverview = new Promise((resolve) => void this.#watch(cluster, resolve).finally(resolve));
  }

  get clusterId(): string {
    return this.#status.clusterId;
  }

  /** Keeps only the members with these names or IDs. Errors: `usage`. */
  async select(names: readonly string[]): Promise<void> {
    await this.#firstOverview;
    this.members = names.map((name) => {
      const member = this.members.find((each) => each.name === name || each.id === name);
      if (member !== undefined) return member;
      const known = this.members.map((each) => each.name).join(', ');
      throw createUsageError(`The cluster has no member "${name}". Its members are ${known}.`);
    });
    if (new Set(this.members).size < names.length) throw createUsageError('The same member was given twice.');
    this.#hasSelection = true;
  }

  /** Waits until each log has arrived or failed. */
  async fetchAll(): Promise<void> {
    await Promise.all([this.#firstOverview, ...this.#startFetches()]);
    // The first fetches end far apart. Without a second round, the fastest member would seem to be behind.
    await Promise.all(this.#startFetches());
  }

  /** Like `fetchAll`, but leaves slow members to finish in the background, and retries the failed ones there. */
  async refresh(): Promise<void> {
    const startedAtMs = performance.now();
    const fetches = this.#startFetches();
    const done = new AbortController();
    const waitForOthers = async (fetch: Promise<boolean>) => {
      if (!(await fetch)) return void (await Promise.all(fetches));
      const graceMs = Math.max(GRACE_MS_MIN, performance.now() - startedAtMs);
      // In steps, so that a stall of this process, such as a slow write, does not count against the members.
      for (let ms = 0; ms < graceMs && !done.signal.aborted; ms += GRACE_STEP_MS)
        await sleep(GRACE_STEP_MS, done.signal);
    };
    await Promise.race([Promise.all([this.#firstOverview, ...fetches]), ...fetches.map(waitForOthers)]);
    done.abort();
  }

  [Symbol.dispose](): void {
    this.#stop.abort();
    this.#client.close();
    for (const { mirror } of this.members) clearLog(mirror.staged);
  }

  /** Returns the fetches that are worth waiting for: not those of members that failed last time. */
  #startFetches(): readonly Promise<boolean>[] {
    if (this.#watchError !== undefined) throw this.#watchError;
    return this.members.flatMap((member) => {
      member.failure ??= PENDING;
      if (member.isRemoved || this.#busy.has(member)) return [];
      const fetch = this.#fetch(member);
      return member.failure === PENDING ? [fetch] : [];
    });
  }

  async #fetch(member: MirroredMember): Promise<boolean> {
    const { signal } = this.#stop;
    this.#busy.add(member);
    try {
      if (member.failure !== PENDING) await sleep(POLL_INTERVAL_MS, signal);
      // A mirror is pinned to one incarnation.
      if (member.failure?.code === 'configuration') {
        clearLog(member.mirror.staged);
        member.mirror = new LogMirror(this.#client, member, member.mirror.staged);
      }
      await member.mirror.update({ signal }).catch((error) => {
        // The view of this log alone shares the update, and aborts it when it closes.
        if (signal.aborted || error?.name !== 'AbortError') throw error;
        return member.mirror.update({ signal });
      });
      member.failure = undefined;
    } catch (error) {
      const failure = toRaftError(error);
      // The client's message may name the address of a healthy relay.
      member.failure = failure.code === 'unreachable' ? SILENT : failure;
    }
    this.#busy.delete(member);
    return member.failure === undefined;
  }

  async #watch(cluster: TargetCluster, onOverview: () => void): Promise<void> {
    const { signal } = this.#stop;
    try {
      for await (const overview of watchCluster({ ...cluster, signal, intervalMs: POLL_INTERVAL_MS })) {
        if (!signal.aborted) this.#observe(overview);
        onOverview();
      }
    } catch (error) {
      this.#watchError = error;
    }
  }

  #observe({ nodes }: ClusterOverview): void {
    const listed = nodes.flatMap(({ id, url, part }) => (id && part && part !== 'removed' ? { id, url } : []));
    // If no node answers, the membership is unknown, not empty.
    if (listed.length > 0) this.#setMembers(listed);
    for (const { id, name } of nodes) if (id && name) this.names.set(id, name);
    for (const member of this.members) {
      const name = this.names.get(member.id);
      const isTaken = this.members.some((other) => other !== member && !other.isRemoved && other.name === name);
      if (name && !isTaken) member.name = name;
    }
  }

  #setMembers(listed: readonly { readonly id: string; readonly url: string | null }[]): void {
    for (const { id, url } of listed.toSorted((a, b) => compareNaturally(a.url ?? '', b.url ?? ''))) {
      if (url) this.#client.memberUrls.set(id, url);
      if (this.#hasSelection || this.members.some((member) => member.id === id)) continue;
      const name = `node ${id}`;
      const mirror = new LogMirror(this.#client, { id, name }, new StagedLog({ name, machine: this.#status.machine }));
      this.members.push({ id, name: id, mirror, isRemoved: false, failure: PENDING });
    }
    for (const member of this.members) member.isRemoved = listed.every(({ id }) => id !== member.id);
  }
}

/** The first reset drops the snapshot too, because no snapshot reaches that far. */
function clearLog(staged: StagedLog): void {
  staged.reset(INDEX_MAX);
  staged.reset();
}
