import { expect, it } from 'vitest';
import { chooseStaleReadServer } from '../../src/client/survey.ts';
import { statusOf } from '../cli/statuses.ts';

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
