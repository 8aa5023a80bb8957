import { expect, it } from 'vitest';
import { describeNodeFailure } from '../../../src/operate/recording/describe-failure.ts';

const FAILURE = {
  names: ['node2', 'node4'],
  reason: 'down',
  fromMs: 1_000,
  toMs: 4_400,
  durationsMs: [3_400, 3_300],
  otherSideCount: 0,
} as const;

function describeTakeover(name: string, fromMs: number, toMs: number): string {
  const previousLeader = {
    name: 'node2',
    phase: 'leader',
    term: 1,
    fromMs: 0,
    toMs: 1_000,
    nextPhase: 'down',
  } as const;
  const nextLeader = { ...previousLeader, name, fromMs, toMs };
  const gap = { previousLeader, nextLeader, fromMs: 1_000, toMs: fromMs };
  return describeNodeFailure(FAILURE, gap, { refusedSpans: [], unknownSpans: [] }, 9_000);
}

it('says that a node which failed with the leader took over before it failed', () => {
  expect(describeTakeover('node4', 1_050, 1_100)).toBe(
    'node2 (the leader) and node4 were down for 3.3 s to 3.4 s. node4 took over immediately. It failed right after that.',
  );
});

it('reports a plain takeover if the node was elected after its outage, or failed separately', () => {
  expect(describeTakeover('node4', 4_500, 4_600)).toMatch(/node4 took over after 3\.5 s\.$/);
  expect(describeTakeover('node1', 1_050, 1_100)).toMatch(/node1 took over immediately\.$/);
});
