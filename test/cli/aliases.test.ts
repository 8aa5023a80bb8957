import { expect, it } from 'vitest';
import { ALIASES, expandAlias, getTypedCommandName } from '../../src/cli/aliases.ts';
import { commands, problemOf } from '../support/calls.ts';

const expand = (line: string) => expandAlias(line.split(' ')).join(' ');

it.each([
  ['member list --json', 'config get --json'],
  ['member add http://127.0.0.1:7605', 'config add http://127.0.0.1:7605'],
  ['member remove node3', 'config remove node3'],
  ['member show', 'config get'],
  ['node list', 'status'],
  ['node status --json', 'status --json'],
  ['backup show ./backup', 'backup list ./backup'],
  ['cluster top', 'top'],
  ['kv set ls logs', 'kv put ls logs'],
  ['backup status ./backup', 'backup list ./backup'],
  ['backup status --json ./backup', 'backup list --json ./backup'],
  ['backup restore --at 14:05 ./backup', 'snapshot restore --at 14:05 ./backup'],
  ['backup restore --help', 'snapshot restore --help'],
])('expands %s', (typed, expanded) => {
  expect(expand(typed)).toBe(expanded);
});

it('leaves a backup into ./restore or ./status alone, with any flag of raft backup', () => {
  const flags = Object.values(commands.find(({ id }) => id === 'backup')?.flags ?? {});
  const endings = flags.map(({ name, type }) => (type === 'option' ? ` --${name} value` : ` --${name}`));

  expect(endings).toContain(' --keep value');
  for (const ending of ['', ' --keep=7d', ...endings])
    for (const line of ['restore', 'status', 'show'].map((word) => `backup ${word}${ending}`))
      expect(expand(line)).toBe(line);
});

it('has only aliases that lead to a command or a topic, and hide none', () => {
  for (const [alias, name] of ALIASES) {
    expect(problemOf(name, 'mentioned')).toBeUndefined();
    expect(commands.filter(({ id }) => `${id}:`.startsWith(`${alias.replace(' ', ':')}:`))).toEqual([]);
  }
});

it.each([
  ['config:add', 'member add --json', 'member add'],
  ['config:get', 'members --json', 'members'],
  ['snapshot:restore', 'backup restore bk', 'backup restore'],
  ['kv:put', 'kv put a', 'kv put'],
])('names %s as it was typed in "%s"', (id, line, name) => {
  expect(getTypedCommandName(id, line.split(' '))).toBe(name);
});
