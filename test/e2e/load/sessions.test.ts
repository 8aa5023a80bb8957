import { expect, it } from 'vitest';
import { type DumpRow, dumpLog } from '../../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../../src/inspect/log/locate.ts';
import { Counters } from '../../support/counters.ts';
import { lossyProxy } from '../../support/lossy-proxy.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { scaled } from '../../support/scale.ts';
import { raft } from '../commands/runner.ts';

const CLIENTS = 8;

/** How often all nodes are killed. */
const ROUNDS = scaled(2, 12);

type DumpEntry = Extract<DumpRow, { readonly kind: string }>;

it('commands are applied once while every fifth answer is lost and all nodes are killed', async () => {
  const cluster = await RealCluster.start(3);
  const servers = await Promise.all(cluster.nodes.map((node) => lossyProxy(node.url, 5)));
  const counters = Counters.start(cluster, CLIENTS, servers);
  for (let round = 0; round < ROUNDS; round++) {
    await counters.more(100);
    await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
    for (const node of cluster.nodes) cluster.restart(node);
  }
  await counters.more(100);
  await counters.stop();
  await cluster.settle();

  expect(await counters.total()).toBe(counters.acknowledged);
  const { commands, repeated } = await counters.copies();
  expect(commands).toBe(counters.acknowledged);
  // A fifth of the answers is lost, but some of those are not answers to a command.
  expect(repeated).toBeGreaterThanOrEqual(20);
});

it('the command line puts all lines of its input into one session, and sends a command again only if it may', async () => {
  const cluster = await RealCluster.start(1);
  const direct = cluster.nodes[0]?.url ?? '';
  // Of each two answers the first is the status, and the second is lost.
  const lossy = await lossyProxy(direct, 2);

  const input = 'put a 1\nput b 2\nget a\n';
  const lines = await raft(['command', '-', '--server', direct], { input });
  expect(lines.code).toBe(0);
  expect(JSON.parse(lines.stdout.split('\n')[2] ?? '')).toMatchObject({ ok: true, found: true, value: '1' });
  const ofLines = await sessionRows(cluster);
  expect(ofLines.map((row) => row.sequence)).toEqual(['1', '2', '3']);
  expect(new Set(ofLines.map((row) => row.session)).size).toBe(1);

  const again = await raft(['kv', 'put', 'c', '3', '--timeout', '3', '--server', lossy]);
  expect(again.code).toBe(75);
  const copies = (await sessionRows(cluster)).slice(ofLines.length);
  expect(copies.length).toBeGreaterThan(1);
  expect(new Set(copies.map((row) => `${row.session} ${row.sequence}`)).size).toBe(1);
  // The value has the index of the first copy, which is the one that was applied.
  const read = await raft(['kv', 'get', 'c', '--json', '--server', direct]);
  expect(JSON.parse(read.stdout)).toEqual({ key: 'c', value: '3', index: Number(copies[0]?.index) });
});

/** The commands in sessions of the first node's log. */
async function sessionRows(cluster: RealCluster): Promise<readonly DumpEntry[]> {
  const rows: DumpEntry[] = [];
  for await (const row of dumpLog(await locateLog(cluster.nodes[0]?.dataDir ?? ''))) {
    if ('kind' in row && row.kind === 'session') rows.push(row);
  }
  return rows;
}
