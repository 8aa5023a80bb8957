/**
 * How long a local cluster of three accepts no writes after its leader was killed: from `kill -9` to the next response of
 * one of the other nodes. Prints the median and the slowest.
 *
 *   npm run build && npx tsx bench/failover.ts [kills]      DIR=where the data goes (a real disk)
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeStatus } from '../src/client/protocol/schema.ts';
import type { ClusterOverview } from '../src/operate/health/overview.ts';
import { withCluster } from './cluster.ts';
import { raft } from './raft.ts';

const PAUSE_MS = 5;

const kills = Number(process.argv[2] ?? 50);
const gapsMs: number[] = [];

await withCluster(3, async ({ dir }) => {
  for (let kill = 0; kill < kills; kill++) {
    const { nodes, leader } = await healthy(dir);
    const dying = nodes.find(({ id }) => id === leader);
    if (dying === undefined) throw new Error('There is no leader.');
    const response = await fetch(`${dying.url}/raft/status`);
    const { pid } = (await response.json()) as NodeStatus;
    const others = nodes.filter((node) => node !== dying).map(({ url }) => url);
    const startMs = performance.now();
    process.kill(pid, 'SIGKILL');
    await Promise.any(others.map((url) => firstWrite(url, kill)));
    gapsMs.push(performance.now() - startMs);
    raft('cluster', 'start', dying.name ?? '', '--dir', dir);
  }
});

gapsMs.sort((a, b) => a - b);
const at = (share: number): string => (gapsMs[Math.floor(gapsMs.length * share)] ?? Number.NaN).toFixed(0);
console.log(`${gapsMs.length} leaders killed: median ${at(0.5)} ms, p90 ${at(0.9)} ms, slowest ${at(0.999)} ms`);

/** All nodes run and follow one leader. */
async function healthy(dir: string): Promise<ClusterOverview> {
  for (;;) {
    const overview: ClusterOverview = JSON.parse(raft('status', '--dir', dir, '--json'));
    if (overview.leader !== null && overview.toleratedFailures === 1) return overview;
    await sleep(10 * PAUSE_MS);
  }
}

/** Resolves when the node has answered a write. */
async function firstWrite(url: string, value: number): Promise<void> {
  for (;;) {
    const response = await fetch(`${url}/raft/command`, { method: 'POST', body: `put last-kill ${value}` });
    await response.text();
    if (response.ok) return;
    await sleep(PAUSE_MS);
  }
}
