import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../e2e/commands/runner.ts';
import { startEtcd } from '../../interop/etcd.ts';
import { requireProgram } from '../../support/programs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { ConsulServer, reserveServerPorts } from './hashicorp-servers.ts';

async function startStore() {
  const node = await startNode(join(temporaryDirectory(), 'data'));
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  return (...args: readonly string[]) => node.run('kv', ...args);
}

it('imports what etcdctl prints, unless it is partial or binary', async (context) => {
  const etcd = await startEtcd(context);
  await etcd.runClient(String.raw`etcdctl put café thé
    etcdctl put empty ''
    etcdctl put leased x --lease "$(etcdctl lease grant 600 | cut -d ' ' -f 2)"
    etcdctl get --prefix '' -w json > all
    etcdctl get --prefix '' -w json --limit 1 > limit
    etcdctl get --prefix '' -w json --keys-only > keys-only
    printf '\377' | etcdctl put binary
    etcdctl get --prefix '' -w json > binary`);
  const kv = await startStore();

  for (const name of ['limit', 'keys-only', 'binary'])
    expect(await kv('import', join(etcd.cwd, name))).toMatchObject({ code: 2, stderr: expect.stringContaining(name) });
  expect((await kv('import', join(etcd.cwd, 'keys-only'), '--force')).code).toBe(0);
  expect((await kv('import', join(etcd.cwd, 'all'))).stdout).toBe(
    'Skipped 1 key with a lease: "leased".\nImported 2 keys.\n',
  );
  expect((await kv('list')).stdout).toBe('café\tthé\nempty\t\n');
});

it('imports what Consul exports', async (context) => {
  requireProgram('consul', context);
  const consul = new ConsulServer(await reserveServerPorts());
  await consul.start(1);
  await consul.put('tea', 'waits for a leader');
  await consul.runShell('consul kv put -flags 7 tea thé; consul kv put café/; consul kv export > all');
  const kv = await startStore();

  expect((await kv('import', join(consul.directory, 'all'))).stderr).toContain('flags of 1 key');
  expect((await kv('list')).stdout).toBe('café/\t\ntea\tthé\n');
});
