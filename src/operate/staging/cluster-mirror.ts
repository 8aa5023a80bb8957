import type { NodeStatus } from '../../client/protocol/schema.ts';
import type { StoredLogClient } from '../../client/stored-log.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { requireNode } from '../../lib/find-node.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { compareNaturally } from '../../lib/text/format.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import type { ClusterOverview } from '../health/overview.ts';
import { watchCluster } from '../monitor/watch-cluster.ts';
import type { TargetCluster } from '../target-cluster.ts';
import { LogMirror } from './log-mirror.ts';
import { MirroredMember } from './mirrored-member.ts';
import { StagedLog } from './staged-log.ts';

/** How often the members are listed. */
const POLL_INTERVAL_MS = 1_000;

/** How long a view waits for the names and for slower members before it opens. */
const GRACE_MS = 1_000;
const GRACE_STEP_MS = 25;

/** Keeps a copy of each member's log, and follows the membership. Needs no leader. */
export class ClusterMirror implements Disposable {
  /** Includes the members that were removed meanwhile. */
  members: MirroredMember[] = [];
  /** The names of all nodes, by ID. */
  readonly names = new Map<string, string>();
  readonly target: TargetCluster;
  readonly #client: StoredLogClient;
  readonly #status: NodeStatus;
  readonly #stop = new AbortController();
  readonly #firstOverview: Promise<void>;
  #watchError: unknown;
  #hasSelection = false;
  /** Set once a view follows the members. */
  #firstShownIndex: number | undefined;

  constructor({ cluster, status, client }: { cluster: TargetCluster; status: NodeStatus; client: StoredLogClient }) {
    this.target = cluster;
    this.#client = client;
    this.#status = status;
    if (status.members.length === 0)
      throw new RaftError('unreachable', `${escapeLineBreaks(status.name) || status.id} has not joined a cluster yet.`);
    this.#setMembers(status.members);
    this.#firstOverview = new Promise((resolve) => void this.#watch(cluster, resolve).finally(resolve));
  }

  get clusterId(): string {
    return this.#status.clusterId;
  }

  /** Keeps only the named members. Errors: those of `requireNode`. */
  async select(names: readonly string[]): Promise<void> {
    await this.#firstOverview;
    // The overview may list a member at the address of a tunnel.
    const urls = new Map(this.#status.members.map(({ id, url }) => [id, url]));
    const known = this.members.map((copy) => ({ id: copy.id, name: copy.name, url: urls.get(copy.id) ?? '', copy }));
    this.members = names.map((name) => requireNode(known, name, this.#status.leaderId).copy);
    if (new Set(this.members).size < names.length) throw createUsageError('The same member was given twice.');
    this.#hasSelection = true;
  }

  /** Waits until each log has arrived or failed. `onProgress` counts bytes, and knows whether all have answered. */
  async fetchAll(onProgress: (done: number, total: number, hasAllSizes: boolean) => void): Promise<void> {
    let all = { done: 0, total: 0 };
    const fetch = async (member: MirroredMember) => {
      if (member.isRemoved || member.failure) return;
      let before = { done: 0, total: 0 };
      await member.fetch({
        onProgress: (done, total) => {
          all = { done: all.done + done - before.done, total: all.total + total - before.total };
          before = { done, total };
          onProgress(all.done, all.total, this.#haveAllAnswered);
        },
      });
    };
    await Promise.all([this.#firstOverview, ...this.members.map(fetch)]);
    this.throwIfRejected();
    // The fetches end far apart. A member lacks an entry only if it was asked after another one had it.
    const lastIndex = Math.max(...this.members.map(({ mirror }) => mirror.staged.lastIndex));
    for (const { mirror } of this.members) mirror.lastWantedIndex = lastIndex;
    await Promise.all(this.members.map(fetch));
  }

  /** Keeps the copies current until disposal. Resolves once there are rows to show, or every member has failed. */
  async follow(firstShownIndex: number): Promise<void> {
    const { signal } = this.#stop;
    this.#firstShownIndex = firstShownIndex;
    for (const member of this.members) this.#followMember(member);
    // In steps, so that a stall of this process, such as a slow write, does not count against the members.
    for (let ms = 0; !signal.aborted; ms += GRACE_STEP_MS) {
      const isReady =
        ms < GRACE_MS
          ? this.#haveAllAnswered && this.names.size > 0
          : this.#haveAllAnswered || this.members.some(({ mirror }) => mirror.coverage);
      if (isReady) return;
      await sleep(GRACE_STEP_MS, signal);
    }
  }

  /** Throws if the cluster no longer lets this client list its members. */
  throwIfRejected(): void {
    if (this.#watchError !== undefined) throw this.#watchError;
  }

  [Symbol.dispose](): void {
    this.#stop.abort();
    for (const { mirror } of this.members) mirror.stop();
    this.#client.close();
    for (const { mirror } of this.members) mirror.clear();
  }

  get #haveAllAnswered(): boolean {
    return this.members.every(({ mirror, failure }) => mirror.coverage ?? failure);
  }

  #followMember(member: MirroredMember): void {
    member.mirror.firstShownIndex = this.#firstShownIndex;
    void member.follow();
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
      const member = new MirroredMember(id, mirror, () => this.members);
      this.members.push(member);
      if (this.#firstShownIndex !== undefined) this.#followMember(member);
    }
    for (const member of this.members) member.isRemoved = listed.every(({ id }) => id !== member.id);
  }
}
