import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Target } from './cluster.ts';
import type { Distance } from './distance.ts';

const START_MS_MAX = 20_000;

interface Status {
  readonly leader?: string;
  readonly header: { readonly member_id: string };
}

/** Whether etcd is installed (Debian: etcd-server). */
export function hasEtcd(): boolean {
  try {
    execFileSync('etcd', ['--version'], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

/** Like `withCluster`, for etcd with its usual settings and JSON over HTTP. The members may be apart. */
export async function withEtcd(
  size: number,
  use: (target: Target) => Promise<void>,
  distance?: Distance,
): Promise<void> {
  const dir = mkdtempSync(join(process.env.DIR ?? process.cwd(), '.bench-'));
  const urls = await Promise.all(Array.from({ length: 2 * size }, freeUrl));
  const members = await Promise.all(
    Array.from({ length: size }, async (_, i) => {
      const [client = '', peer = ''] = urls.slice(2 * i);
      return { name: `n${i}`, client, peer, advertised: (await distance?.to(peer)) ?? peer };
    }),
  );
  const cluster = members.map(({ name, advertised }) => `${name}=${advertised}`).join(',');
  const running = members.map(({ name, client, peer, advertised }) => ({
    client,
    process: spawn('etcd', [
      `--name=${name}`,
      `--data-dir=${join(dir, name)}`,
      '--log-level=error',
      '--logger=zap',
      `--listen-client-urls=${client}`,
      `--advertise-client-urls=${client}`,
      `--listen-peer-urls=${peer}`,
      `--initial-advertise-peer-urls=${advertised}`,
      `--initial-cluster=${cluster}`,
      `--quota-backend-bytes=${8 * 2 ** 30}`,
    ]),
  }));
  try {
    const leaderUrl = await leaderOf(running.map(({ client }) => client));
    const pidOf = (isLeader: boolean): number[] =>
      running.filter(({ client }) => (client === leaderUrl) === isLeader).map(({ process: { pid = 0 } }) => pid);
    await use({ leaderUrl, leaderPid: pidOf(true)[0] ?? 0, followerPids: pidOf(false) });
  } finally {
    for (const { process: each } of running) {
      const ended = once(each, 'exit');
      if (each.kill()) await ended;
    }
    rmSync(dir, { recursive: true, force: true });
  }
}

async function leaderOf(urls: readonly string[]): Promise<string> {
  const endMs = performance.now() + START_MS_MAX;
  while (performance.now() < endMs) {
    for (const url of urls) {
      const status = await fetch(`${url}/v3/maintenance/status`, { method: 'POST', body: '{}' })
        .then((response) => response.json() as Promise<Status>)
        .catch(() => undefined);
      if (status?.leader !== undefined && status.leader === status.header.member_id) return url;
    }
    await sleep(100);
  }
  throw new Error('etcd has no leader.');
}

export async function freeUrl(): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  await new Promise((resolve) => server.close(resolve));
  return `http://127.0.0.1:${typeof address === 'object' ? address?.port : 0}`;
}
