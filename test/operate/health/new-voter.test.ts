import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { countToleratedFailures } from '../../../src/operate/health/fault-tolerance.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { hasLostData } from '../../../src/operate/health/voter-groups.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { findProblems, statsWith, threeNodes } from './reports.ts';

it('a voter that has not copied its first configuration is not relied on in a failover', () => {
  const probes = threeNodes({ 3: { status: { members: [], lastIndex: 0 } } });
  const observation = buildObservation(probes, { knownNodes: [] }, 10);
  const nodes = observation.nodes.map((node) =>
    node.id === '3' ? { ...node, awaitsConfiguration: true as const } : node,
  );
  expect(countToleratedFailures({ ...observation, nodes })).toBe(0);
});

it('such a voter does not make it safe to restart a node that has lost its files', () => {
  const disk = { ...statsWith().disk, isLogLost: true };
  const probes = threeNodes({ 2: { stats: { disk } }, 3: { status: { members: [], lastIndex: 0 } } });
  const observation = buildObservation(probes, { knownNodes: [] }, 10);
  const nodes = observation.nodes.map((node) =>
    node.id === '3' ? { ...node, awaitsConfiguration: true as const } : node,
  );
  const problem = findProblems({ ...observation, nodes }, { isLocal: true }).find(({ code }) => code === 'log-lost');
  expect(problem?.suggestions[0]).toContain('raft snapshot save');
});

it.each([
  ['listed', []],
  ['another', ['3']],
])('after a change of members, only the listed data directory may be empty: %s', (incarnation, lostIds) => {
  const { leader } = buildObservation(threeNodes({}), { knownNodes: [] }, 10);
  const { members, configuration } = requirePresent(leader ?? undefined, 'a leader').status;
  const status = {
    members: members.map((member) => (member.id === '3' ? { ...member, incarnation: 'listed' } : member)),
    configuration: { ...configuration, index: logIndex(5) },
  };
  const probes = threeNodes({
    1: { status },
    2: { status },
    3: { status: { members: [], lastIndex: 0, incarnation } },
  });
  const { nodes } = buildObservation(probes, { knownNodes: [] }, 10);
  expect(nodes.filter(hasLostData).map(({ id }) => id)).toEqual(lostIds);
});
