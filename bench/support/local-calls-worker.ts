/** The child process of `local-calls.ts`. It runs one node of a built checkout, and calls it. */
import { join } from 'node:path';

export interface Job {
  readonly kind: 'commands' | 'queries';
  readonly inFlight: number;
  readonly watchers: number;
  readonly seconds: number;
}

export interface Report {
  readonly isLeader: boolean;
  /** Since the process started. */
  readonly cpuUs: number;
  readonly calls: number;
  readonly elapsedMs: number;
}

const [checkout = '', dataDir = '', listen, peers] = process.argv.slice(2);
const library: typeof import('../../src/index.ts') = await import(join(checkout, 'dist/index.js'));
const machine = library.defineMachine({
  name: 'counter',
  state: () => ({ count: 0 }),
  commands: { add: (state, amount: number) => (state.count += amount) },
  queries: { count: (state) => state.count },
});
const node = await library.startNode({ machine, dataDir, listen, peers, electionTimeoutMs: 1_000 });

async function runJob({ kind, inFlight, watchers, seconds }: Job) {
  const done = new AbortController();
  const watches = Array.from({ length: watchers }, () => node.watch.count(undefined, { signal: done.signal }));
  await Promise.all(watches.map((watch) => watch.next()));
  const watching = watches.map(async (watch) => {
    for await (const _ of watch);
  });
  const startMs = performance.now();
  let calls = 0;
  const runLoop = async () => {
    for (; performance.now() < startMs + seconds * 1_000; calls++)
      await (kind === 'commands' ? node.commands.add(1) : node.queries.count());
  };
  await Promise.all(Array.from({ length: inFlight }, runLoop));
  const elapsedMs = performance.now() - startMs;
  done.abort();
  await Promise.all(watching);
  return { calls, elapsedMs };
}

process.once('disconnect', () => process.exit());
process.on('message', async (job: Job | 'report') => {
  const result = job === 'report' ? { calls: 0, elapsedMs: 0 } : await runJob(job);
  const { user, system } = process.cpuUsage();
  process.send?.({ ...result, isLeader: node.isLeader, cpuUs: user + system } satisfies Report);
});
await node.commands.add(1, { timeoutMs: 60_000 });
process.send?.('ready');
