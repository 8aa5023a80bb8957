import { once } from 'node:events';
import { createServer as createHttpServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { createClient, createServer, EchoMachine, httpPeer, httpTransport, KvMachine } from '../../src/index.ts';
import { decodeUtf8, encodeUtf8 } from '../../src/lib/bytes.ts';
import { toRaftError } from '../../src/lib/errors.ts';
import { CALL_BATCH_RESPONSE_BYTES_MAX } from '../../src/lib/limits.ts';
import { PATHS } from '../../src/net/http/paths.ts';
import type { StateMachine } from '../../src/raft/state-machine.ts';
import { eventually } from '../support/eventually.ts';
import { latch } from '../support/latch.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

async function startServer(apply: StateMachine, quickHttp = true): Promise<string> {
  const server = createServer({ id: '1', dataDir: temporaryDirectory(), apply });
  onTestFinished(() => server.stop());
  const url = await httpTransport(server, { port: 0, quickHttp });
  server.setConfiguration([await httpPeer(url)]);
  await server.start();
  await eventually('it leads', () => server.status().role === 'leader' || undefined);
  return url;
}

/** Decides about a request, and may take its time. `lose`: the node handles it, but its response never arrives. */
type Intercept = (path: string) => Promise<'pass' | 'lose' | 'not-found'>;

/** A proxy that adds the path of each request to `paths`. */
async function startProxy(target: string, paths: string[], intercept?: Intercept): Promise<string> {
  const proxy = createHttpServer(async (incoming, outgoing) => {
    const { url = '', method, headers } = incoming;
    const [path = ''] = url.split('?');
    paths.push(path);
    const body = await buffer(incoming).catch(() => undefined);
    const fate = await intercept?.(path);
    if (fate === 'not-found') return void outgoing.writeHead(404).end();
    request(`${target}${url}`, { method, headers }, (response) => {
      if (fate === 'lose') response.resume().on('end', () => outgoing.destroy());
      else response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
    })
      .on('error', () => outgoing.destroy())
      .end(body);
  });
  onTestFinished(() => proxy.close().closeAllConnections());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
}

function connect(servers: string | string[]) {
  // With equal timeouts, a call that is paused as it starts has less time left, and so looks for the leader alone.
  const client = createClient({ servers, timeoutMs: 60_000, serverTimeoutMs: 30_000 });
  onTestFinished(() => client.close());
  return client;
}

/** A node, and a client that reaches it through a proxy. `countRequests` tells how many went to a path. */
async function startWithProxy(machine: StateMachine, intercept?: Intercept) {
  const paths: string[] = [];
  const client = connect(await startProxy(await startServer(machine), paths, intercept));
  return { client, countRequests: (path: string) => paths.filter((each) => each === path).length };
}

const listWords = (count: number) => Array.from({ length: count }, (_, i) => `word${i}`);
const getCode = (error: unknown) => toRaftError(error).code;
const getText = ({ response }: { readonly response: Uint8Array }) => decodeUtf8(response);
const isBatch = (path: string) => path === PATHS.commandBatch || path === PATHS.queryBatch;

class RecordingMachine extends EchoMachine {
  readonly applied: string[] = [];

  override apply(...[index, command]: Parameters<EchoMachine['apply']>): Uint8Array {
    this.applied.push(decodeUtf8(command));
    return super.apply(index, command);
  }
}

describe('concurrent calls of a client', () => {
  it('travel in few requests, and each gets its own result', async () => {
    const { client, countRequests } = await startWithProxy(new EchoMachine());
    const words = listWords(100);
    const results = await Promise.all(words.map((word) => client.command(word)));
    expect(results.map(getText)).toEqual(words);
    expect(new Set(results.map(({ index }) => index)).size).toBe(100);
    expect(await Promise.all(words.map((word) => client.query(word).then(decodeUtf8)))).toEqual(words);
    expect([PATHS.commandBatch, PATHS.queryBatch, PATHS.sessionCommand].map(countRequests)).toEqual([4, 4, 0]);
  });

  it('get responses that own their buffer', async () => {
    const { client } = await startWithProxy(new EchoMachine());
    for (const word of listWords(3)) {
      const response = await client.query(word);
      expect([response.constructor, decodeUtf8(new Uint8Array(response.buffer))]).toEqual([Uint8Array, word]);
    }
  });

  it('may hold any bytes, also line feeds', async () => {
    const { client, countRequests } = await startWithProxy(new EchoMachine());
    const commands = [[10], [0, 10, 13, 10, 255], [97, 13]].map((bytes) => Uint8Array.from(bytes));
    const results = await Promise.all(commands.map((command) => client.command(command)));
    expect(results.map(({ response }) => response)).toEqual(commands);
    expect(countRequests(PATHS.commandBatch)).toBe(1);
  });

  it('succeed beside a refused command and an invalid query', async () => {
    const { client, countRequests } = await startWithProxy(new KvMachine());
    const commands = ['put a 1', 'put "b c" 2', 'put d 3'].map((text) => client.command(text).then(getText, getCode));
    const ok = expect.stringContaining('"ok":true');
    expect(await Promise.all(commands)).toEqual([ok, 'bad-request', ok]);
    const queries = ['get a', 'nonsense', 'get d'].map((text) => client.query(text).then(decodeUtf8, getCode));
    const [one, three] = ['1', '3'].map((value) => expect.stringContaining(`"value":"${value}"`));
    expect(await Promise.all(queries)).toEqual([one, 'machine-error', three]);
    expect([PATHS.commandBatch, PATHS.queryBatch].map(countRequests)).toEqual([1, 1]);
  });

  it('succeed beside a query that throws, which fails as it does alone', async () => {
    const query = (bytes: Uint8Array) => encodeUtf8(JSON.parse(decodeUtf8(bytes)));
    const { client, countRequests } = await startWithProxy({ apply: (_, command) => command, query });
    const ask = (text: string) => client.query(text).then(decodeUtf8, (error: unknown) => error);
    const failure = await ask('not JSON');
    expect(failure).toBeInstanceOf(Error);
    expect(await Promise.all(['"a"', 'not JSON', '"b"'].map(ask))).toEqual(['a', failure, 'b']);
    expect(countRequests(PATHS.queryBatch)).toBe(1);
  });

  it('are applied once if the responses to their batches get lost', async () => {
    const machine = new RecordingMachine();
    const { client, countRequests } = await startWithProxy(machine, async (path) => (isBatch(path) ? 'lose' : 'pass'));
    const words = listWords(10);
    expect((await Promise.all(words.map((word) => client.command(word)))).map(getText)).toEqual(words);
    expect(machine.applied).toEqual(words);
    expect([PATHS.commandBatch, PATHS.sessionCommand].map(countRequests)).toEqual([1, 10]);
  });

  it('end alone at their own signal or timeout, and do not claim that nothing was written', async () => {
    const [arrived, released] = [latch(), latch()];
    const machine = new RecordingMachine();
    const { client } = await startWithProxy(machine, async (path) => {
      if (!isBatch(path)) return 'pass';
      arrived.open();
      return released.opened.then(() => 'pass');
    });
    await client.query('find the leader');
    const controller = new AbortController();
    const cancelled = client.command('cancelled', { signal: controller.signal }).catch(getCode);
    const hurried = client.command('hurried', { timeoutMs: 300 }).catch(getCode);
    const patient = client.command('patient');
    await arrived.opened;
    controller.abort();
    expect([await cancelled, await hurried]).toEqual(['outcome-unknown', 'outcome-unknown']);
    released.open();
    expect(getText(await patient)).toBe('patient');
    expect(machine.applied).toEqual(['cancelled', 'hurried', 'patient']);
  });

  it('go one by one to a server that does not know batches', async () => {
    const machine = new RecordingMachine();
    const intercept: Intercept = async (path) => (isBatch(path) ? 'not-found' : 'pass');
    const { client, countRequests } = await startWithProxy(machine, intercept);
    const words = listWords(5);
    expect((await Promise.all(words.map((word) => client.command(word)))).map(getText)).toEqual(words);
    expect(await Promise.all(words.map((word) => client.query(word).then(decodeUtf8)))).toEqual(words);
    expect(machine.applied.toSorted()).toEqual(words);
    expect([PATHS.commandBatch, PATHS.sessionCommand, PATHS.queryBatch].map(countRequests)).toEqual([1, 5, 0]);
  });

  it('get responses that are too large for one batch', async () => {
    const length = CALL_BATCH_RESPONSE_BYTES_MAX / 2;
    const query = (letter: Uint8Array) => Buffer.alloc(length, letter);
    const { client, countRequests } = await startWithProxy({ apply: (_, command) => command, query });
    const responses = await Promise.all(['a', 'b', 'c'].map((letter) => client.query(letter)));
    const summaries = responses.map((response) => `${response.length} ${decodeUtf8(response.subarray(-1))}`);
    expect(summaries).toEqual([`${length} a`, `${length} b`, `${length} c`]);
    expect(countRequests(PATHS.queryBatch)).toBe(1);
    expect(countRequests(PATHS.query)).toBeGreaterThan(0);
  });

  it('get their own response from a machine that reuses its buffer', async () => {
    const scratch = new Uint8Array(1);
    const respond = (bytes: Uint8Array) => scratch.fill(bytes[0] ?? 0);
    const client = connect(await startServer({ apply: (_, command) => respond(command), query: respond }));
    const letters = ['a', 'b', 'c'];
    expect({
      commands: await Promise.all(letters.map((letter) => client.command(letter).then(getText))),
      queries: await Promise.all(letters.map((letter) => client.query(letter).then(decodeUtf8))),
    }).toEqual({ commands: letters, queries: letters });
  });

  it.each([true, false])('share a signal without a warning about listeners (quickHttp: %s)', async (quickHttp) => {
    const warnings: string[] = [];
    const onWarning = ({ name }: Error) => warnings.push(name);
    process.on('warning', onWarning);
    onTestFinished(() => void process.off('warning', onWarning));
    const client = connect(await startServer(new EchoMachine(), quickHttp));
    const { signal } = new AbortController();
    // More commands than a session admits at once, so that some wait.
    await Promise.all(
      listWords(300).flatMap((word) => [client.command(word, { signal }), client.query(word, { signal })]),
    );
    expect(warnings).not.toContain('MaxListenersExceededWarning');
  });
});

describe('a burst that the leader does not keep up with', () => {
  const never = new Promise<never>(() => {});
  const MEGABYTE = 'x'.repeat(1_000_000);

  it('is sent only as far as the window allows, and the rest is certainly not written', async () => {
    const intercept: Intercept = async (path) => (path === PATHS.sessionCommand ? never : 'pass');
    const { client, countRequests } = await startWithProxy(new EchoMachine(), intercept);
    await client.query('find the leader');
    const controller = new AbortController();
    const calls = listWords(20).map(() => client.command(MEGABYTE, { signal: controller.signal }).catch(getCode));
    await eventually('the window is full', () => countRequests(PATHS.sessionCommand) >= 4 || undefined);

    let failure: unknown;
    client.command('late', { timeoutMs: 3_000 }).catch((error: unknown) => (failure = error));
    while (failure === undefined) await client.query('reads have their own window');
    controller.abort();

    expect(failure).toMatchObject({
      code: 'too-many',
      message: expect.stringMatching(/has a leader.*Nothing was written/),
    });
    expect(await Promise.all(calls)).toEqual([...Array(4).fill('outcome-unknown'), ...Array(16).fill('stopping')]);
    expect(countRequests(PATHS.sessionCommand)).toBe(4);
  });

  it.each([
    ['answers its status', 'too-many'],
    ['is silent', 'no-leader'],
  ])('fails a read, if the leader %s, with %s', async (state, code) => {
    let isStalled = false;
    const { client } = await startWithProxy(new EchoMachine(), async (path) =>
      isStalled && (path !== PATHS.status || state === 'is silent') ? never : 'pass',
    );
    await client.query('find the leader');
    isStalled = true;
    await expect(client.query('a', { timeoutMs: 3_000 })).rejects.toMatchObject({ code });
  });

  it('does not hold back the renewals of its own client', async () => {
    const intercept: Intercept = async (path) => (path === PATHS.queryBatch ? never : 'pass');
    const machine = new KvMachine();
    const queries = vi.spyOn(machine, 'query');
    const { client } = await startWithProxy(machine, intercept);
    await eventually('leases work', () => client.lease({ ttlMs: 10_000 }).catch(() => undefined));
    const controller = new AbortController();
    onTestFinished(() => controller.abort());
    for (const key of listWords(2_000)) client.get(key, { signal: controller.signal }).catch(() => {});

    const position = await eventually('it renews', () => {
      const found = queries.mock.calls.findIndex(([query]) => decodeUtf8(query).includes('renew'));
      return found === -1 ? undefined : found;
    });
    expect(position).toBeLessThan(1_000);
  });
});

it('a lease is renewed although each answer comes after the renewal was retried', async () => {
  let delayMs = 0;
  const intercept: Intercept = (path) => sleep(path === PATHS.query ? delayMs : 0, 'pass' as const);
  const { client } = await startWithProxy(new KvMachine(), intercept);
  const lease = await eventually('leases work', () => client.lease({ ttlMs: 12_000 }).catch(() => undefined));
  const getExpiryMs = () => performance.now() + lease.remainingMs();
  const firstExpiryMs = getExpiryMs();
  delayMs = 3_100;

  await eventually(
    'it is renewed or lost',
    () => lease.signal.aborted || getExpiryMs() > firstExpiryMs + 1_000 || undefined,
  );
  expect(lease.signal.aborted).toBe(false);
});

describe('the search for the leader', () => {
  it('sends one status request to each server for 500 first calls', async () => {
    const url = await startServer(new EchoMachine());
    const paths: string[] = [];
    const allAsked = latch();
    const intercept: Intercept = () => {
      if (paths.length === 3) allAsked.open();
      return allAsked.opened.then(() => 'pass');
    };
    const client = connect(await Promise.all([1, 2, 3].map(() => startProxy(url, paths, intercept))));
    await Promise.all(listWords(500).map((word) => client.command(word)));
    // Later status requests do not count: the client checks on a leader that is slow to answer.
    expect(paths.findIndex((path) => path !== PATHS.status)).toBe(3);
  });

  it('is not blamed for a timeout that is too short for any search', async () => {
    const { client } = await startWithProxy(new EchoMachine());
    await expect(client.command('hurried', { timeoutMs: 1 })).rejects.toMatchObject({
      code: 'no-leader',
      message: 'The timeout of 0.001 s has expired. Nothing was written.',
    });
  });

  it('succeeds for a patient call while other calls have too little time for it', async () => {
    const latencyMs = 100;
    const { client } = await startWithProxy(new EchoMachine(), () => sleep(latencyMs, 'pass' as const));
    let isDone = false;
    const poll = async () => {
      while (!isDone) await client.query('hurried', { timeoutMs: latencyMs / 5 }).catch(getCode);
    };
    const polling = poll();
    const outcome = await client.command('patient', { timeoutMs: 5_000 }).then(getText, getCode);
    isDone = true;
    await polling;
    expect(outcome).toBe('patient');
  });
});
