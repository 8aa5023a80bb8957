import type { Finding } from '../finding.ts';
import { isRunning, type Observation, type ObservedNode } from '../observation.ts';
import { isLate, usesWholeCore } from '../process-load.ts';
import { canHandOver } from '../tolerance.ts';

/** With 200 watches, a leader answers a fifth of the writes that it answers without. */
const MANY_WATCHES = 100;

/** A process that uses less than this is late for another reason. */
const WORKING_CPU = 0.2;

/** Nodes that are busy or late because many clients watch keys there. */
export function manyWatches(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  return observation.nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    const { stats, status } = node.report;
    // Missing in d840308.
    const { watches = 0, latencies } = stats;
    const cpu = stats.process?.cpu ?? 0;
    const isSlowed = usesWholeCore(node.report) || isLate(node.report);
    if (explained.has(node) || watches < MANY_WATCHES || cpu < WORKING_CPU || !isSlowed) return [];
    const lateMs = Math.round(latencies.loopDelay.recent.p99Ms ?? 0);
    const message =
      `${node.name} serves ${watches} watches, and each of them slows down every write: ` +
      `it uses ${Math.round(100 * cpu)}% of a core, and its timers fire up to ${lateMs} ms late.`;
    const next = [
      ...(status.role === 'leader' && canHandOver(observation)
        ? [{ raft: 'leader transfer   # the watches stay here' }]
        : []),
      { text: 'Watch a prefix instead of many keys, or open watches on other nodes.' },
    ];
    return [{ code: 'many-watches', nodes: [node], message, next }];
  });
}
