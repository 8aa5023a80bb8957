/** The child process of `library-load.ts`. It runs one client library, and answers each job with its result. */
import { type Client, openClient, type Target } from './clients.ts';
import { hideOtherNodes } from './firewall.ts';
import { computeP99 } from './rounds.ts';
import { KEY, KEYS, type Kind, type Load, type Throughput, VALUE } from './workload.ts';

export type Job = { readonly target: Target } & ({ readonly load: Load } | { readonly firstCalls: number });

let current: { readonly urls: readonly string[]; readonly client: Client } | undefined;
let writes = 0;
let reachableUrls: readonly string[] = [];

hideOtherNodes(() => reachableUrls);
process.on('message', async (job: Job) => {
  reachableUrls = job.target.urls;
  process.send?.(
    'load' in job
      ? await runLoops(await reuseClient(job.target), job.load)
      : await timeFirstCalls(job.target, job.firstCalls),
  );
});
process.once('disconnect', () => process.exit());
process.send?.('ready');

async function reuseClient(target: Target): Promise<Client> {
  if (current === undefined || current.urls.join() !== target.urls.join()) {
    current?.client.close();
    current = { urls: target.urls, client: openClient(target) };
    // The cost of the first calls is measured separately.
    await call(current.client, 'write');
  }
  return current.client;
}

async function runLoops(client: Client, { kind, inFlight, seconds }: Load): Promise<Throughput> {
  const latenciesMs: number[] = [];
  const startMs = performance.now();
  const runLoop = async (): Promise<void> => {
    for (let sentMs = performance.now(); sentMs < startMs + seconds * 1000; sentMs = performance.now()) {
      await call(client, kind);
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

async function call(client: Client, kind: Kind): Promise<void> {
  if (kind === 'write') await client.put(`key${String(writes++ % KEYS).padStart(8, '0')}`, VALUE);
  else if ((await client.get(KEY)) !== VALUE) throw new Error('A read returned the wrong value.');
}
