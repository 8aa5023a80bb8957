import type { Finding } from '../finding.ts';
import { isRunning, type Observation, type ObservedNode } from '../observation.ts';
import { isCpuSaturated, isEventLoopDelayed } from '../process-load.ts';
import { canTransferLeadership } from '../tolerance.ts';

/** Number of watches that can slow a node down. With 200, a leader's write throughput drops to a fifth. */
const MANY_WATCHES = 100;

/** Share of a core below which watches cannot be the cause of a node's delays. */
const WATCH_CPU_MIN = 0.2;

/** Reports nodes that are slow because they serve many watches. */
export function findWatchOverload(
  observation: Observation,
  explained: ReadonlySet<ObservedNode>,
): readonly Finding[] {
  return observation.nodes.filter(isRunning).flatMap((node): readonly Finding[] => {
    const { stats, status } = node.report;
    // Release d840308 does not report `watches`.
    const { watches = 0, latencies } = stats;
    const cpu = stats.process?.cpu ?? 0;
    const isSlowed = isCpuSaturated(node.report) || isEventLoopDelayed(node.report);
    if (explained.has(node) || watches < MANY_WATCHES || cpu < WATCH_CPU_MIN || !isSlowed) return [];
    const lateMs = Math.round(latencies.loopDelay.recent.p99Ms ?? 0);
    const message =
      `${node.name} serves ${watches} watches, and each of them slows down every write: ` +
      `it uses ${Math.round(100 * cpu)}% of a core, and its timers fire up to ${lateMs} ms late.`;
    const next = [
      ...(status.role === 'leader' && canTransferLeadership(observation)
        ? [{ raft: 'leader transfer   # the watches stay here' }]
        : []),
      { text: 'Watch a prefix instead of many keys, or open watches on other nodes.' },
    ];
    return [{ code: 'many-watches', nodes: [node], message, next }];
  });
}
