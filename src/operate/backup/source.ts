import { setTimeout as delay } from 'node:timers/promises';
import { isOutage, RETRY_MS } from '../../client/coordination/store.ts';
import { type FetchedLog, fetchLog } from '../../client/fetch-log.ts';
import { fetchSnapshot } from '../../client/fetch-snapshot.ts';
import { Agents, ExpectedCluster } from '../../http/agents.ts';
import { present } from '../../lib/assert.ts';
import { asRaftError, RaftError } from '../../lib/errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { type ClusterView, type FoundCluster, viewCluster } from '../cluster-view.ts';

/** A node that sends nothing for this long is left for the next one, in milliseconds. If no other one serves, it doubles. */
const SILENCE_MS = { min: 500, max: 16_000 } as const;

/** How long to wait for a node that may still have entries that the others have deleted, in milliseconds. */
const AWAY_MS = 10_000;

/** The nodes from which a backup reads. It stays with one as long as that has what is committed. */
export class BackupSource {
  readonly #found: FoundCluster;
  readonly #agents: Agents;
  #servers: string[];
  #silenceMs: number = SILENCE_MS.min;
  /** The highest index that a node has called committed. */
  #commitIndex = 0;
  #compactedSinceMs: number | undefined;

  constructor(found: FoundCluster, view: ClusterView) {
    this.#found = found;
    this.#agents = new Agents({ keepAlive: true }, found.credentials, new ExpectedCluster(found.clusterId));
    this.#servers = serversIn(view);
  }

  /** The entries from an index on; none if there are no more. Errors: `compacted` if no node that answers has them. */
  async read(from: number): Promise<FetchedLog> {
    for (;;) {
      const result = await this.#askEach(from);
      if (!Array.isArray(result)) {
        this.#compactedSinceMs = undefined;
        return result;
      }
      const failure = mostTelling(result);
      if (failure.code !== 'compacted' || !result.some(isOutage)) throw failure;
      this.#compactedSinceMs ??= performance.now();
      if (performance.now() - this.#compactedSinceMs >= AWAY_MS) throw failure;
      await delay(RETRY_MS);
    }
  }

  async #askEach(from: number): Promise<FetchedLog | RaftError[]> {
    const failures: RaftError[] = [];
    for (const server of [...this.#servers]) {
      const beganMs = performance.now();
      const page = await fetchLog(this.#agents, { server, from, silenceMs: this.#silenceMs }).catch(
        asRaftError,
      );
      const failure = page instanceof RaftError ? page : this.#whyStale(server, page, from);
      if (failure !== undefined) {
        failures.push(failure);
        this.#servers.push(...this.#servers.splice(0, 1));
      }
      if (page instanceof RaftError || (failure !== undefined && page.entries.length === 0)) continue;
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
    const view = await viewCluster({ ...this.#found, servers }, 0);
    if (view.leader !== undefined) this.#servers = serversIn(view);
    return view;
  }

  close(): void {
    this.#agents.destroy();
  }

  #whyStale(server: string, { entries, commitIndex }: FetchedLog, from: number): RaftError | undefined {
    if (commitIndex === null) return new RaftError('no-leader', `${server} knows no leader.`);
    const known = Math.max(this.#commitIndex, from - 1);
    this.#commitIndex = Math.max(this.#commitIndex, commitIndex);
    const has = Math.min(commitIndex, from - 1 + entries.length);
    return has < known
      ? new RaftError('unreachable', `${server} does not have entry ${known} yet.`)
      : undefined;
  }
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
  return present(
    first('compacted') ?? first('no-leader') ?? first('unreachable') ?? first('stopping') ?? failures[0],
    'a failure',
  );
}
