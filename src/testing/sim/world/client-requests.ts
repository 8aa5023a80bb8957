// How simulated clients choose a node, send it a request, and interpret a failure.

import { RaftError, type RaftErrorCode } from '../../../lib/errors.ts';
import { nextChance, type Prng, pickRandom } from '../../../lib/prng.ts';
import type { Server } from '../../../raft/server.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';

/** Errors that guarantee that a command had no effect. */
const NOT_APPLIED_CODES = new Set<RaftErrorCode>([
  'no-leader',
  'not-leader',
  'too-many',
  'disk-full',
  'state-full',
  'unsupported',
  'unreachable',
  'stopping',
]);

/** These errors are created once, because capturing a stack trace costs more than a simulated request. */
const NODE_DOWN_ERROR = new RaftError('unreachable', 'The node is not running.');
const NO_RESPONSE_ERROR = new RaftError('outcome-unknown', 'The node did not respond.');

/** `not-done`: the command had no effect. `unknown`: it may have. Rethrows errors that no fault explains. */
export function classifyFailure(error: unknown): 'not-done' | 'unknown' {
  if (!(error instanceof RaftError) || error.code === 'unexpected') throw error;
  return NOT_APPLIED_CODES.has(error.code) ? 'not-done' : 'unknown';
}

/** Sends a client request to a node. A paused node handles it after it resumes. */
export function sendToNode<T>(
  cluster: SimCluster,
  node: SimNode | undefined,
  timeoutMs: number,
  request: (server: Server) => Promise<T>,
): Promise<T> {
  const server = node?.server;
  if (node === undefined || server?.isRunning !== true) return Promise.reject(NODE_DOWN_ERROR);
  return new Promise((resolve, reject) => {
    const cancelTimeout = cluster.clock.after(timeoutMs, () => reject(NO_RESPONSE_ERROR));
    cluster.createNodeClock(node).soon(() => void request(server).then(resolve, reject).finally(cancelTimeout));
  });
}

/** Returns a function that picks a client's next node. A client keeps its node for a while, even a deposed leader. */
export function createNodeChooser(cluster: SimCluster, prng: Prng): () => SimNode | undefined {
  const leaderProbability = pickRandom(prng, [0.3, 0.9, 1]);
  const switchProbability = pickRandom(prng, [0.1, 0.3, 0.6]);
  let node: SimNode | undefined;
  const isUsable = (each: SimNode) => each.server?.isRunning === true && !cluster.avoidedNodes.includes(each);
  return () => {
    if (node !== undefined && isUsable(node) && !nextChance(prng, switchProbability)) return node;
    const usableNodes = cluster.nodes.filter(isUsable);
    const leaders = nextChance(prng, leaderProbability)
      ? usableNodes.filter(({ server }) => server?.status().role === 'leader')
      : [];
    const candidates = leaders.length > 0 ? leaders : usableNodes;
    node = candidates.length === 0 ? undefined : pickRandom(prng, candidates);
    return node;
  };
}
