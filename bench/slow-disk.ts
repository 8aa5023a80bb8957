/** Starts raft and etcd on slow disks, and kills their leaders: `npx tsx bench/slow-disk.ts [--rounds N] [ms…]`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from './compared-cluster.ts';
import { alternate, computeMedian, parseCount, parseSettings, type System } from './rounds.ts';

const { settings, positionals } = parseSettings();
const delaysMs = positionals.length === 0 ? [50, 150, 300, 600] : positionals.map((text) => parseCount('ms', text));

console.log(
  '| sync (ms) | nodes | first write, raft (s) | etcd | failover, raft (s) | etcd |\n|--:|--:|--:|--:|--:|--:|',
);
for (const syncMs of delaysMs) {
  for (const size of [1, 3, 5]) {
    const rounds = await alternate(settings.rounds, (system) => measure(system, size, syncMs));
    const cells = (['start', 'failover'] as const).flatMap((figure) =>
      (['raft', 'etcd'] as const).map((system) => formatSeconds(rounds.flatMap((each) => each[system][figure] ?? []))),
    );
    console.log(`| ${[syncMs, size, ...cells].join(' | ')} |`);
  }
}

async function measure(system: System, size: number, syncMs: number): Promise<{ start: number; failover?: number }> {
  await using cluster = await Cluster.create(system, { size, syncMs });
  const start = await timeSeconds(cluster.start());
  if (size === 1 || start === Infinity) return { start };
  // The overlapping attempts at the first write are still being committed.
  await sleep(1_000 + 4 * syncMs);
  const leader = await cluster.waitForLeader();
  await leader.kill();
  return { start, failover: await timeSeconds(cluster.waitForWrite(cluster.nodes.filter((node) => node !== leader))) };
}

/** Infinite if the cluster accepts no write. */
function timeSeconds(write: Promise<void>): Promise<number> {
  const startMs = performance.now();
  return write.then(
    () => (performance.now() - startMs) / 1_000,
    () => Infinity,
  );
}

/** Formats the median and, in parentheses, the worst round. */
function formatSeconds(values: readonly number[]): string {
  return values.length === 0 ? '' : `${computeMedian(values).toFixed(1)} (${Math.max(...values).toFixed(1)})`;
}
