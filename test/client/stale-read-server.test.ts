import { expect, it } from 'vitest';
import { createDeadlineError } from '../../src/client/deadline.ts';
import { chooseStaleReadServer } from '../../src/client/survey.ts';
import { RaftError } from '../../src/lib/errors.ts';
import { statusOf } from '../cli/statuses.ts';

it('a stale read that only empty nodes have answered fails with their reason', () => {
  const refusal = new RaftError('no-leader', 'This node has no data yet.');
  expect(createDeadlineError('stale read', { timeoutMs: 2_000, responseCounts: undefined }, refusal)).toBe(refusal);
});

it.each([
  ['', 'a'],
  ['a', 'b'],
  ['ab', 'a'],
])('if the servers "%s" lack state, a stale read goes to %s', (empty, chosen) => {
  const reports = ['b', 'a'].map((server) => {
    return { server, type: 'status', status: statusOf('1', { lacksState: empty.includes(server) }) } as const;
  });
  expect(chooseStaleReadServer(['down', 'a', 'b'], reports)).toBe(chosen);
});
