import { expect, it } from 'vitest';
import { resolveSwitchValues } from '../../../src/cli/flags/switch-values.ts';

const FLAGS = {
  absent: { type: 'boolean' },
  once: { type: 'boolean' },
  secrets: { type: 'boolean' },
  try: { type: 'boolean' },
  force: { type: 'boolean', char: 'f' },
  'avoid-leading': { type: 'boolean' },
  'no-avoid-leading': { type: 'boolean' },
  learner: { type: 'boolean' },
  value: { type: 'option', char: 'v', aliases: ['text'] },
};

const resolve = (line: string) => resolveSwitchValues(line.split(' '), FLAGS).join(' ');

it.each([
  ['a --json=true b', 'a --json b'],
  ['a --json=False b', 'a b'],
  ['--json=1 --force=False', '--json'],
  ['--force=true --json=0', '--force'],
  ['--absent=1 --try=off k', '--absent k'],
  ['-f=true', '--force'],
  ['--force=1 2 3', '--force 2 3'],
  ['--force=no', ''],
  ['--avoid-leading=false', '--no-avoid-leading'],
  ['-f a --force=false', 'a'],
  ['--force=false --force', '--force'],
  ['--learner=true node4', '--learner node4'],
  ['--value --json=true', '--value=--json=true'],
  ['-v --json=false', '--value=--json=false'],
  ['--text --json=maybe', '--value=--json=maybe'],
  ['--value -- --json=true', '--value=-- --json'],
])('%s means %s', (line, expected) => {
  expect(resolve(line)).toBe(expected);
});

it.each([
  'a -- --json=true --force=maybe',
  '--value --json',
  '--value=--json=true',
  '--value=false json=true',
  '--unknown=true',
])('%s is left as it is', (line) => {
  expect(resolve(line)).toBe(line);
});

it.each([
  '--json=pretty',
  '--json=',
  '--force=',
  '--try=',
  '--once=t',
  '--secrets=hide',
  '--absent=key',
  '--learner=http://host:7600',
  '--force=true-copy',
])('%s is refused', (line) => {
  expect(() => resolve(line)).toThrow(/^--\w+: Expected true, false or no value/);
});
