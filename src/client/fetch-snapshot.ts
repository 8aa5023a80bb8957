import { Agents, ExpectedCluster } from '../http/agents.ts';
import { errorIn } from '../http/error-body.ts';
import { PATHS } from '../http/paths.ts';
import { asRaftError, RaftError } from '../lib/errors.ts';
import { WATCH_SILENCE_MS } from '../lib/limits.ts';
import type { ClusterAccess } from './ask-statuses.ts';
import { openStream } from './line-stream.ts';

/**
 * The state of a cluster as a snapshot file, with every command acknowledged before the call. It comes from the first
 * server that can serve it. Errors: `unsupported` if the state machine has no snapshots, `no-leader`, `unreachable`.
 */
export async function* fetchSnapshot(
  servers: readonly string[],
  { credentials, clusterId }: ClusterAccess,
  timeoutMs: number,
): AsyncGenerator<Uint8Array, void> {
  const agents = new Agents({}, credentials, new ExpectedCluster(clusterId));
  let refusal = new RaftError('unreachable', 'No node answered.', {
    suggestions: ['raft status   # shows which nodes are down'],
  });
  try {
    for (const server of servers) {
      const times = {
        answerMs: timeoutMs,
        silenceMs: WATCH_SILENCE_MS,
      };
      const call = { server, path: PATHS.snapshot, headers: {}, ...times };
      const response = await openStream(agents, call).catch((error: unknown) => {
        if (error instanceof RaftError) refusal = error;
        return undefined;
      });
      if (response?.status === 200) return yield* unbroken(response.chunks(), server);
      refusal = (response && errorIn(await response.body())) ?? refusal;
    }
    throw refusal;
  } finally {
    agents.destroy();
  }
}

async function* unbroken(
  chunks: AsyncIterable<Uint8Array>,
  server: string,
): AsyncGenerator<Uint8Array, void> {
  try {
    yield* chunks;
  } catch (error) {
    throw new RaftError('unreachable', `The connection to ${server} broke: ${asRaftError(error).message}.`, {
      suggestions: ['Try again.'],
      cause: error,
    });
  }
}
