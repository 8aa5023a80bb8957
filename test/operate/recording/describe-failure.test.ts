import { expect, it } from 'vitest';
import { describeUnexplainedGap } from '../../../src/operate/recording/describe-failure.ts';
import type { LeadershipPeriod } from '../../../src/operate/recording/interruptions.ts';

const lead = (name: string, fromMs: number, toMs: number): LeadershipPeriod => ({
  name,
  phase: 'leader',
  term: fromMs,
  fromMs,
  toMs,
  nextPhase: 'follower',
});

it.each([
  [50, 'node2 took over from node1. Writes were still possible.'],
  [5_000, 'node1 lost its leadership. node2 took over.'],
])('a gap of %d ms that no poll saw reads "%s"', (lengthMs, text) => {
  const span = { fromMs: 1_000, toMs: 1_000 + lengthMs };
  const gap = { ...span, previousLeader: lead('node1', 1, span.fromMs), nextLeader: lead('node2', span.toMs, 9_000) };

  expect(describeUnexplainedGap(gap, { refusedSpans: [], unknownSpans: [span] }, [])).toBe(text);
});
