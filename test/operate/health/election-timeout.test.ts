import { expect, it } from 'vitest';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { LATENCY_BOUNDS_MS, type ServiceStats } from '../../../src/raft/stats.ts';
import { findProblems, latency, statsWith, threeNodes } from './reports.ts';

const { latencies } = statsWith();
const syncs = (ms: number) => ({ latencies: { ...latencies, disk: latency(ms) } });

function stalls(count: number) {
  const buckets = LATENCY_BOUNDS_MS.map((boundMs) => (boundMs === 500 ? count : 0));
  return { latencies: { ...latencies, loopDelay: { ...latency(1, 400), buckets } } };
}

/** The first suggestion about the timeout, if the nodes with these ids have these stats. */
function findProposal(ids: readonly number[], stats: Partial<ServiceStats>, isLocal = true): string | undefined {
  const answers = threeNodes(Object.fromEntries(ids.map((id) => [id, { stats }])));
  const problems = findProblems(buildObservation(answers, { knownNodes: [] }, 0), { isLocal });
  expect(problems).not.toEqual([]);
  return problems.flatMap(({ suggestions }) => suggestions).find((text) => text.includes('--election-timeout-ms'));
}

it('a longer election timeout is proposed if every majority has a slow node', () => {
  expect(findProposal([1, 2], syncs(900))).toBe(
    'raft cluster down && raft cluster up --detach --election-timeout-ms 2000',
  );
  expect(findProposal([2, 3], stalls(10), false)).toContain('start all nodes with --election-timeout-ms 1000,');
});

it.each([
  ['one slow node', [2], syncs(900)],
  ['syncs that the timeout allows for', [1, 2, 3], syncs(150)],
  ['a timeout that is already raised', [1, 2, 3], { ...syncs(900), electionTimeoutMs: 2_000 }],
  ['hung disks', [1, 2, 3], { writingForMs: 60_000 }],
  ['a single pause', [1, 2, 3], stalls(1)],
])('none is proposed for %s', (_, ids, stats) => {
  expect(findProposal(ids, stats)).toBeUndefined();
});

it('a longer timeout for clients is proposed if a write can exceed theirs', () => {
  const observation = buildObservation(threeNodes({ 1: { stats: syncs(3_000) } }), { knownNodes: [] }, 0);
  const [problem] = findProblems(observation, { isLocal: true });
  expect(problem?.suggestions).toContain('If writes time out, give them more time: --timeout 18');
});
