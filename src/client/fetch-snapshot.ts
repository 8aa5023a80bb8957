import { RaftError, toRaftError } from '../lib/errors.ts';
import { WATCH_SILENCE_MS } from '../lib/limits.ts';
import { ExpectedCluster, HttpAgents } from '../net/http/agents.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import { PATHS } from '../net/http/paths.ts';
import type { ClusterAccess } from './ask-statuses.ts';
import { Deadline } from './deadline.ts';
import { openStream } from './line-stream.ts';
import { noNode, retryOrThrow, unreachable } from './response-outcome.ts';
import { retryUntilDone } from './retry.ts';
import { askStatus, membersIn, serverForWrites, survey, throwIfHopeless, turnoutOf } from './survey.ts';

/** A node that hangs delays the search for another one by this much, in milliseconds. */
const STATUS_TIMEOUT_MS = 1_000;

/**
 * The state of a cluster as a snapshot file, with every command acknowledged before the call. It finds a node as a write
 * does: it also asks the members that `servers` name, and waits for a leader. Errors: `unsupported` if the state machine has
 * no snapshots, `no-leader`, `unreachable`.
 */
export async function* fetchClusterSnapshot(
  servers: readonly string[],
  { credentials, clusterId }: ClusterAccess,
  timeoutMs: number,
): AsyncGenerator<Uint8Array, void> {
  const agents = new HttpAgents({}, credentials, new ExpectedCluster(clusterId));
  const deadline = new Deadline(timeoutMs, undefined);
  const ask = (server: string) =>
    askStatus(agents, server, {
      timeoutMs: Math.min(STATUS_TIMEOUT_MS, deadline.leftMs()),
      signal: undefined,
    });
  let members: readonly string[] = [];
  try {
    yield* await retryUntilDone<AsyncIterable<Uint8Array>>('read', deadline, async () => {
      const isFirst = agents.cluster?.isKnown === false;
      const reports = await survey([...new Set([...servers, ...members])], ask);
      const turnout = turnoutOf(reports, { servers, members });
      deadline.noteTurnout(turnout);
      members = membersIn(reports) ?? members;
      throwIfHopeless(reports, { asked: turnout.asked, isFirst });
      const server = serverForWrites(reports);
      if (server === undefined) return undefined;
      // If this node hangs, there must be time left for another one.
      const answer = await requestSnapshot(agents, server, Math.min(timeoutMs / 2, deadline.leftMs()));
      return answer instanceof RaftError ? retryOrThrow(answer) : { type: 'done', value: answer };
    });
  } finally {
    agents.destroy();
  }
}

/** As `fetchClusterSnapshot`, but asks only `servers`, each once and in their order. */
export async function* fetchSnapshot(
  servers: readonly string[],
  { credentials, clusterId }: ClusterAccess,
  timeoutMs: number,
): AsyncGenerator<Uint8Array, void> {
  const agents = new HttpAgents({}, credentials, new ExpectedCluster(clusterId));
  let refusal = new RaftError('unreachable', 'No node answered.', {
    suggestions: ['raft status   # shows which nodes are down'],
  });
  try {
    for (const server of servers) {
      const answer = await requestSnapshot(agents, server, timeoutMs);
      if (!(answer instanceof RaftError)) return yield* answer;
      if (answer.code !== 'unreachable') refusal = answer;
    }
    throw refusal;
  } finally {
    agents.destroy();
  }
}

/** The bytes of a snapshot as they arrive, or why the server does not send one. */
async function requestSnapshot(
  agents: HttpAgents,
  server: string,
  answerMs: number,
): Promise<AsyncIterable<Uint8Array> | RaftError> {
  try {
    const call = { server, path: PATHS.snapshot, headers: {}, answerMs, silenceMs: WATCH_SILENCE_MS };
    const response = await openStream(agents, call);
    if (response.status === 200) return unbroken(response.chunks(), server);
    const { status } = response;
    // A proxy answers with 5xx while its node is down.
    const other = status < 500 ? noNode(server, status) : unreachable(server, `HTTP status ${status}`);
    return parseErrorBody(await response.body()) ?? other;
  } catch (error) {
    return error instanceof RaftError ? error : unreachable(server, toRaftError(error).message);
  }
}

async function* unbroken(
  chunks: AsyncIterable<Uint8Array>,
  server: string,
): AsyncGenerator<Uint8Array, void> {
  try {
    yield* chunks;
  } catch (error) {
    throw new RaftError('unreachable', `The connection to ${server} broke: ${toRaftError(error).message}.`, {
      suggestions: ['Try again.'],
      cause: error,
    });
  }
}
