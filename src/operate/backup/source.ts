import { setTimeout as delay } from 'node:timers/promises';
import { type ClusterView, fetchClusterView } from '../../client/admin/cluster-view.ts';
import { isOutage, OUTAGE_RETRY_MS } from '../../client/coordination/store.ts';
import { type FetchedLog, fetchLog } from '../../client/fetch-log.ts';
import { fetchSnapshot } from '../../client/fetch-snapshot.ts';
import { requirePresent } from '../../lib/assert.ts';
import { areBytesEqual } from '../../lib/bytes.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { encodeFrames } from '../../logfmt/frame.ts';
import { ExpectedCluster, HttpAgents } from '../../net/http/agents.ts';
import type { Entry } from '../../raft/model/entry.ts';
import type { FoundCluster } from '../found-cluster.ts';
import { findTail } from './end.ts';
import { otherHistory } from './identity.ts';

/** A node that sends nothing for this long is left for the next one, in milliseconds. If no other one serves, it doubles. */
const SILENCE_MS = { min: 500, max: 16_000 } as const;

/** How long to wait for a node that may still have entries that the others have deleted, in milliseconds. */
const AWAY_MS = 10_000;

/** How long to wait for the time of a node, in milliseconds. */
const CLOCK_WAIT_MS = 2_000;

/** A request for this index gets no entries, so it is the cheapest way to read a node's clock from the `Date` header. */
const BEYOND_ANY_LOG = 10 ** 15 - 1;

interface Wanted {
  /** A node that lacks this entry is stale. */
  readonly through: number;
  /** The entries with which the page must begin. */
  readonly tail?: readonly Entry[];
}

/** The nodes from which a backup reads. It stays with one as long as that has what is committed. */
export class BackupSource {
  readonly clusterId: string | undefined;
  readonly #found: FoundCluster;
  readonly #agents: HttpAgents;
  #servers: string[];
  #silenceMs: number = SILENCE_MS.min;
  /** The highest index that a node has called committed. */
  #commitIndex = 0;
  #compactedSinceMs: number | undefined;

  constructor(found: FoundCluster, view: ClusterView) {
    this.clusterId = found.clusterId;
    this.#found = found;
    this.#agents = new HttpAgents(
      { keepAlive: true },
      found.credentials,
      new ExpectedCluster(found.clusterId),
    );
    this.#servers = serversIn(view);
  }

  /**
   * The entries from an index on, from a node that has at least those up to `through`; none if there are no more. Errors:
   * `compacted` if no node that answers has them.
   */
  async read(from: number, wanted: Wanted = { through: from - 1 }): Promise<FetchedLog> {
    for (;;) {
      const result = await this.#askEach(from, wanted);
      if (!Array.isArray(result)) {
        this.#compactedSinceMs = undefined;
        return result;
      }
      const failure = mostTelling(result);
      if (failure.code !== 'compacted' || !result.some(isOutage)) throw failure;
      this.#compactedSinceMs ??= performance.now();
      if (performance.now() - this.#compactedSinceMs >= AWAY_MS) throw failure;
      await delay(OUTAGE_RETRY_MS);
    }
  }

  /**
   * The entries after `tail`. They come in one response with the node's own copy of `tail`, which proves that they continue
   * it. Undefined if no node can serve that copy. Errors: `configuration` if it differs.
   */
  async readAfter(tail: readonly Entry[]): Promise<FetchedLog | undefined> {
    const from = tail[0]?.index;
    if (from === undefined) return undefined;
    const page = await this.read(from, { through: from + tail.length - 1, tail }).catch(unlessUnavailable);
    return (
      page && {
        ...page,
        entries: page.entries.slice(tail.length),
        frames: page.frames.subarray(encodeFrames(tail).length),
      }
    );
  }

  /** The tail of the log up to an index, as `End` defines it. Empty if no node can serve it. */
  async readTail(through: number): Promise<readonly Entry[]> {
    for (let from = through; from > 0; from--) {
      const page = await this.read(from, { through }).catch(unlessUnavailable);
      if (page === undefined) break;
      const tail = findTail(page.entries.slice(0, through - from + 1));
      if (tail.length > 0) return tail;
    }
    return [];
  }

  /** The earliest time on the clocks of the nodes: one of them may share its clock with the backup. NaN if none answers. */
  async readClock(): Promise<number> {
    const request = { from: BEYOND_ANY_LOG, silenceMs: CLOCK_WAIT_MS };
    const pages = await Promise.all(
      this.#servers.map((server) => fetchLog(this.#agents, { server, ...request }).catch(() => undefined)),
    );
    const times = pages.flatMap((page) => page?.clockMs ?? []);
    return times.length === 0 ? Number.NaN : Math.min(...times);
  }

  async #askEach(from: number, wanted: Wanted): Promise<FetchedLog | RaftError[]> {
    const failures: RaftError[] = [];
    for (const server of [...this.#servers]) {
      const beganMs = performance.now();
      const page = await fetchLog(this.#agents, { server, from, silenceMs: this.#silenceMs }).catch(
        toRaftError,
      );
      const failure = page instanceof RaftError ? page : this.#whyStale(server, page, from, wanted.through);
      if (failure !== undefined) {
        failures.push(failure);
        this.#servers = [...this.#servers.filter((other) => other !== server), server];
      }
      if (page instanceof RaftError || !acceptPage(page, wanted, failure !== undefined)) continue;
      if (performance.now() - beganMs < SILENCE_MS.min) this.#silenceMs = SILENCE_MS.min;
      return page;
    }
    if (failures.some(({ code }) => code === 'unreachable'))
      this.#silenceMs = Math.min(2 * this.#silenceMs, SILENCE_MS.max);
    return failures;
  }

  snapshot(): AsyncIterable<Uint8Array> {
    return fetchSnapshot([...this.#servers], this.#found, CLIENT_TIMEOUT_MS);
  }

  /** Members come and go while a backup runs. */
  async findMembers(): Promise<ClusterView> {
    const servers = [...new Set([...this.#found.servers, ...this.#servers])];
    const view = await fetchClusterView({ ...this.#found, servers }, 0);
    if (view.leader === undefined) return view;
    this.#servers = serversIn(view);
    // The cluster may have been rolled back to an index that the backup has not passed yet.
    this.#commitIndex = Math.min(this.#commitIndex, view.leader.lastIndex);
    return view;
  }

  close(): void {
    this.#agents.destroy();
  }

  #whyStale(
    server: string,
    { entries, commitIndex }: FetchedLog,
    from: number,
    through: number,
  ): RaftError | undefined {
    if (commitIndex === null) return new RaftError('no-leader', `${server} knows no leader.`);
    const known = Math.max(this.#commitIndex, through);
    this.#commitIndex = Math.max(this.#commitIndex, commitIndex);
    const has = Math.min(commitIndex, from - 1 + entries.length);
    return has < known
      ? new RaftError('unreachable', `${server} does not have entry ${known} yet.`)
      : undefined;
  }
}

/** A stale node is good for the new entries that it has. Errors: `configuration` if the cluster has another history. */
function acceptPage(
  { entries, commitIndex }: FetchedLog,
  { through, tail = [] }: Wanted,
  isStale: boolean,
): boolean {
  const differing = tail.find(({ term, command }, at) => {
    const there = entries[at];
    return there !== undefined && (there.term !== term || !areBytesEqual(there.command, command));
  });
  if (differing === undefined) return !isStale || (entries.at(-1)?.index ?? 0) > through;
  // A node without a leader does not speak for the cluster: it may be left over from an earlier one.
  if (commitIndex === null) return false;
  throw otherHistory(`its entry ${differing.index} differs`);
}

/** For `catch`: the nodes have deleted the entries, or their release cannot serve any. */
function unlessUnavailable(error: unknown): undefined {
  const { code } = toRaftError(error);
  if (code !== 'compacted' && code !== 'unsupported') throw error;
}

/** Those that answer first, and of them the leader last: it has the most work. */
function serversIn({ answers, known }: ClusterView): string[] {
  const rank = ({ status }: (typeof answers)[number]) =>
    status === undefined ? 2 : Number(status.role === 'leader');
  return answers
    .filter(({ url, status }) => status !== undefined || known.some((node) => node.url === url))
    .sort((a, b) => rank(a) - rank(b))
    .map(({ url }) => url);
}

/** A refusal is final only if no node is merely away. */
function mostTelling(failures: readonly RaftError[]): RaftError {
  const first = (code: string) => failures.find((failure) => failure.code === code);
  return requirePresent(
    first('compacted') ?? first('no-leader') ?? first('unreachable') ?? first('stopping') ?? failures[0],
    'a failure',
  );
}
