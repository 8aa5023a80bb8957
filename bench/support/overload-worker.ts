/** A child process of `overload.ts`: either the load or the bystander. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { connect } from 'node:http2';
import { finished } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { openClient, type Target } from './clients.ts';
import { hideOtherNodes } from './firewall.ts';
import type { Scenario } from './overload-scenarios.ts';
import { importRaft } from './raft.ts';
import { GRPC_WATCH, KEY, VALUE } from './workload.ts';

export interface Setup {
  readonly target: Target;
  readonly scenario: Scenario;
  readonly timeoutMs: number;
}

interface Calls {
  readonly count: number;
  readonly inFlight: number;
  /** No call starts after this time. */
  readonly stopAfterMs?: number;
}

export type Job =
  | { readonly type: 'fill' | 'lock' | 'observe' | 'report' | 'time-read' }
  | { readonly type: 'stall'; readonly count: number }
  | ({ readonly type: 'call' | 'repeat' } & Calls);

export interface Outcome {
  readonly succeeded: number;
  readonly elapsedMs: number;
  /** The code of each failure. */
  readonly errors: readonly string[];
}

/** What the bystander has seen since its process started. */
export interface Observation {
  readonly writes: number;
  readonly worstMs: number;
  readonly errors: readonly string[];
  readonly hasLostLock: boolean;
}

interface MachineCalls {
  readonly commands: { add(): Promise<number> };
  readonly queries: { count(busyMs: number): Promise<number> };
}

const PUT_KEYS = 16;
const LISTED_KEYS = 1_000;
const FILL_STEP = 50;
const QUERY_MS = 20;
const BYSTANDER_PAUSE_MS = 50;

const { target, scenario, timeoutMs }: Setup = JSON.parse(process.argv[2] ?? '');
const [url = ''] = target.urls;
const value = 'v'.repeat(scenario.valueBytes ?? VALUE.length);
hideOtherNodes(() => target.urls);
const client = openClient(target, timeoutMs);
const machine = scenario.call === 'query' ? await connectMachine() : undefined;

const seen = { writes: 0, worstMs: 0, errors: [] as string[] };
let isLockHeld = async () => true;
let isObserving = false;
let observing: Promise<unknown> | undefined;

process.on('message', async (job: Job) => process.send?.((await runJob(job)) ?? 'done'));
process.once('disconnect', () => process.exit());
process.send?.('ready');

async function runJob(job: Job): Promise<Outcome | Observation | number | undefined> {
  switch (job.type) {
    case 'call':
      return runCalls(job);
    case 'time-read':
      return timeCall(readSmall);
    case 'report':
      isObserving = false;
      await observing;
      return { ...seen, hasLostLock: !(await isLockHeld()) };
    case 'fill':
      await fillStore();
      break;
    case 'stall':
      for (let i = 0; i < job.count; i++) await openStalledWatch();
      break;
    case 'repeat':
      void repeatCalls(job);
      break;
    case 'lock':
      if (machine === undefined) isLockHeld = await client.lock('lock');
      await Promise.all([readSmall(), writeSmall()]);
      break;
    case 'observe':
      isObserving = true;
      observing = Promise.all([observe(readSmall), observe(writeSmall)]);
  }
  return undefined;
}

async function connectMachine(): Promise<MachineCalls> {
  const { default: definition } = await import(new URL('overload-machine.js', import.meta.url).href);
  return (await importRaft()).connect(definition, { servers: target.urls, timeoutMs }) as unknown as MachineCalls;
}

/** Uses a client with a long timeout, because the nodes are still cold. */
async function fillStore(): Promise<void> {
  const filler = openClient(target);
  if (scenario.call === 'put' || scenario.call === 'http-put')
    for (let i = 0; i < PUT_KEYS; i++) await filler.put(`put/${i}`, value);
  if (scenario.call === 'get') await filler.put('large', value);
  if (scenario.call === 'list' || scenario.call === 'http-list')
    for (let first = 0; first < LISTED_KEYS; first += FILL_STEP)
      await Promise.all(Array.from({ length: FILL_STEP }, (_, i) => filler.put(`list/${first + i}`, value)));
  filler.close();
}

async function runCalls({ count, inFlight, stopAfterMs = Number.POSITIVE_INFINITY }: Calls): Promise<Outcome> {
  const errors: string[] = [];
  const startMs = performance.now();
  let started = 0;
  const runLoop = async (): Promise<void> => {
    while (started < count && performance.now() - startMs < stopAfterMs)
      await call(started++).catch((error) => errors.push(findCode(error)));
  };
  await Promise.all(Array.from({ length: inFlight }, runLoop));
  return { succeeded: started - errors.length, elapsedMs: performance.now() - startMs, errors };
}

async function repeatCalls(calls: Calls): Promise<never> {
  for (;;) await runCalls(calls);
}

async function call(number: number): Promise<unknown> {
  switch (scenario.call) {
    case 'put':
      return client.put(scenario.stalledWatchers === undefined ? `put/${number % PUT_KEYS}` : KEY, value);
    case 'http-put': {
      const server = target.urls[number % target.urls.length];
      return finished((await sendRequest('PUT', `${server}/kv/put/${number % PUT_KEYS}`, value)).resume());
    }
    case 'get':
      return checkResult((await client.get('large')) === value);
    case 'list':
      return checkResult((await client.list('list/')) === LISTED_KEYS);
    case 'http-list':
      return finished((await sendRequest('GET', `${url}/kv/?prefix=list/&limit=${LISTED_KEYS}`)).resume());
    case 'query':
      return machine?.queries.count(QUERY_MS);
  }
}

function checkResult(isRight: boolean): void {
  if (!isRight) throw Object.assign(new Error('A read returned the wrong result.'), { code: 'wrong-result' });
}

async function sendRequest(method: string, address: string, body?: string): Promise<IncomingMessage> {
  const response = await new Promise<IncomingMessage>((resolve, reject) =>
    request(address, { method }, resolve).on('error', reject).end(body),
  );
  if (response.statusCode === 200) return response;
  response.resume();
  throw Object.assign(new Error(`${method} ${address} failed.`), { code: `HTTP ${response.statusCode}` });
}

/** Later errors are ignored, because a node may drop a watcher that does not read. */
async function openStalledWatch(): Promise<void> {
  if (target.system === 'raft') {
    (await sendRequest('GET', `${url}/raft/watch?key=${KEY}`)).on('error', () => {});
    return;
  }
  const stream = connect(url)
    .on('error', () => {})
    .request({ ':method': 'POST', ':path': GRPC_WATCH.path, 'content-type': 'application/grpc', te: 'trailers' });
  stream.on('error', () => {}).write(GRPC_WATCH.body);
  await once(stream, 'response');
}

function readSmall(): Promise<unknown> {
  return machine?.queries.count(0) ?? client.get('bystander');
}

async function writeSmall(): Promise<void> {
  await (machine?.commands.add() ?? client.put('bystander', VALUE));
  seen.writes++;
}

async function observe(send: () => Promise<unknown>): Promise<void> {
  while (isObserving) {
    await timeCall(send);
    await sleep(BYSTANDER_PAUSE_MS);
  }
}

async function timeCall(send: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await send().catch((error) => seen.errors.push(findCode(error)));
  const elapsedMs = performance.now() - startMs;
  seen.worstMs = Math.max(seen.worstMs, elapsedMs);
  return elapsedMs;
}

function findCode(error: Error & { code?: unknown }): string {
  return typeof error.code === 'string' ? error.code : error.constructor.name;
}
