/** The child process of `library-load.ts`. It runs one client library, and answers each job with its result. */
import { type Client, openClient, type Target } from './clients.ts';
import { hideOtherNodes } from './firewall.ts';
import { computeP99 } from './rounds.ts';
import {
  KEY,
  KEYS,
  type Kind,
  type Load,
  type Measurement,
  MIXED_KEYS,
  type MixedLoad,
  type Throughput,
  VALUE,
} from './workload.ts';

export type Job = { readonly target: Target } & (
  | { readonly load: Load }
  | { readonly mixedLoad: MixedLoad }
  | { readonly firstCalls: number }
);
export type MixedResult = Omit<Measurement, 'nodeCpuMs' | 'leaderCpuMs'>;

let current: { readonly urls: readonly string[]; readonly client: Client } | undefined;
let writes = 0;
let reachableUrls: readonly string[] = [];

hideOtherNodes(() => reachableUrls);
process.on('message', async (job: Job) => {
  reachableUrls = job.target.urls;
  process.send?.(await runJob(job));
});
process.once('disconnect', () => process.exit());
process.send?.('ready');

async function runJob(job: Job): Promise<Throughput | MixedResult | number> {
  if ('firstCalls' in job) return timeFirstCalls(job.target, job.firstCalls);
  const client = await reuseClient(job.target);
  return 'load' in job ? runLoops(() => call(client, job.load.kind), job.load) : runMix(client, job.mixedLoad);
}

async function reuseClient(target: Target): Promise<Client> {
  if (current === undefined || current.urls.join() !== target.urls.join()) {
    current?.client.close();
    current = { urls: target.urls, client: openClient(target) };
    // The cost of the first calls is measured separately.
    await call(current.client, 'write');
  }
  return current.client;
}

async function runMix(client: Client, load: MixedLoad): Promise<MixedResult> {
  const startCpu = process.cpuUsage();
  let puts = 0;
  const { requests, perSecond } = await runLoops(() => {
    const key = formatKey(Math.floor(Math.random() * MIXED_KEYS));
    if (100 * Math.random() >= load.writePercent) return read(client, key);
    puts++;
    return client.put(key, VALUE);
  }, load);
  const { user, system } = process.cpuUsage(startCpu);
  const clientCpuMs = (user + system) / 1000;
  // A failed call ends this process, so a result has no errors.
  return { requests, seconds: requests / perSecond, clientCpuMs, writes: puts, pacedReads: 0, errors: 0 };
}

async function runLoops(send: () => Promise<unknown>, { inFlight, seconds }: Load | MixedLoad): Promise<Throughput> {
  const latenciesMs: number[] = [];
  const startMs = performance.now();
  const runLoop = async (): Promise<void> => {
    for (let sentMs = performance.now(); sentMs < startMs + seconds * 1000; sentMs = performance.now()) {
      await send();
      latenciesMs.push(performance.now() - sentMs);
    }
  };
  await Promise.all(Array.from({ length: inFlight }, runLoop));
  return {
    requests: latenciesMs.length,
    perSecond: (latenciesMs.length * 1000) / (performance.now() - startMs),
    p99Ms: computeP99(latenciesMs),
  };
}

async function timeFirstCalls(target: Target, count: number): Promise<number> {
  const startMs = performance.now();
  const client = openClient(target);
  await Promise.all(Array.from({ length: count }, () => call(client, 'write')));
  const elapsedMs = performance.now() - startMs;
  client.close();
  return elapsedMs;
}

function call(client: Client, kind: Kind): Promise<unknown> {
  return kind === 'write' ? client.put(formatKey(writes++ % KEYS), VALUE) : read(client, KEY);
}

function formatKey(index: number): string {
  return `key${String(index).padStart(8, '0')}`;
}

async function read(client: Client, key: string): Promise<void> {
  if ((await client.get(key)) !== VALUE) throw new Error('A read returned the wrong value.');
}
