import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { COMMAND_BYTES_MAX } from '../../../src/lib/limits.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { unpackSavedFiles } from '../releases/saved-files.ts';
import { TestCluster } from './cluster-runner.ts';
import { patient, raft, startNode } from './runner.ts';

const toLines = (items: readonly object[]) => items.map((item) => JSON.stringify(item)).join('\n');

it('counts, and brings deleted keys back with their deadlines', async () => {
  const directory = temporaryDirectory();
  const node = await startNode(join(directory, 'data'));
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  const importKeys = (input: string) => raft(patient(['kv', 'import', '-', '--server', node.url]), { input });
  const list = async () => (await node.run('kv', 'list', 's/', '--expiry')).stdout;

  expect((await node.run('kv', 'increment', 's/n', '-2', '--ttl', '1h')).stdout).toBe('-2\n');
  expect(await node.run('kv', 'increment', 's/n', '3', '--max', '0')).toMatchObject({ code: 3 });
  const { stdout } = await node.run('kv', 'txn', '--increment', 's/n=5', '--delete-prefix', 'x/', '--put', 's/plain=1');
  expect(stdout).toMatch(/^s\/n is 3\nDeleted 0 keys under x\/\nThe transaction was applied/);
  await node.run('kv', 'put', 's/n', '7', '--keep-ttl');
  const before = await list();
  expect(before).toMatch(/^s\/n\t20\S+Z\t7\ns\/plain\tnever\t1\n$/);
  const exported = (await node.run('kv', 'list', '--json')).stdout;
  const backup = join(directory, 'backup.snap');
  await node.run('snapshot', 'save', backup);

  expect(JSON.parse((await node.run('kv', 'delete', '--prefix', 's/', '--json')).stdout)).toMatchObject({ keys: 2 });
  const dead = toLines([
    { key: 's/old', value: '1', expiresAtMs: Date.now() - 1 },
    { key: 's/host', value: '1', lease: 4 },
  ]);
  expect((await importKeys(exported + dead)).stdout).toBe(
    'Skipped 1 key with a lease: "s/host".\nSkipped 1 expired key: "s/old".\nImported 2 keys.\n',
  );
  expect(await list()).toBe(before);

  await node.run('kv', 'put', 's/n', '7');
  expect((await raft(['snapshot', 'restore', backup, '--prefix', 's/', '--to', node.url])).stdout).toMatch(
    /^~ s\/n: .* until /,
  );
  expect(await list()).toBe(before);

  const dump = await raft(['log', 'dump', '--server', node.url, '--kind', 'delete', '--where', 'key == "s/plain"']);
  expect(dump.stdout).toContain('deletePrefix');
  expect(await importKeys(toLines([{ key: 'a', value: '1', ttl: 60 }]))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('its field "ttl"'),
  });
});

it('touches a key, and keeps its deadline through cas and txn', async () => {
  const node = await startNode(join(temporaryDirectory(), 'data'));
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  using client = createClient({ servers: node.url });
  const kv = (command: string) => node.run('kv', ...command.split(' '));
  const { index } = await client.put('code', 'sent', { ttlMs: 60_000 });

  const { expiresAtMs } = JSON.parse((await kv('touch code --ttl 1h --json')).stdout);
  expect(expiresAtMs).toBeGreaterThan(Date.now() + 60_000);
  expect(await client.getItem('code')).toEqual({ value: 'sent', index, expiresAtMs });
  expect(await kv('touch gone --ttl 1h')).toMatchObject({ code: 3 });

  await kv('cas code sent checked');
  expect(await kv('cas code sent again')).toMatchObject({ code: 3 });
  const { stdout } = await kv('txn --if code=checked --put code=used --keep-ttl --touch gone --ttl 2h');
  expect(stdout).toMatch(/^gone does not exist\nThe transaction was applied/);
  expect(await client.getItem('code')).toMatchObject({ value: 'used', expiresAtMs });
  await kv('cas code used kept --ttl 2h');
  expect((await client.getItem('code'))?.expiresAtMs).toBeGreaterThan(expiresAtMs);

  await using lease = await client.lease({ ttlMs: 600_000 });
  await client.put('host', 'up', { lease: lease.id });
  expect((await kv('touch host --ttl 1ms')).stdout).toBe('host keeps its lease\n');
  await kv('cas host up mine');
  expect(await client.getItem('host')).toEqual({ value: 'mine', index: expect.any(Number) });

  await client.put('large', 'a');
  const input = 'x'.repeat(COMMAND_BYTES_MAX - 60);
  expect(await raft(patient(['kv', 'cas', 'large', 'a', '-', '--server', node.url]), { input })).toMatchObject({
    code: 0,
  });

  expect(await kv('increment stock -1 --min 0')).toMatchObject({ code: 3, stderr: expect.stringContaining('below 0') });
});

it('keeps TTLs as leases until the upgrade is finished, and then dates a change of members', async () => {
  const { snapshot } = unpackSavedFiles('0.6.0');
  await using cluster = await TestCluster.create();
  await cluster.do(`cluster up -n 1 --tls --detach --base-port ${cluster.basePort} --restore ${snapshot}`);
  using client = await cluster.connect();
  const read = async (command: string) => (await cluster.run(...command.split(' '))).stdout;
  const file = join(temporaryDirectory(), 'keys.json');
  writeFileSync(
    file,
    toLines([
      { key: 'u/a', value: '1', lease: 9, ttlMs: 600_000 },
      { key: 'u/b', value: '1' },
    ]),
  );

  for (const call of [() => client.increment('u/n'), () => client.touch('u/n', { ttlMs: 5_000 })])
    await expect(call()).rejects.toMatchObject({
      code: 'unsupported',
      suggestions: [expect.stringContaining('upgrade finish')],
    });
  const shortFile = join(temporaryDirectory(), 'short.json');
  writeFileSync(shortFile, toLines([{ key: 'short', value: '1', ttlMs: 500 }]));
  expect(await read(`kv import ${shortFile}`)).toContain('Imported 1 key.');
  await client.put('code', 'sent', { ttlMs: 600_000.5 });
  await cluster.do('kv cas code sent checked');
  expect(await client.getItem('code')).toEqual({ value: 'checked', index: expect.any(Number) });
  await cluster.do(`kv import ${file}`);
  expect(await read('kv list u/ --expiry --keys')).toBe('u/a\tlease\nu/b\tnever\n');
  expect(await read('kv get u/a --json')).toContain('"ttlMs":600000');
  expect(await read('kv delete --prefix u/')).toBe('Deleted 2 keys.\n');
  await client.put('u/c', '1');
  expect(await client.deletePrefix('u/', { atomic: false })).toBe(1);

  await client.finishUpgrade();
  await cluster.do(`kv import ${file}`);
  expect((await client.getItem('u/a'))?.expiresAtMs).toBeGreaterThan(Date.now());
  await cluster.do('cluster add');
  expect(JSON.parse(await read('log dump node1 --kind configuration --tail 1 --json'))).toMatchObject({
    time: expect.any(String),
    caller: expect.any(String),
  });
});
