import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { chooseInstalledLog, chooseLog, listLogs } from '../../../src/cli/log/choose-log.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';

async function createClusterDirectory(): Promise<{ parent: string; dir: string }> {
  const parent = await mkdtemp(join(tmpdir(), 'raft-choose-log-'));
  onTestFinished(() => rm(parent, { recursive: true, force: true }));
  const dir = join(parent, 'cluster');
  await createCluster(dir, { machine: 'kv', ports: [7600, 7601] });
  return { parent, dir };
}

it('chooses a node for a missing argument or a cluster directory, and says which', async () => {
  const { dir } = await createClusterDirectory();
  const notes: string[] = [];
  const request = { command: 'log dump' as const, note: (text: string) => notes.push(text) };

  expect(await chooseLog(undefined, { ...request, flags: { dir } })).toBe(join(dir, 'node1'));
  expect(await chooseLog(dir, { ...request, flags: {} })).toBe(join(dir, 'node1'));
  expect(await chooseLog('node2', { ...request, flags: { dir } })).toBe('node2');
  expect(notes).toEqual(Array(2).fill('Reading the log of node1, which has the most committed entries.'));
});

it('expands a missing argument or a cluster directory to all nodes', async () => {
  const { dir } = await createClusterDirectory();
  const all = [join(dir, 'node1'), join(dir, 'node2')];

  expect(await listLogs(undefined, dir)).toEqual(all);
  expect(await listLogs(dir, undefined)).toEqual(all);
  expect(await listLogs('node2', dir)).toEqual(['node2']);
});

it('looks nowhere else if --dir has no cluster', async () => {
  const { parent } = await createClusterDirectory();

  await expect(
    chooseLog(undefined, { command: 'log dump' as const, flags: { dir: parent }, note: () => {} }),
  ).rejects.toMatchObject({
    code: 'usage',
    message: `There is no cluster in ${parent}.`,
  });
});

it("chooses etcd's log for a command that reads no other, on a host that also runs Vault", async () => {
  const { parent: root } = await createClusterDirectory();
  for (const path of ['var/lib/etcd/default/member', 'opt/vault/data/raft'])
    await mkdir(join(root, path), { recursive: true });
  const wasTTY = process.stdout.isTTY;
  process.stdout.isTTY = true;
  onTestFinished(() => {
    process.stdout.isTTY = wasTTY;
  });
  const request = { command: 'log undelete' as const, flags: {}, note: () => {} };

  expect(await chooseInstalledLog({ ...request, program: 'etcd' }, root)).toBe(join(root, 'var/lib/etcd/default'));
  await expect(chooseInstalledLog({ ...request, program: 'raft' }, root)).rejects.toMatchObject({
    code: 'usage',
    suggestions: [/^raft log verify .*etcd/, /^raft log verify .*vault/, /^Name a log/].map((each) =>
      expect.stringMatching(each),
    ),
  });
  await expect(chooseInstalledLog(request, root)).rejects.toThrow('several logs');
});
