import { expect, it } from 'vitest';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { logIndex, nodeId, term } from '../../../../src/raft/model/brands.ts';
import { threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

it.each([
  [{ index: logIndex(5), copy: 'conflict-1' }, 'node2 committed entry 5, which node1 lacked', 'in conflict-1'],
  [{ index: logIndex(5), copyFailure: 'EIO' }, 'entry 5', 'refuses snapshots'],
  [{ otherLeaderId: nodeId('3') }, 'node1 and node3 have both led term 4', 'is copying'],
])('reports the conflict %j', (details, message, advice) => {
  const stats = { logConflict: { leaderId: nodeId('1'), term: term(4), ...details } };
  const observation = buildObservation(threeNodes({ 2: { stats } }), { knownNodes: KNOWN }, 0);
  const { problems } = buildOverview(observation, { isLocal: false });
  expect(problems).toMatchObject([
    { code: 'log-conflict', nodes: ['node2'], message: expect.stringContaining(message) },
  ]);
  expect(problems[0]?.suggestions[0]).toContain(advice);
});

it.each([
  ['a store', {}, 'log dump'],
  ['a defined machine', { machineNowMs: 0 }, 'snapshot save'],
])('gives each piece of advice once if the states of %s differ too', (_, machineStats, ownAdvice) => {
  const stats = {
    ...machineStats,
    logConflict: { leaderId: nodeId('1'), term: term(4), index: logIndex(5) },
    differences: [{ id: nodeId('1'), after: logIndex(4), through: logIndex(5) }],
  };
  const observation = buildObservation(threeNodes({ 2: { stats } }), { knownNodes: KNOWN }, 0);
  const { problems } = buildOverview(observation, { isLocal: false });
  expect(problems).toMatchObject([{ code: 'log-conflict' }, { code: 'states-differ' }]);
  const advice = problems.flatMap(({ suggestions }) => suggestions);
  expect(advice).toEqual([...new Set(advice)]);
  expect(problems[1]?.suggestions.join()).toContain(ownAdvice);
});

it('puts the conflict before the rejoin of the restored node', () => {
  const stats = { logConflict: { leaderId: nodeId('1'), term: term(4), index: logIndex(5) } };
  const reports = threeNodes({ 2: { stats }, 3: { status: { isOutdated: true } } });
  const { problems } = buildOverview(buildObservation(reports, { knownNodes: KNOWN }, 0), { isLocal: true });
  expect(problems.find(({ code }) => code === 'node-outdated')?.suggestions.join()).toMatch(
    /^First save the data.*rejoin/,
  );
});
