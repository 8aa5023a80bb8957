import type { NodeReport } from '../../../client/protocol/schema.ts';
import { suggestLargerHeap } from '../../../lib/state-limit.ts';
import type { Finding, Suggestion } from '../finding.ts';
import type { Observation } from '../observation.ts';

/**
 * Whether a leader's state is over its size limit, so that it rejects commands that add data. False for earlier
 * releases, which do not report the size.
 */
export function isStateFull({ stats: { state } }: NodeReport): boolean {
  return state !== undefined && state.bytes > state.bytesMax;
}

export function findFullState({ leader, nodes }: Observation): readonly Finding[] {
  if (leader === null || leader.stats.state === undefined || !isStateFull(leader)) return [];
  const { bytesMax } = leader.stats.state;
  const message = `The state has reached its limit of ${Math.round(bytesMax / 2 ** 20)} MiB, so only deletes are accepted.`;
  const leaderNodes = nodes.filter(({ report }) => report === leader);
  const next = [
    { text: 'Delete keys that are no longer needed: raft kv delete KEY' },
    ...suggestMoreMemory(bytesMax),
  ];
  return [{ code: 'state-full', nodes: leaderNodes, message, next }];
}

/** Suggests a larger heap for all nodes: each has its own limit, and any of them may become leader. */
function suggestMoreMemory(bytesMax: number): readonly Suggestion[] {
  const heap = suggestLargerHeap(bytesMax);
  if (heap === undefined) return [];
  return [
    {
      local: `cluster down && NODE_OPTIONS=${heap} raft cluster start   # gives all nodes more memory`,
      else: `Or start all nodes again with more memory: NODE_OPTIONS=${heap}`,
    },
  ];
}
