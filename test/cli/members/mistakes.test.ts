import { expect, it, onTestFinished, vi } from 'vitest';
import { renderOutput } from '../../../src/cli/io/output.ts';
import { rejectMissingLocalNodes } from '../../../src/cli/members/arguments.ts';
import { renderChanges } from '../../../src/cli/members/change-report.ts';
import { compareFaultTolerance, listStoppedNewVoters } from '../../../src/cli/members/fault-tolerance.ts';
import {
  describeRetiredServers,
  findMassRemoval,
  listLoopbackWarnings,
  rejectLoopbackMove,
} from '../../../src/cli/members/mistakes.ts';
import { buildClusterView } from '../../../src/client/admin/cluster-view.ts';
import type { MemberStatus } from '../../../src/client/protocol/schema.ts';
import { toRaftError } from '../../../src/lib/errors.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { member, statusOf } from '../statuses.ts';

const at = (id: string, url = `http://node-${id}`) => ({ id: nodeId(id), url });
const toVoters = (...voters: ReturnType<typeof at>[]) => ({ voters, learners: [] });

function createView(...members: MemberStatus[]) {
  const statuses = members.map(({ id }) =>
    statusOf(id, { members, leaderId: '1', role: id === '1' ? 'leader' : 'follower' }),
  );
  return buildClusterView(
    statuses.map((status) => ({ url: `http://node-${status.id}`, status })),
    [],
  );
}

const three = createView(member('1'), member('2'), member('3'));

it.each(['http://localhost:1', 'https://127.0.0.2:1', 'http://[::1]:1'])('%s moves a member only by name', (url) => {
  const members = toVoters(at('1', url), at('2'), at('3'));
  expect(() => rejectLoopbackMove(three, members, ['1'])).toThrow(`${url} is node1, which the other members reach at`);
  expect(() => rejectLoopbackMove(three, members, ['2', '3'])).not.toThrow();
  expect(listLoopbackWarnings(three, members)).toEqual([`Members on other hosts cannot reach node1 at ${url}.`]);
});

it('a new member on a loopback address gets only a warning', () => {
  const members = toVoters(at('1'), at('4', 'http://localhost:4'));
  expect(() => rejectLoopbackMove(three, members, ['4'])).not.toThrow();
  expect(listLoopbackWarnings(three, members)).toHaveLength(1);
});

it('moving all members to loopback gets only warnings, because they may share a host', () => {
  const members = toVoters(at('1', 'http://localhost:1'), at('2', 'http://localhost:2'));
  expect(() => rejectLoopbackMove(three, members, ['1', '2'])).not.toThrow();
  expect(listLoopbackWarnings(three, members)).toHaveLength(2);
});

it('a loopback address is no mistake if it replaces another, or joins others', () => {
  const local = createView(member('1', { url: 'http://127.0.0.1:1' }));
  expect(listLoopbackWarnings(local, toVoters(at('1', 'http://127.0.0.1:1'), at('2', 'http://127.0.0.1:2')))).toEqual(
    [],
  );
  const mixed = createView(member('1', { url: 'http://127.0.0.1:1' }), member('2'));
  expect(listLoopbackWarnings(mixed, toVoters(at('1', 'http://localhost:1'), at('2')))).toEqual([]);
});

it.each([
  ['123', '', '1', 'NODE'],
  ['123', '', '4', '4'],
  ['123', '', '456', '4 5 6'],
  ['123', '', '14', 'NODE'],
  ['123', '', '124', undefined],
  ['12', '', '1', undefined],
  ['123', '3', '1', undefined],
  ['12345', '', '123', undefined],
  ['12345', '', '12', 'NODE'],
  ['12345', '45', '1', 'NODE'],
  // A leader that has just been elected has not heard its followers yet.
  ['12', '2', '2', undefined],
  ['123', '23', '23', undefined],
  ['123', '23', '1', 'NODE'],
])('voters %s with "%s" down are set to %s only if most healthy ones stay', (before, down, after, added) => {
  const view = createView(...[...before].map((id) => member(id, { isHeard: !down.includes(id) })));
  const refusal = findMassRemoval(view, toVoters(...[...after].map((id) => at(id))), [...after]);
  const suggestions = [expect.stringContaining('--yes'), `To add members instead: raft config add ${added}`];
  if (added === undefined) expect(refusal).toBeUndefined();
  else expect(refusal).toMatchObject({ code: 'usage', suggestions });
});

it('a demotion counts as a removal from the voters', () => {
  expect(findMassRemoval(three, { voters: [at('1')], learners: [at('2'), at('3')] }, ['1'])).toBeDefined();
});

it('a dry run has a line for each kind of change, and counts the failures before and after', () => {
  const view = createView(member('1'), member('2'), member('3'), member('4', { part: 'learner' }));
  const members = { voters: [at('1'), at('4', 'http://new')], learners: [at('2'), at('5')] };
  expect([...renderChanges(view, members, true), compareFaultTolerance({ view, members }, [])]).toEqual([
    'Would add 5.',
    'Would remove node3.',
    'Would promote node4.',
    'Would demote node2.',
    'Would move node4 from http://node-4 to http://new.',
    'Nodes that can fail: 1 before the change, 0 after it.',
  ]);
});

it('a dry run does not count a stopped node that it would add again as alive', () => {
  const two = createView(member('1'), member('2'));
  const view = { ...two, isLocal: true, known: [...two.known, { ...at('3'), name: 'node3' }] };
  const change = { view, members: toVoters(at('1'), at('2'), at('3'), at('4'), at('5')) };

  expect(compareFaultTolerance(change, listStoppedNewVoters(change))).toBe(
    'Nodes that can fail: 0 before the change, 1 after it, or 2 with node3 running.',
  );
  expect(listStoppedNewVoters({ ...change, view: { ...view, isLocal: false } })).toEqual([]);
});

it.each([
  ['http://node-3', true],
  ['node-2, node-3', true],
  ['http://node-1,http://node-3', false],
  ['http://elsewhere', false],
  ['', false],
])('a change that keeps only node1 warns of RAFT_SERVER=%s: %s', (servers, warns) => {
  vi.stubEnv('RAFT_SERVER', servers);
  onTestFinished(() => void vi.unstubAllEnvs());
  const text = renderOutput(describeRetiredServers(three, toVoters(at('1'))));
  expect(text.endsWith('export RAFT_SERVER=http://node-1')).toBe(warns);
});

it.each(['http://balancer', 'http://balancer,http://node-3'])(
  'RAFT_SERVER=%s is not retired with the node that the balancer chose',
  (servers) => {
    vi.stubEnv('RAFT_SERVER', servers);
    onTestFinished(() => void vi.unstubAllEnvs());
    const view = buildClusterView([...three.answers, { url: 'http://balancer', status: three.answers[2]?.status }], []);
    expect(describeRetiredServers(view, toVoters(at('1'), at('2')))).toBeUndefined();
  },
);

it('a status that another node has relayed is no sign of a balancer', () => {
  vi.stubEnv('RAFT_SERVER', 'http://node-3');
  onTestFinished(() => void vi.unstubAllEnvs());
  const relayed = { url: 'http://relay', status: three.answers[1]?.status, isRelayed: true };
  const view = buildClusterView([...three.answers, relayed], []);
  expect(renderOutput(describeRetiredServers(view, toVoters(at('1'))))).toContain('no longer has the address');
});

it('a near miss gets only the nearest name', () => {
  const suggest = (name: string) => {
    try {
      return rejectMissingLocalNodes({ ...three, isLocal: true }, [name], false);
    } catch (error) {
      return toRaftError(error).suggestions;
    }
  };
  expect(suggest('nod3')).toEqual(['Did you mean node3?']);
  expect(suggest('node4')).toContainEqual(expect.stringContaining('raft cluster add node4'));
});
