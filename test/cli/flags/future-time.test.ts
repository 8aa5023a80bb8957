import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { explainFutureTime } from '../../../src/cli/flags/future-time.ts';
import { readTokens } from '../../../src/cli/flags/words.ts';

beforeEach(() => vi.stubEnv('TZ', 'UTC'));
afterEach(() => vi.unstubAllEnvs());

const FLAGS = Object.fromEntries(['at', 'since', 'until', 'prefix', 'grep'].map((name) => [name, { type: 'option' }]));

const explain = (args: string) =>
  explainFutureTime({ id: 'log:x', tokens: readTokens(args.split(' '), FLAGS) }, Date.parse('2027-01-01T00:30Z'));

it.each([
  ['data --at 20:00 --prefix 20:00', "data --at 'yesterday 20:00' --prefix 20:00"],
  ['--since=20:00 --until 21:00', "'--since=yesterday 20:00' --until 'yesterday 21:00'"],
  ['--since 20:00 --until 1:00', "--since 'yesterday 20:00' --until 1:00"],
  ['--keys -- a a@20:00', "--keys -- a 'a@yesterday 20:00'"],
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
  '--keys --prefix a@20:00 a b',
  '--grep --since=20:00',
  '-- --since 20:00',
  '-- --keys a@20:00',
])('%s needs no explanation', (typed) => {
  expect(explain(typed)).toBeUndefined();
});
