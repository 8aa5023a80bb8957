import { expect, it } from 'vitest';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { logIndex, nodeId } from '../../../../src/raft/model/brands.ts';
import type { ServiceStats } from '../../../../src/raft/stats.ts';
import { threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
const RANGE = { after: logIndex(4), through: logIndex(9) };

/** Nodes 1 and 2 report `stats`. */
function findProblems(stats: Partial<ServiceStats>) {
  const observation = buildObservation(threeNodes({ 1: { stats }, 2: { stats } }), { knownNodes: KNOWN }, 0);
  return buildOverview(observation, { isLocal: false }).problems;
}

it('a node of a defined machine is left to its repair, and what prevents that is named', () => {
  const repairs = { count: 0, obstacle: 'No room.' };
  const [problem] = findProblems({ machineNowMs: 0, repairs, differences: [{ id: nodeId('3'), ...RANGE }] });
  expect(problem?.suggestions.join()).toMatch(/^Keep the leader.*node2 is not repaired: No room/);
  expect(problem?.suggestions.join()).not.toContain('rejoin');
});

it('a repair is reported with its range and its file, unless the node differs from the leader', () => {
  const repairs = { count: 1, kept: { file: 'before-repair-5-9.snapshot', ...RANGE } };
  const [problem, ...others] = findProblems({ repairs });
  expect([problem, others]).toMatchObject([{ code: 'state-repaired', nodes: ['node1', 'node2'] }, []]);
  expect(problem?.message).toContain('between entries 5 and 9');
  expect(problem?.suggestions.join()).toMatch(/--from 5 --to 9.*snapshot inspect before-repair-5-9\.snapshot/);
  expect(findProblems({ repairs, differences: [{ id: nodeId('1'), ...RANGE }] })).toMatchObject([
    { code: 'states-differ' },
  ]);
  expect(findProblems({ repairs: { count: 1 } })).toEqual([]);
});

it('a store in the minority is copied and compared before either side is discarded', () => {
  const [problem] = findProblems({ differences: [{ id: nodeId('3'), ...RANGE }] });
  expect(problem?.suggestions.join()).toMatch(/^Either side.*restored.*First copy.*log diff.*rejoin.*recover apply/);
});

it('a difference from a node that has been removed is not a problem', () => {
  expect(findProblems({ differences: [{ id: nodeId('4'), ...RANGE }] })).toEqual([]);
});

it('different responses are not called different states', () => {
  const [problem] = findProblems({ differences: [{ id: nodeId('3'), ...RANGE, isResponseOnly: true }] });
  expect(problem?.message).toMatch(/^The response of node3 differs.*entries 5 and 9/);
});

it('a state that cannot be saved is shown with the path', () => {
  expect(findProblems({ unsavableState: { index: logIndex(9), reason: 'state.job: no' } })).toMatchObject([
    { code: 'state-unsavable', message: expect.stringContaining('state.job') },
  ]);
});
