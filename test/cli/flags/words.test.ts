// Runs command lines through the real parser, with the flags and arguments of real commands.

import { afterEach, expect, it, vi } from 'vitest';
import { parseClusterFlags } from '../../../src/cli/cluster/cluster-flags.ts';
import { readTokens } from '../../../src/cli/flags/words.ts';
import { ConfigSet } from '../../../src/commands/config/set.ts';
import { KvPut } from '../../../src/commands/kv/put.ts';
import { KvTxn } from '../../../src/commands/kv/txn.ts';
import { LogDiff } from '../../../src/commands/log/diff.ts';
import { seeds } from '../../support/scale.ts';
import { expectFlagsAnywhere, parse } from './parse-words.ts';

afterEach(() => vi.unstubAllEnvs());

const COMMANDS = [
  { command: LogDiff, flags: ['--keys', '--dir ?', '--prefix ?', '--backup ?', '--backup=?'] },
  { command: ConfigSet, flags: ['--learner ?', '--learner ?', '--dry-run', '--dir=?'] },
  { command: KvPut, flags: ['--dir ?', '--keep-alive', '--ttl 5'] },
];

it.each(seeds(3, 100))('flags can be anywhere before --, and the operands keep their order: seed %i', async (seed) => {
  await expectFlagsAnywhere(seed, COMMANDS);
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
