import { RaftError, toRaftError } from '../lib/errors.ts';
import { STATUS_TIMEOUT_MS, WATCH_IDLE_TIMEOUT_MS } from '../lib/limits.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { ExpectedCluster, HttpAgents } from '../net/http/agents.ts';
import { PATHS } from '../net/http/paths.ts';
import { ClusterChoice } from './cluster-choice.ts';
import { Deadline, retryUntilDone } from './deadline.ts';
import type { ClusterAccess } from './fetch-statuses.ts';
import { Router } from './router.ts';
import { fetchServerReport } from './survey.ts';
import { openStream } from './transport/http-stream.ts';
import {
  classifyReadError,
  createUnreachableError,
  isFromOutsider,
  StrangerError,
} from './transport/response-outcome.ts';

/**
 * Streams a snapshot file that includes every command acknowledged before the call. Like a write, it waits for a
 * leader, and may use members that are not in `servers`. Errors: `unsupported` if the state machine has no snapshots,
 * `no-leader`, `unreachable`.
 */
export async function* fetchClusterSnapshot(
  servers: readonly string[],
  { credentials, clusterId, choice }: ClusterAccess & { readonly choice?: ClusterChoice | undefined },
  timeoutMs: number,
): AsyncGenerator<Uint8Array, void> {
  const cluster = choice ?? new ClusterChoice({ servers, clusterId });
  using agents = new HttpAgents({ keepAlive: true }, credentials, cluster);
  const deadline = new Deadline(timeoutMs, undefined);
  const router = new Router({
    servers,
    cluster,
    hasClusterId: cluster.id !== undefined,
    statusTimeoutMs: STATUS_TIMEOUT_MS,
    stretch: (ms) => cluster.link.stretch(ms),
    fetchReport: (...request) => fetchServerReport(agents, ...request),
    closeIdleConnections: () => agents.closeIdleConnections(),
  });
  yield* await retryUntilDone<AsyncIterable<Uint8Array>>('read', deadline, async () => {
    const server = await router.surveyForWriteServer(deadline);
    if (server === undefined) return undefined;
    // Allow at most half of the timeout: if this node hangs, there must be time left for another one.
    const result = await requestSnapshot(agents, server, Math.min(timeoutMs / 2, deadline.getRemainingMs()));
    if (!(result instanceof RaftError)) return { type: 'done', value: result };
    return isFromOutsider(result) && cluster.id !== undefined
      ? { type: 'again', error: result }
      : classifyReadError(result);
  });
}

/** Like `fetchClusterSnapshot`, but tries only `servers`, each once and in order. */
export async function* fetchSnapshotFromServers(
  servers: readonly string[],
  { credentials, clusterId }: ClusterAccess,
  timeoutMs: number,
): AsyncGenerator<Uint8Array, void> {
  using agents = new HttpAgents({}, credentials, new ExpectedCluster(clusterId));
  let lastError = new RaftError('unreachable', 'No node answered.', {
    suggestions: [suggest('status', [], 'shows the cause')],
  });
  for (const server of servers) {
    const result = await requestSnapshot(agents, server, timeoutMs);
    if (!(result instanceof RaftError)) return yield* result;
    if (result.code !== 'unreachable') lastError = result;
  }
  throw lastError;
}

async function requestSnapshot(
  agents: HttpAgents,
  server: string,
  headersTimeoutMs: number,
): Promise<AsyncIterable<Uint8Array> | RaftError> {
  try {
    const streamOptions = { server, path: PATHS.snapshot, headersTimeoutMs, idleTimeoutMs: WATCH_IDLE_TIMEOUT_MS };
    const response = await openStream(agents, streamOptions);
    return wrapStreamErrors(response.readChunks(), server);
  } catch (error) {
    // A proxy responds with 5xx while its node is down.
    if (error instanceof StrangerError && error.status >= 500)
      return createUnreachableError(server, `HTTP status ${error.status}`);
    return error instanceof RaftError ? error : createUnreachableError(server, toRaftError(error).message);
  }
}

/** Passes the chunks through, and converts any error of the stream to `unreachable`. */
async function* wrapStreamErrors(chunks: AsyncIterable<Uint8Array>, server: string): AsyncGenerator<Uint8Array, void> {
  try {
    yield* chunks;
  } catch (error) {
    throw new RaftError('unreachable', `The connection to ${server} was lost: ${toRaftError(error).message}.`, {
      suggestions: ['Try again.'],
      cause: error,
    });
  }
}
