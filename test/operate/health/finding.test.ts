import { expect, it } from 'vitest';
import { describeMissingNodes } from '../../../src/operate/health/finding.ts';
import { buildObservation, type ProbeFailure } from '../../../src/operate/health/observation.ts';

function toNodes(...failures: readonly ProbeFailure[]) {
  const results = failures.map((response, i) => ({ url: `http://host:${i + 1}`, response }));
  return buildObservation(results, { knownNodes: [] }, 0).nodes;
}

const refused = (port: number) => ({ type: 'refused', reason: `nothing is listening at host:${port}` }) as const;

it('states a shared reason once', () => {
  const nodes = toNodes(refused(1), refused(2));

  expect(describeMissingNodes(nodes, { isTotalOutage: true })).toBe('nothing is listening at host:1 and host:2');
  expect(describeMissingNodes(nodes)).toBe(
    'host:1 and host:2 do not answer: nothing is listening at host:1 and host:2',
  );
});

it('names a node whose reason lacks its address', () => {
  const denied = { type: 'forbidden', reason: 'it requires a certificate' } as const;

  expect(describeMissingNodes(toNodes(refused(1), denied, denied), { isTotalOutage: true })).toBe(
    'nothing is listening at host:1; host:2 and host:3 do not answer: it requires a certificate',
  );
});

it('keeps reasons apart that differ in more than the address', () => {
  const nodes = toNodes(
    { type: 'stranger', reason: 'etcd answers at host:1' },
    { type: 'stranger', reason: 'Vault answers at host:2' },
  );

  expect(describeMissingNodes(nodes, { isTotalOutage: true })).toBe('etcd answers at host:1, Vault answers at host:2');
});
