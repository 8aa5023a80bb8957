import { expect, it } from 'vitest';
import type { NodeStatus } from '../../../../src/client/protocol/schema.ts';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { describeUpgrade, isUpgrading } from '../../../../src/operate/health/upgrade.ts';
import type { ServiceStats } from '../../../../src/raft/stats.ts';
import { threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

/** Nodes 1 and 2 have `status`, and node 3 has `other`; null if it is down. */
function observe(status: Partial<NodeStatus>, other: Partial<NodeStatus> | null) {
  const answers = threeNodes({ 1: { status }, 2: { status }, 3: other && { status: other } });
  return buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: false });
}

it.each(['kv', 'embedded'])('a member that runs %s beside a defined machine is a problem', (machine) => {
  const { problems } = observe({ machine: 'queue' }, { machine });
  expect(problems).toMatchObject([{ code: 'machines-differ', nodes: ['node3'] }]);
  expect(problems[0]?.message).toMatch(/the machine "queue" on node1 and node2; .* on node3\./);
});

it('an unnamed machine beside the key-value store may be the same', () => {
  expect(observe({ machine: 'kv' }, { machine: 'embedded' }).problems).toMatchObject([
    { code: 'machine-unnamed', nodes: ['node3'], message: expect.stringContaining('may run different') },
  ]);
  expect(observe({ machine: 'embedded' }, { machine: 'embedded' }).problems).toEqual([]);
});

it('different commands are an upgrade in progress, not a problem', () => {
  const newer = { machine: 'queue', commands: ['add', 'clear'] };
  const overview = observe(newer, { machine: 'queue', commands: ['add'] });
  expect(overview.problems).toEqual([]);
  expect(isUpgrading(overview)).toBe(true);
  expect(describeUpgrade(overview)[0]).toContain('Missing commands: clear on node3.');
  expect(isUpgrading(observe(newer, newer))).toBe(false);
  expect(isUpgrading(observe(newer, null))).toBe(false);
});

function diagnoseLeader(stats: Partial<ServiceStats>) {
  return buildOverview(buildObservation(threeNodes({ 1: { stats } }), { knownNodes: KNOWN }, 0), { isLocal: false })
    .problems;
}

it("the leader's failing timers are one problem, on one line, with a remedy for each kind", () => {
  const problems = [
    { name: 'a', kind: 'broken', message: 'The timer a threw: no\ntime' },
    { name: 'b', kind: 'overdue', message: 'The timer b has stayed due.' },
  ] as const;
  expect(diagnoseLeader({ timers: { commandErrors: 0, problems } })).toMatchObject([
    {
      code: 'timer-fails',
      nodes: ['node1'],
      message: 'The timer a threw: no time. The timer b has stayed due.',
      suggestions: [expect.stringContaining('corrected timer'), expect.stringContaining('remove what is due')],
    },
  ]);
  expect(diagnoseLeader({ timers: { commandErrors: 3, problems: [] } })).toEqual([]);
});

it('the advice for a full disk does not tell a defined machine to delete keys', () => {
  const disk = { logBytes: 0, freeBytes: 0, isAlmostFull: true };
  expect(diagnoseLeader({ disk })[0]?.suggestions).toEqual([expect.stringContaining('kv delete')]);
  expect(diagnoseLeader({ disk, machineNowMs: 0 })[0]?.suggestions).toEqual([
    expect.stringContaining('enlarge the disk'),
  ]);
});
