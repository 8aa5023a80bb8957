import { expect, it } from 'vitest';
import { diagnose } from '../../../src/operate/health/diagnose.ts';
import { countToleratedFailures } from '../../../src/operate/health/fault-tolerance.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { statsWith, threeNodes } from './reports.ts';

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
  const problem = diagnose({ ...observation, nodes }, { isLocal: true }).find(({ code }) => code === 'log-lost');
  expect(problem?.suggestions[0]).toContain('raft snapshot save');
});
