/** The steps that `performance.ts` and `round-trips.ts` share. */
import { execFileSync } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { Cluster, type ClusterOptions } from './compared-cluster.ts';
import { raft } from './raft.ts';
import { alternate, formatMedians, type Pair, printHeader, printRow, type Settings, type System } from './rounds.ts';
import { KIND_TITLES, KINDS, type Load, type Throughput, VALUE } from './workload.ts';

export type RunLoad = (system: System, load: Load) => Promise<Throughput>;

export function printSetup({ rounds, seconds, warmUpSeconds }: Settings): void {
  const etcdVersion = /Version: (\S+)/.exec(execFileSync('etcd', ['--version'], { encoding: 'utf8' }))?.[1];
  const raftVersion = /\d+\.\d+\.\S+/.exec(raft('--version'))?.[0];
  console.log(
    `raft ${raftVersion} on Node ${process.versions.node}, and etcd ${etcdVersion} over gRPC. ` +
      `Three nodes and the load share ${availableParallelism()} cores. Values have ${VALUE.length} bytes. ` +
      `Figures are medians over rounds that alternate between the systems (rounds: ${rounds}, load: ${seconds} s, ` +
      `warm-up: ${warmUpSeconds} s). A ratio is the median of the ratios of the rounds.`,
  );
}

export async function withClusters(
  options: ClusterOptions,
  use: (clusters: Pair<Cluster>) => Promise<void>,
): Promise<void> {
  await using raft = await Cluster.create('raft', options);
  await raft.start();
  await using etcd = await Cluster.create('etcd', options);
  await etcd.start();
  await use({ raft, etcd });
}

export async function warmUp(run: RunLoad, settings: Settings): Promise<void> {
  await alternate(1, (system) => warmUpCluster((load) => run(system, load), settings));
}

/** Most of the time goes to writes, because Node has more code to compile for them. A lone write runs other code. */
export async function warmUpCluster(
  run: (load: Load) => Promise<Throughput>,
  { warmUpSeconds }: Settings,
): Promise<void> {
  const readSeconds = Math.floor(warmUpSeconds / 4);
  await run({ kind: 'write', inFlight: 64, seconds: warmUpSeconds - readSeconds });
  await run({ kind: 'write', inFlight: 1, seconds: warmUpSeconds - readSeconds });
  if (readSeconds > 0) await run({ kind: 'read', inFlight: 64, seconds: readSeconds });
}

/** Warms both systems up, and prints a table of writes and reads. */
export async function compareThroughput(run: RunLoad, levels: readonly number[], settings: Settings): Promise<void> {
  await warmUp(run, settings);
  printHeader(['', 'in flight', 'raft/s', 'etcd/s', 'raft ÷ etcd', 'raft p99 ms', 'etcd p99 ms']);
  for (const kind of KINDS)
    for (const inFlight of levels) {
      const load = { kind, inFlight, seconds: settings.seconds };
      const rounds = await alternate(settings.rounds, (system) => run(system, load));
      const latencies = formatMedians(rounds, ({ p99Ms }) => p99Ms, 1).slice(0, 2);
      printRow([KIND_TITLES[kind], inFlight, ...formatMedians(rounds, ({ perSecond }) => perSecond), ...latencies]);
    }
}
