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

const resolve = (line: string, warnings: string[] = []) =>
  resolveSwitchValues(line.split(' '), FLAGS, (message) => warnings.push(message)).join(' ');

it.each([
  ['a --json=true b', 'a --json b'],
  ['a --json=False b', 'a b'],
  ['--json=1 --force=False', '--json'],
  ['--force=true --json=0', '--force'],
  ['--absent=1 --try=off k', '--absent k'],
  ['-f=true', '--force'],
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
  '--learner=http://host:7600',
  '--learner=1',
  '--force=1 2 3',
  '-f=1 2 3',
  '--force=no',
  '--force=true-copy',
])('%s is left as it is', (line) => {
  expect(resolve(line)).toBe(line);
});

it.each(['--json=pretty', '--json=', '--force=', '--try=', '--once=t', '--secrets=hide', '--absent=-x'])(
  '%s is refused',
  (line) => {
    expect(() => resolve(line)).toThrow(/^--\w+: Expected true, false or no value/);
  },
);

it.each(['--absent=key value', '--absent=n 1', '--try=name -- true'])(
  '%s has an argument, if the command takes any',
  (line) => {
    const warnings: string[] = [];
    expect(resolve(line, warnings)).toBe(line);
    expect(warnings).toEqual([expect.stringContaining('is read as an argument')]);
    expect(() => resolveSwitchValues(line.split(' '), FLAGS)).toThrow('Expected true, false or no value');
  },
);
