import { hideZeroLag } from '../../health/describe-overview.ts';
import type { TimeSpan } from '../../health/leaderships.ts';
import type { NodeOverview } from '../../health/overview.ts';
import { maxOrNull } from './phase.ts';

export type DelayMetric = 'lagMs' | 'diskP99Ms';

/** A node's lag and disk latency between two overviews. */
export type DelayStep = TimeSpan & Pick<NodeOverview, DelayMetric>;

const STEPS_MAX = 2_000;

/** Appends a node's delays. A long history loses resolution, but keeps its peaks. */
export function appendDelays(steps: readonly DelayStep[], node: NodeOverview, span: TimeSpan): readonly DelayStep[] {
  const { lagMs, diskP99Ms } = hideZeroLag(node);
  // Steps lie in the future if this host's clock was set back.
  const all = steps.slice(0, steps.findLastIndex(({ toMs }) => toMs <= span.fromMs) + 1);
  all.push({ ...span, lagMs, diskP99Ms });
  if (all.length <= STEPS_MAX) return all;
  // With powers of two, a step that was merged before stays within one slot.
  const slotMs = 2 ** Math.ceil(Math.log2((span.toMs - (all[0] ?? span).fromMs) / (STEPS_MAX / 2)));
  const slots = new Map<number, DelayStep>();
  for (const step of all) {
    const slot = Math.floor(step.fromMs / slotMs);
    const first = slots.get(slot) ?? step;
    const findPeak = (metric: DelayMetric) => maxOrNull(first[metric], step[metric]);
    slots.set(slot, { ...first, toMs: step.toMs, lagMs: findPeak('lagMs'), diskP99Ms: findPeak('diskP99Ms') });
  }
  return [...slots.values()];
}
