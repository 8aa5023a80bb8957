import { expect, it } from 'vitest';
import { ALIASES } from '../../src/cli/aliases.ts';
import { rejectGuessedName } from '../../src/cli/guessed-name.ts';
import { commands } from '../support/calls.ts';

it.each([
  ['backup', 'verfy', 'backup verify BACKUP', 'backup ./verfy'],
  ['backup', 'lsit bk', 'backup list bk', 'backup ./lsit'],
  ['backup', 'restore', 'snapshot restore --help', 'backup ./restore'],
  ['backup', 'stop', 'backup --help', 'backup ./stop'],
  ['tls:init', 'help', 'tls init --help', 'tls init ./help'],
  ['snapshot:save', 'hlep', 'snapshot save --help', 'snapshot save ./hlep'],
  ['cluster:add', 'help', 'cluster add --help', 'cluster add help --dir raft-data'],
])('refuses %s %s', (id, line, meant, literal) => {
  const suggestions = [`Did you mean: raft ${meant}`, `To use it as the name: raft ${literal}`];
  expect(() => rejectGuessedName(id, line.split(' '))).toThrow(expect.objectContaining({ code: 'usage', suggestions }));
});

it('knows every subcommand and alias of backup', () => {
  const names = [...commands.map(({ id }) => id), ...ALIASES.keys()];
  for (const word of names.flatMap((name) => /^backup[: ](.*)/.exec(name)?.[1] ?? []))
    expect(() => rejectGuessedName('backup', [word]), word).toThrow('Nothing was created');
});

it('accepts other names, paths, keys, and any name with a flag', () => {
  for (const line of ['backup', 'last', 'shop', 'store', 'restore2', './restore', 'restore --once'])
    expect(() => rejectGuessedName('backup', line.split(' ')), line).not.toThrow();
  expect(() => rejectGuessedName('kv:get', ['help'])).not.toThrow();
});
