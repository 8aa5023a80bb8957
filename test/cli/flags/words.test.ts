// Runs command lines through the real parser, with the flags and arguments of real commands.

import { join } from 'node:path';
import { type Command, Config } from '@oclif/core';
import { afterEach, expect, it, vi } from 'vitest';
import { BaseCommand } from '../../../src/cli/base-command.ts';
import { parseClusterFlags } from '../../../src/cli/cluster/cluster-flags.ts';
import { readTokens } from '../../../src/cli/flags/words.ts';
import { ConfigSet } from '../../../src/commands/config/set.ts';
import { KvPut } from '../../../src/commands/kv/put.ts';
import { KvTxn } from '../../../src/commands/kv/txn.ts';
import { LogDiff } from '../../../src/commands/log/diff.ts';
import { LogUndelete } from '../../../src/commands/log/undelete.ts';
import { Dice } from '../../support/fuzz-dice.ts';
import { seeds } from '../../support/scale.ts';

const config = await Config.load({
  root: join(import.meta.dirname, '../../..'),
  userPlugins: false,
  devPlugins: false,
});

afterEach(() => vi.unstubAllEnvs());

async function parse({ args, flags, strict }: Pick<typeof Command, 'args' | 'flags' | 'strict'>, words: string[]) {
  class Probe extends BaseCommand {
    static override id = 'probe';
    static override args = args;
    static override flags = flags;
    static override strict = strict;

    async run(): Promise<void> {}

    async read() {
      return { ...(await this.parse(Probe)), isJson: this.jsonEnabled() };
    }
  }
  return await new Probe(words, config).read();
}

/** Few words, so that operands and values repeat each other. */
const WORDS = ['a', 'b', 'a@3', '-5'] as const;
const VALUES = [...WORDS, '--', '--cacert=a', '--json=true'] as const;
const AFTER_DASHES = [...VALUES, '--json', '--dir', '--tls'] as const;

/** In each flag, `?` stands for a random value. */
const COMMANDS = [
  { command: LogDiff, flags: ['--keys', '--dir ?', '--prefix ?', '--backup ?', '--backup=?'] },
  { command: LogUndelete, flags: ['-n ?', '--prefix=?', '-o ?', '--secrets=true'] },
  { command: ConfigSet, flags: ['--learner ?', '--learner ?', '--dry-run', '--dir=?'] },
  { command: KvPut, flags: ['--dir ?', '--keep-alive', '--ttl 5'] },
];

it.each(seeds(3, 100))('flags can be anywhere before --, and the operands keep their order: seed %i', async (seed) => {
  const dice = new Dice(String(seed));
  for (const { command, flags } of COMMANDS)
    for (let round = 0; round < 25; round++) {
      const count = command.strict ? Object.keys(command.args).length : dice.integer(1, 5);
      const dashesAt = dice.integer(0, count + 1);
      const operands = Array.from({ length: count }, (_, i) => dice.pick(i < dashesAt ? WORDS : AFTER_DASHES));
      const rest = dashesAt > count ? [] : ['--', ...operands.slice(dashesAt)];
      const isJson = dice.chance(0.5);
      const groups = operands.slice(0, dashesAt).map((word): string[] => [word]);
      for (const flag of isJson ? [...flags, '--json'] : flags)
        groups.splice(dice.integer(0, groups.length), 0, flag.replace('?', dice.pick(VALUES)).split(' '));
      const words = [...groups.flat(), ...rest];

      const parsed = await parse(command, words);
      const line = `${command.name} ${words.join(' ')}`;
      expect(parsed, line).toMatchObject({ operands, isJson, argv: undefined });
      expect(Object.values(parsed.args), line).toEqual(operands.slice(0, Object.keys(command.args).length));
      expect(
        readTokens(words, command.flags).flatMap(({ flag, words }) => (flag === undefined ? words : [])),
        line,
      ).toEqual(operands);
    }
});

it.each([
  ['--server h:1 --tls a.pem', 'https://h:1'],
  ['--put a=-- --delete -- --tls=a.pem --server h:1', 'https://h:1'],
  ['--server h:1 -- --cacert=a.pem', 'http://h:1'],
  ['--server h:1 --put --cacert=a.pem', 'http://h:1'],
  ['--delete --tls=a.pem --server h:1', 'http://h:1'],
])('kv txn %s connects to %s', async (line, url) => {
  vi.stubEnv('RAFT_TLS', '');
  expect((await parse(KvTxn, line.split(' '))).flags.server).toEqual([url]);
});

it.each([
  ['--dir d --tls=a.pem --unknown', { dir: 'd', tls: ['a.pem'] }],
  ['--put --dir=d -- --server h:1', {}],
  ['--tls --server h:1', { server: ['h:1'] }],
  ['--dir --help', {}],
])('kv txn %s selects the cluster by %j', (line, expected) => {
  expect(parseClusterFlags(readTokens(line.split(' '), KvTxn.flags))).toEqual(expected);
});
