import { expect, it } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { findComparisonAboutSelf } from '../../../src/raft/transport/findings.ts';
import { parseHello } from '../../../src/raft/transport/hello-header.ts';
import { helloOf } from './hellos.ts';

const OWN = helloOf('1');
const comparison = { run: OWN.run, finding: 'complete', voters: [['1', '2'].map(nodeId)] } as const;

it('a comparison counts only for the process whose data was compared', () => {
  const hello = helloOf('2', { comparison });

  expect(findComparisonAboutSelf(hello, OWN)).toEqual(comparison);
  expect(findComparisonAboutSelf(hello, { ...OWN, run: 'on-a-copy' })).toBeUndefined();
});

it.each([
  [{}, true],
  [{ voters: [] }, false],
  [{ voters: [['x']] }, false],
  [{ finding: 'fine' }, false],
])('a comparison with %j is accepted: %s', (change, isAccepted) => {
  const text = JSON.stringify({ ...helloOf('2'), comparison: { ...comparison, ...change } });

  expect(parseHello(text) !== undefined).toBe(isAccepted);
});
