import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { explainFutureTime } from '../../../src/cli/flags/future-time.ts';

beforeEach(() => vi.stubEnv('TZ', 'UTC'));
afterEach(() => vi.unstubAllEnvs());

const explain = (args: string) =>
  explainFutureTime({ id: 'log:x', argv: args.split(' ') }, Date.parse('2027-01-01T00:30Z'));

it.each([
  ['data --at 20:00 --prefix 20:00', "data --at 'yesterday 20:00' --prefix 20:00"],
  ['--since=20:00 --until 21:00', "'--since=yesterday 20:00' --until 'yesterday 21:00'"],
  ['--since 20:00 --until 1:00', "--since 'yesterday 20:00' --until 1:00"],
  ['--keys a@21:00 a@20:00', "--keys 'a@yesterday 21:00' 'a@yesterday 20:00'"],
])('after midnight, %s gets the command for yesterday', (typed, suggested) => {
  expect(explain(typed)).toEqual({
    message: '2027-01-01 20:00:00 UTC is in the future.',
    suggestions: [`If you meant yesterday: raft log x ${suggested}`],
  });
});

it('suggests no other day for a date', () => {
  expect(explain('--since 2027-02-01')).toEqual({
    message: '2027-02-01 00:00:00 UTC is in the future.',
    suggestions: [],
  });
});

it.each([
  '--at 00:30:00',
  '--at now',
  '--at 4294967299',
  '--since 0:10 --until 20:00',
  '--grep a@20:00',
  '--keys a@rev:7 b',
])('%s needs no explanation', (typed) => {
  expect(explain(typed)).toBeUndefined();
});
