/**
 * Measures the usage query on three nodes with a million keys, under 50 prefixes and under one. It reads from the leader,
 * where a step delays writes most.
 *
 *   node bench/usage.ts [PREFIXES[:NODES]…] [--rounds N] [--seconds S]
 */
import { loadavg } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { readUsage } from '../src/client/kv-usage.ts';
import type { RaftClient } from '../src/index.ts';
import { Cluster } from './support/compared-cluster.ts';
import { readCpuMs } from './support/cpu-time.ts';
import { importRaft } from './support/raft.ts';
import { computeMedian, parseSettings, printHeader, printRow } from './support/rounds.ts';
import { PROBE_PREFIX, takeLongestPauseMs } from './support/size-probe.ts';

const KEYS = 1_000_000;
const TRANSACTION_KEYS = 2_000;
const WRITE_PAUSE_MS = 2;

const { settings, positionals } = parseSettings();
for (const row of positionals.length > 0 ? positionals : ['50', '1']) {
  const [prefixCount = 1, size = 3] = row.split(':').map(Number);
  const [first = {}, ...others] = await measure(prefixCount, size);
  printHeader([`prefixes: ${prefixCount}, nodes: ${size}`, 'first round', 'median of the others']);
  for (const [title, figure] of Object.entries(first))
    printRow([title, figure.toFixed(1), computeMedian(others.map((round) => round[title] ?? 0)).toFixed(1)]);
}

/** The first round also sorts the keys, which the store does only when they are read. */
async function measure(prefixCount: number, size: number): Promise<Record<string, number>[]> {
  await using cluster = await Cluster.create('raft', { size, prefix: PROBE_PREFIX });
  await cluster.start();
  const leader = await cluster.waitForLeader();
  const { createClient } = await importRaft();
  using reader = createClient({ servers: leader.url, timeoutMs: 60_000 });
  using writer = createClient({ servers: leader.url, timeoutMs: 60_000 });
  await fill(writer, prefixCount);
  // A snapshot of the new keys must not count as the usual.
  await timeWrites(writer, sleep(10_000));
  const rounds = [];
  for (let round = 0; round <= settings.rounds; round++) {
    await takeLongestPauseMs(leader);
    const usualP99Ms = await timeWrites(writer, sleep(1_000 * settings.seconds));
    const usualTurnMs = await takeLongestPauseMs(leader);
    const cpuMs = readCpuMs(cluster);
    const reading = timeUsage(reader, prefixCount === 1 ? 'p0/' : '');
    const p99Ms = await timeWrites(writer, reading);
    rounds.push({
      ...(await reading),
      'CPU time of the nodes, with the writes, ms': readCpuMs(cluster) - cpuMs,
      'longest turn, ms': await takeLongestPauseMs(leader),
      'usual longest turn, ms': usualTurnMs,
      'p99 of a write, ms': p99Ms,
      'usual p99 of a write, ms': usualP99Ms,
      'load average': loadavg()[0] ?? 0,
    });
  }
  return rounds;
}

/** The multiplication scatters the keys, as random IDs would be. */
async function fill(client: RaftClient, prefixCount: number): Promise<void> {
  for (let first = 0; first < KEYS; first += TRANSACTION_KEYS) {
    const changes = Array.from({ length: TRANSACTION_KEYS }, (_, i) => ({
      op: 'put' as const,
      key: `p${i % prefixCount}/${Math.imul(first + i, 0x9e3779b1) >>> 0}`,
      value: 'x'.repeat(i % 40),
    }));
    await client.transaction({ changes });
  }
}

async function timeUsage(client: RaftClient, prefix: string): Promise<Record<string, number>> {
  const startMs = performance.now();
  let firstMs = 0;
  for await (const { total, isComplete } of readUsage(client, prefix)) {
    firstMs ||= performance.now() - startMs;
    if (isComplete && total.keys < KEYS) throw new Error(`Only ${total.keys} keys were counted.`);
  }
  return { 'first rows, ms': firstMs, 'totals, ms': performance.now() - startMs };
}

/** Writes until `work` has settled, and returns the 99th percentile of the latency. */
async function timeWrites(client: RaftClient, work: Promise<unknown>): Promise<number> {
  let isDone = false;
  void Promise.allSettled([work]).then(() => (isDone = true));
  const latenciesMs = [];
  while (!isDone) {
    const startMs = performance.now();
    await client.put('other', '');
    latenciesMs.push(performance.now() - startMs);
    await sleep(WRITE_PAUSE_MS);
  }
  return latenciesMs.sort((a, b) => a - b)[Math.floor(0.99 * latenciesMs.length)] ?? 0;
}
