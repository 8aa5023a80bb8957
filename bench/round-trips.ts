/**
 * Durable writes over HTTP when the nodes are apart, beside etcd if it is installed: 64 clients beside the leader, and a TCP
 * connection between any two nodes that delays what it carries. Prints the table of `docs/PERFORMANCE.md`, and asserts nothing.
 *
 *   npm run build && npx tsx bench/round-trips.ts [seconds]      DIR=where the data goes (a real disk)
 */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Target } from './cluster.ts';
import { Distance } from './distance.ts';
import { freeUrl, hasEtcd, withEtcd } from './etcd.ts';
import type { LoadResult } from './load.ts';
import { raftArguments } from './raft.ts';

const LOAD = join(import.meta.dirname, 'load.ts');
const ROUND_TRIPS_MS = [2, 10, 30, 100];
const NODES = 3;
const CONNECTIONS = 64;

const seconds = process.argv[2] ?? '5';

console.log('| round trip ms | | writes/s | p50 ms | p99 ms |');
console.log('|---:|---|---:|---:|---:|');
for (const roundTripMs of ROUND_TRIPS_MS)
  for (const system of hasEtcd() ? ['raft', 'etcd'] : ['raft']) {
    const distance = new Distance(roundTripMs);
    const measure = async ({ leaderUrl }: Pick<Target, 'leaderUrl'>): Promise<void> => {
      // The first seconds are those of a new node.
      await load(leaderUrl, system);
      const { writes, seconds: tookSeconds, p50Ms, p99Ms, errors } = await load(leaderUrl, system);
      if (errors > 0) throw new Error(`${system} refused ${errors} writes.`);
      const cells = [roundTripMs, system, Math.round(writes / tookSeconds), p50Ms.toFixed(1), p99Ms.toFixed(1)];
      console.log(`| ${cells.join(' | ')} |`);
    };
    try {
      await (system === 'etcd' ? withEtcd(NODES, measure, distance) : withDistantNodes(distance, measure));
    } finally {
      distance.end();
    }
  }

async function load(url: string, system: string): Promise<LoadResult> {
  const args = [LOAD, url, String(CONNECTIONS), seconds, '128', system];
  const { stdout } = await promisify(execFile)(process.execPath, [...process.execArgv, ...args]);
  return JSON.parse(stdout);
}

async function withDistantNodes(
  distance: Distance,
  use: (leader: { readonly leaderUrl: string }) => Promise<void>,
): Promise<void> {
  const dir = mkdtempSync(join(process.env.DIR ?? process.cwd(), '.bench-'));
  const near = await Promise.all(Array.from({ length: NODES }, freeUrl));
  const far = await Promise.all(near.map((url) => distance.to(url)));
  const peers = far.map((url, i) => `${i + 1}=${url}`).join(',');
  const running = near.map((url, i) =>
    spawn(process.execPath, [
      ...raftArguments('node', 'run', '--id', String(i + 1), '--data-dir', join(dir, String(i + 1))),
      ...['--peers', peers, '--listen', new URL(url).host, '--advertise', far[i] ?? ''],
    ]),
  );
  try {
    await use({ leaderUrl: await leaderOf(near) });
  } finally {
    for (const each of running) {
      const ended = once(each, 'exit');
      if (each.kill()) await ended;
    }
    rmSync(dir, { recursive: true, force: true });
  }
}

async function leaderOf(urls: readonly string[]): Promise<string> {
  for (;;) {
    for (const url of urls) {
      const status = await fetch(`${url}/raft/status`)
        .then((response) => response.json() as Promise<{ readonly role?: string }>)
        .catch(() => undefined);
      if (status?.role === 'leader') return url;
    }
    await sleep(100);
  }
}
