import { renameSync, type StatsFs, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, it, onTestFinished, vi } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

async function startOnDisk(initialStats: Partial<StatsFs>) {
  const file = join(temporaryDirectory(), 'statfs.json');
  const setStats = (stats: Partial<StatsFs>) => {
    writeFileSync(`${file}.new`, JSON.stringify(stats));
    renameSync(`${file}.new`, file);
  };
  setStats(initialStats);
  vi.stubEnv('FAKE_STATFS', file);
  vi.stubEnv('NODE_OPTIONS', `--import=${new URL('../../support/fake-statfs.mjs', import.meta.url)}`);
  onTestFinished(() => void vi.unstubAllEnvs());
  const cluster = await RealCluster.start(1);
  const { url } = await cluster.leader();
  const waitForMetric = (sample: string) =>
    eventually(sample, async () => {
      const metrics = await (await fetch(`${url}/metrics`)).text();
      return metrics.includes(`\n${sample}`) ? metrics : undefined;
    });
  return { client: cluster.client, url, setStats, waitForMetric };
}

it('refuses writes while inodes are low, and accepts deletes until they run out', async () => {
  const { client, url, setStats, waitForMetric } = await startOnDisk({ files: 1000, ffree: 10 });
  await waitForMetric('raft_disk_free_inodes 10\n');
  await expect(client.put('key', 'value')).rejects.toMatchObject({ code: 'disk-full' });
  await client.delete('key');
  const run = (...args: string[]) =>
    execa(process.execPath, [THIS_PROGRAM, ...args, '--server', url], { reject: false });
  const [status, top] = await Promise.all([run('status'), run('top', '--once', '--json')]);
  expect(status.stdout).toMatch(/low on inodes.*df -i/s);
  expect([status.exitCode, top.exitCode]).toEqual([1, 1]);

  setStats({ files: 1000, ffree: 0 });
  await waitForMetric('raft_disk_free_inodes 0\n');
  await expect(client.delete('key')).rejects.toMatchObject({ code: 'disk-full' });

  setStats({ files: 1000, ffree: 500 });
  await waitForMetric('raft_disk_free_inodes 500\n');
  await client.put('key', 'value');
});

it.each([
  { files: 0, ffree: 0 },
  { files: 1000, ffree: 0 },
  { files: 1000, ffree: 2 ** 64 },
])('accepts writes on a file system that always reports %o', async (stats) => {
  const { client, waitForMetric } = await startOnDisk(stats);
  expect(await waitForMetric('raft_disk_free_bytes')).not.toContain('raft_disk_free_inodes');
  await client.put('key', 'value');
});

it('accepts writes on a file system that reports no size', async () => {
  const { client, waitForMetric } = await startOnDisk({ blocks: 0, bavail: 0, files: 1000, ffree: 500 });
  expect(await waitForMetric('raft_disk_free_inodes')).not.toContain('raft_disk_free_bytes');
  await client.put('key', 'value');
});
