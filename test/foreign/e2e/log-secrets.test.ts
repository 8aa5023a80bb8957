import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parquetReadObjects } from 'hyparquet';
import { describe, expect, it } from 'vitest';
import { startNode } from '../../../src/index.ts';
import { raft } from '../../e2e/commands/runner.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath } from '../support/fixtures.ts';

const KUBERNETES = join(import.meta.dirname, '../../../examples/etcd/namespace-deleted.wal.gz');
const CONSUL = fixturePath('raft-boltdb/consul-kv.db');

/** Each log has `secret` in the value of `key`. `other` is a log to compare it with. */
const SYSTEMS = [
  {
    log: KUBERNETES,
    key: '/registry/secrets/shop/db',
    secret: 'DUMMY-applied-pw',
    other: fixturePath('etcd/member-1'),
  },
  {
    log: fixturePath('etcd/plain-secrets.db.gz'),
    key: '/app/db_password',
    secret: 'CANARY',
    other: fixturePath('etcd/backup.db'),
  },
  { log: CONSUL, key: 'app/db_password', secret: 'SECRETkvpass', other: fixturePath('raft-boltdb/consul.db') },
  {
    log: fixturePath('consul-secrets.snap'),
    key: 'app/dsn',
    secret: 'CANARY',
    other: fixturePath('raft-boltdb/consul.db'),
  },
  {
    log: fixturePath('raft-boltdb/nomad-jobs.db'),
    key: 'web',
    secret: 'SECRETenv',
    other: fixturePath('raft-boltdb/consul.db'),
  },
];

/** Also decodes whatever could be base64. */
function contains(output: string, secret: string): boolean {
  const decoded = [...output.matchAll(/[A-Za-z0-9+/]{8,}/g)].map(([text]) => Buffer.from(text, 'base64'));
  return output.includes(secret) || decoded.some((bytes) => bytes.includes(secret));
}

describe.each(SYSTEMS)('$secret in $key', ({ log, key, secret, other }) => {
  const textAndJson = [
    ['inspect', log],
    ['stats', log],
    ['verify', log],
    ['state', log],
    ['blame', key, log],
    ['bisect', log, '--when', `"${key}" in state`],
    ['diff', log, other, '--keys'],
    ['diff', log, other, '--entries'],
  ].flatMap((args) => [args, [...args, '--json']]);
  const commands = [
    ...textAndJson,
    ['dump', log],
    ['export', log],
    ['export', log, '--format', 'csv'],
    ['state', log, '--value', key],
    ['state', log, '--format', 'yaml'],
  ];

  it('is in the output of no command, unless it is asked for', async () => {
    for (const args of commands) {
      const { stdout, stderr } = await raft(['log', ...args]);
      expect.soft(contains(stdout + stderr, secret), args.join(' ')).toBe(false);
      expect.soft(stdout, args.join(' ')).not.toMatch(/"(value|before|after)":"[^"]*\(masked\)/);
      expect.soft(stderr, args.join(' ')).not.toMatch(/unexpected|--help/i);
    }
    const shown = [
      await raft(['log', 'dump', log, '--secrets']),
      await raft(['log', 'state', log, '--json', '--secrets']),
    ];
    expect(shown.some(({ stdout }) => contains(stdout, secret))).toBe(true);
  });
});

it('a masked row says so, has no value, and is not imported', async () => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  for (const args of [
    ['state', CONSUL, '--json'],
    ['export', CONSUL, '--kind', 'put'],
  ]) {
    const { stdout, stderr } = await raft(['log', ...args]);
    const rows = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    const masked = rows.filter((row) => row.masked === true);
    expect(stderr).toContain(`Masked ${masked.length} values. To show secrets, add --secrets.`);
    expect(masked.flatMap((row) => row.value ?? row.base64 ?? row.command ?? [])).toEqual([]);

    const imported = await raft(['kv', 'import', '-', '--server', node.url], { input: stdout });
    const reason = args[0] === 'state' ? 'its value is masked' : 'is a change';
    expect(imported).toMatchObject({ code: 2, stderr: expect.stringContaining(reason) });
  }
  expect(await node.client.list('', { timeoutMs: 60_000 })).toEqual(new Map());
  expect(await raft(['log', 'state', CONSUL, '--value', 'app/db_password'])).toMatchObject({ code: 2, stdout: '' });
});

it('a Parquet export marks its masked rows too', async () => {
  const file = join(temporaryDirectory(), 'log.parquet');
  await raft(['log', 'export', CONSUL, '--format', 'parquet', '--output', file]);

  const rows = await parquetReadObjects({ file: Uint8Array.from(readFileSync(file)).buffer });

  expect(JSON.stringify(rows.map(({ value, text, command }) => [value, text, command]))).not.toContain('SECRETkvpass');
  expect(rows.find(({ key }) => key === 'app/db_password')).toMatchObject({ masked: true, value: null, command: null });
});

it.for([
  ['app/db_password', true],
  ['app/config', undefined],
] as const)('blame and bisect mask %s only if it is a secret, and say so', async ([key, masked]) => {
  const blame = await raft(['log', 'blame', key, CONSUL, '--json']);
  const bisect = await raft(['log', 'bisect', CONSUL, '--when', `"${key}" in state`, '--json']);

  const changes = [JSON.parse(blame.stdout.split('\n')[0] ?? ''), JSON.parse(bisect.stdout).change];
  for (const change of changes) expect([change.masked, 'after' in change]).toEqual([masked, !masked]);
  if (masked) for (const { stderr } of [blame, bisect]) expect(stderr).toContain('Masked 1 value.');
});

it('blame masks only the secret fields of a Kubernetes object', async () => {
  const { stdout } = await raft(['log', 'blame', '/registry/configmaps/shop/settings', KUBERNETES]);

  expect(stdout).toContain('timeout=30');
});
