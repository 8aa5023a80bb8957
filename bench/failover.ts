/**
 * Measures how long writes stop after the leader is killed or paused, with equal election timeouts.
 *
 *   node bench/failover.ts [SIGNAL:NODES[:tls]…] [--systems raft,etcd] [--rounds N]
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Cluster } from './support/compared-cluster.ts';
import { formatSpread, parseCount, parseSubject, printHeader, printRow } from './support/rounds.ts';

/** The timeout of `deploy/`, and etcd's default. */
const ELECTION_TIMEOUT_MS = 1_000;
const SIGNALS = { kill: 'SIGKILL', pause: 'SIGSTOP' } as const;
const DEFAULT_ROWS = ['kill:3', 'kill:5', 'kill:3:tls', 'kill:5:tls', 'pause:3', 'pause:5'];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { systems: { type: 'string', default: 'raft,etcd' }, rounds: { type: 'string', default: '10' } },
});
const subjects = values.systems.split(',').map(parseSubject);
const rounds = parseCount('--rounds', values.rounds);

printHeader(['', ...subjects.flatMap(({ name }) => [`${name}, ms`, 'terms'])]);
for (const row of positionals.length === 0 ? DEFAULT_ROWS : positionals) {
  const [, fault, size, tls] = /^(kill|pause):([1-9])(:tls)?$/.exec(row) ?? [];
  if (fault !== 'kill' && fault !== 'pause') throw new Error(`"${row}" is not a row such as kill:3 or pause:5:tls.`);
  await using stack = new AsyncDisposableStack();
  const series = [];
  for (const { system, checkout } of subjects) {
    const flags = system === 'raft' ? [`--election-timeout-ms=${ELECTION_TIMEOUT_MS}`] : [];
    const options = { checkout, flags, size: Number(size), tls: tls !== undefined };
    const cluster = stack.use(await Cluster.create(system, options));
    await cluster.start();
    series.push({ cluster, firstTerm: await fetchTerm(cluster), gapsMs: [] as number[] });
  }
  for (let round = 0; round < rounds; round++)
    for (const { cluster, gapsMs } of round % 2 === 0 ? series : series.toReversed())
      gapsMs.push(await timeFailover(cluster, SIGNALS[fault]));
  const cells = [];
  for (const { cluster, firstTerm, gapsMs } of series)
    cells.push(formatSpread(gapsMs, 0), (await fetchTerm(cluster)) - firstTerm);
  printRow([row, ...cells]);
}

async function fetchTerm(cluster: Cluster): Promise<number> {
  return (await cluster.fetchStatus(await cluster.waitForLeader())).term;
}

/** Returns the time from the signal until one of the other nodes has accepted a write. */
async function timeFailover(cluster: Cluster, signal: 'SIGKILL' | 'SIGSTOP'): Promise<number> {
  // The restarted node settles meanwhile, and a random length spreads the signals over the heartbeat interval.
  await sleep(1_000 + 200 * Math.random());
  const leader = await cluster.waitForLeader();
  const startMs = performance.now();
  if (signal === 'SIGSTOP') leader.signal(signal);
  const exited = signal === 'SIGKILL' ? leader.kill() : undefined;
  await cluster.waitForWrite(cluster.nodes.filter((node) => node !== leader));
  const gapMs = performance.now() - startMs;
  await (exited ?? leader.kill());
  leader.start();
  await cluster.waitForLeader();
  return gapMs;
}
