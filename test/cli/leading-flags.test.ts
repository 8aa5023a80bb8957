import { expect, it } from 'vitest';
import { moveLeadingFlags } from '../../src/cli/leading-flags.ts';
import { commands } from '../support/calls.ts';

const move = (line: string) => moveLeadingFlags(line.split(' '), commands).join(' ');

it('moves every flag of every command, even if its value is the name of a command', () => {
  for (const { id, flags } of commands)
    for (const { name, type } of Object.values(flags)) {
      const [command, flag] = [id.replaceAll(':', ' '), type === 'option' ? `--${name} status` : `--${name}`];
      expect(move(`${flag} ${command} a`)).toBe(`${command} a ${flag}`);
    }
});

it.each([
  ['--server=a:1 --json member list', 'member list --server=a:1 --json'],
  ['-n5 -d cluster up', 'cluster up -n5 -d'],
  ['--dir d lock a -- ls -l', 'lock a --dir d -- ls -l'],
  ['--put a=1 kv txn --put b=2', 'kv txn --put a=1 --put b=2'],
  ['--json clustr status', 'clustr status --json'],
  ['--sever a:1 kv get k', 'kv get k --sever a:1'],
  ['--token secret kv get k', 'kv get k --token secret'],
  ['--jsn status', 'status --jsn'],
  ['-h kv', 'kv -h'],
  ['--version status', '--version'],
  ['--dir d -v', '-v'],
  ['--dir', '--dir'],
  ['-- status', '-- status'],
])('reads "%s" as "%s"', (typed, moved) => {
  expect(move(typed)).toBe(moved);
});
