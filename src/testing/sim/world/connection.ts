import { RaftError, type RaftErrorCode } from '../../../lib/errors.ts';
import { nextChance, type Prng, pickRandom } from '../../../lib/prng.ts';
import type { Server } from '../../../raft/server.ts';
import type { SimCluster } from '../cluster.ts';
import type { SimNode } from '../node.ts';

/** After these errors, a command certainly had no effect. */
const NOT_DONE = new Set<RaftErrorCode>([
  'no-leader',
  'not-leader',
  'too-many',
  'disk-full',
  'state-full',
  'unsupported',
  'unreachable',
  'stopping',
]);

/** Made once, because a stack trace takes longer than a request. */
const NO_NODE = new RaftError('unreachable', 'The node does not run.');
const NO_RESPONSE = new RaftError('outcome-unknown', 'The node did not respond.');

/** Whether a failed command was not done, or may have been. Throws what no fault explains. */
export function fateAfter(error: unknown): 'not-done' | 'unknown' {
  if (!(error instanceof RaftError) || error.code === 'unexpected') throw error;
  return NOT_DONE.has(error.code) ? 'not-done' : 'unknown';
}

/** Sends a client's request to a node. A paused one takes it when it continues. */
export function askNode<T>(
  cluster: SimCluster,
  node: SimNode | undefined,
  timeoutMs: number,
  request: (server: Server) => Promise<T>,
): Promise<T> {
  const server = node?.server;
  if (node === undefined || server?.isRunning !== true) return Promise.reject(NO_NODE);
  return new Promise((resolve, reject) => {
    const cancel = cluster.clock.after(timeoutMs, () => reject(NO_RESPONSE));
    cluster.clockOf(node).soon(() => void request(server).then(resolve, reject).finally(cancel));
  });
}

/** Chooses the node for each request of a client. It stays with one for a while, also if that is deposed or cut off. */
export function nodeChooser(cluster: SimCluster, prng: Prng): () => SimNode | undefined {
  const leaderPart = pickRandom(prng, [0.3, 0.9, 1]);
  const movePart = pickRandom(prng, [0.1, 0.3, 0.6]);
  let node: SimNode | undefined;
  const isUsable = (each: SimNode) => each.server?.isRunning === true && !cluster.avoided.includes(each);
  return () => {
    if (node !== undefined && isUsable(node) && !nextChance(prng, movePart)) return node;
    const running = cluster.nodes.filter(isUsable);
    const leading = nextChance(prng, leaderPart)
      ? running.filter(({ server }) => server?.status().role === 'leader')
      : [];
    const from = leading.length > 0 ? leading : running;
    node = from.length === 0 ? undefined : pickRandom(prng, from);
    return node;
  };
}
