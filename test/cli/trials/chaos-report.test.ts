import { expect, it } from 'vitest';
import type { ChaosReport } from '../../../src/testing/chaos/chaos.ts';
import { renderChaosSummary } from '../../support/piped.ts';

const PASSED: ChaosReport = {
  faults: 3,
  answered: 100,
  writes: { acknowledged: 60, unanswered: 0, lost: [] },
  linearizable: true,
  longestGap: { ms: 3_000, after: 'node1 is killed' },
  locks: { taken: 0, abandoned: 0, transactions: 0, fenced: 0 },
  violation: null,
  keptKeys: null,
};

const render = (change: Partial<ChaosReport>) => renderChaosSummary({ ...PASSED, ...change }).split('\n');

it.each<[string, Partial<ChaosReport>]>([
  ['PASSED: No acknowledged write was lost', {}],
  ['FAILED: Writes are missing.', { violation: { kind: 'safety', detail: 'Writes are missing.', operations: [] } }],
  ['INCONCLUSIVE: No fault', { faults: 0 }],
  ['INCONCLUSIVE: No write', { writes: { acknowledged: 0, unanswered: 9, lost: [] } }],
  ['linearizability is undecided', { linearizable: null }],
])('ends with the verdict "%s"', (verdict, change) => {
  expect(render(change).at(-1)).toContain(verdict);
});

it.each([
  ['node1 is killed', '3.0 s, after this event: node1 is killed.'],
  ['the start', '3.0 s, starting before the first fault.'],
])('places the longest gap after "%s"', (after, text) => {
  expect(render({ longestGap: { ms: 3_000, after } })).toContain(`Longest time without an acknowledged write: ${text}`);
});

it('warns only if writes were unavailable for long', () => {
  expect(render({}).join()).not.toContain('WARNING');
  for (const kind of ['liveness', 'safety'] as const) {
    const violation = { kind, detail: 'node1 exited.', operations: [] };
    expect(render({ longestGap: { ms: 24_000, after: 'x' }, violation }).join()).not.toContain('WARNING');
  }
  expect(render({ longestGap: { ms: 24_000, after: 'x' } }).at(-3)).toMatch(
    /^WARNING: Writes were unavailable for 24\.0 s/,
  );
});

it('suggests no command for a temporary cluster, which is gone', () => {
  const longestGap = { ms: 24_000, after: 'x' };

  expect(render({ longestGap }).join()).toContain('raft status');
  expect(render({ longestGap, commands: {} })).toContainEqual(expect.stringMatching(/^WARNING: .* overloaded\.$/));
});
