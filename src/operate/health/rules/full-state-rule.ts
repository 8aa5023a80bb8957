import type { NodeReport } from '../../../client/protocol/schema.ts';
import { suggestLargerHeap } from '../../../lib/state-limit.ts';
import type { Finding, Suggestion } from '../finding.ts';
import type { Observation } from '../observation.ts';

/** Whether a leader refuses commands that add to its state. Earlier releases do not tell. */
export function isStateFull({ stats: { state } }: NodeReport): boolean {
  return state !== undefined && state.bytes > state.bytesMax;
}

export function fullState({ leader, nodes }: Observation): readonly Finding[] {
  if (leader === null || leader.stats.state === undefined || !isStateFull(leader)) return [];
  const { bytesMax } = leader.stats.state;
  const message = `The state has reached its limit of ${Math.round(bytesMax / 2 ** 20)} MiB, so only deletes are accepted.`;
  const leading = nodes.filter(({ report }) => report === leader);
  const next = [
    { text: 'Delete keys that are no longer needed: raft kv delete KEY' },
    ...moreMemory(bytesMax),
  ];
  return [{ code: 'state-full', nodes: leading, message, next }];
}

/** Each node has a limit of its own, and any of them may lead next. */
function moreMemory(bytesMax: number): readonly Suggestion[] {
  const heap = suggestLargerHeap(bytesMax);
  if (heap === undefined) return [];
  return [
    {
      local: `cluster down && NODE_OPTIONS=${heap} raft cluster start   # gives all nodes more memory`,
      else: `Or start all nodes again with more memory: NODE_OPTIONS=${heap}`,
    },
  ];
}
