import { expect, it } from 'vitest';
import { countToleratedFailures } from '../../../src/operate/health/fault-tolerance.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { threeNodes } from './reports.ts';

it('a voter that has not copied its first configuration is not relied on in a failover', () => {
  const probes = threeNodes({ 3: { status: { members: [], lastIndex: 0 } } });
  const observation = buildObservation(probes, { knownNodes: [] }, 10);
  const nodes = observation.nodes.map((node) =>
    node.id === '3' ? { ...node, awaitsConfiguration: true as const } : node,
  );
  expect(countToleratedFailures({ ...observation, nodes })).toBe(0);
});
