import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { loadMachine } from '../../src/cli/flags/machine-flag.ts';
import { createServer, httpPeer, httpTransport, KvMachine, type StateMachine, startNode } from '../../src/index.ts';
import { createSafeLogger } from '../../src/lib/logger.ts';
import { createResetter } from '../../src/machines/plain/machine-reuse.ts';
import { logIndex } from '../../src/raft/model/brands.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };
const createEcho = (): StateMachine => ({ apply: (_index, command) => command, query: (query) => query });

function plan() {
  const logger = { info: () => {}, warn: () => {} };
  const options = { dataDir: temporaryDirectory(), listen: '127.0.0.1:0', logger, onFailure: () => {} };
  return { options };
}

async function startServer(apply: StateMachine, { dataDir, logger } = plan().options) {
  const server = createServer({ id: '1', dataDir, apply, logger });
  onTestFinished(() => server.stop());
  server.setConfiguration([await httpPeer(await httpTransport(server, { port: 0 }))]);
  await server.start();
  return server;
}

/** Keeps the bytes of `restore` as its state, and changes them in place. */
class Counter {
  state: Uint8Array = Uint8Array.of(0);
  apply = () => Uint8Array.of(this.state.fill((this.state[0] ?? 0) + 1)[0] ?? 0);
  query = () => this.state;
  snapshot = (): Uint8Array | Iterable<Uint8Array> => this.state;
  async restore(state: Uint8Array) {
    await new Promise((resolve) => setTimeout(resolve, 200));
    this.state = state;
  }
}

describe('a reused buffer', () => {
  const buffer = Buffer.alloc(1);
  const callThrice = async (call: (bytes: Uint8Array) => Promise<Uint8Array>) =>
    (await Promise.all([1, 2, 3].map((byte) => call(buffer.fill(byte))))).map(([byte]) => byte);

  it('changes no call of a client', async () => {
    await using node = await startNode({ machine: createEcho, ...plan().options });
    const { client } = node;
    expect(await callThrice(async (bytes) => (await client.command(bytes, PATIENT)).response)).toEqual([1, 2, 3]);
    expect(await callThrice((bytes) => client.query(bytes, PATIENT))).toEqual([1, 2, 3]);
    function* refill() {
      for (const letter of 'abc') yield buffer.fill(letter);
    }
    let responses = '';
    for await (const { response } of client.commands(refill(), PATIENT)) responses += Buffer.from(response);
    expect(responses).toBe('abc');
  });

  it('changes no call of a server', async () => {
    const server = await startServer(createEcho());
    await eventually('it leads', () => server.status().role === 'leader');
    expect(await callThrice((bytes) => server.query(bytes, 'linearizable'))).toEqual([1, 2, 3]);
    const sendSeries = async (command: Uint8Array) =>
      (await server.commands([{ command, place: undefined }]).next()).value?.response;
    expect(await callThrice(async (bytes) => (await sendSeries(bytes)) ?? bytes)).toEqual([1, 2, 3]);
  });

  it('changes no command that a follower forwards', async () => {
    const servers = ['1', '2'].map((id) => createServer({ id, dataDir: temporaryDirectory(), apply: createEcho() }));
    onTestFinished(async () => void (await Promise.all(servers.map((server) => server.stop()))));
    const peers = await Promise.all(servers.map(async (server) => httpPeer(await httpTransport(server, { port: 0 }))));
    for (const server of servers) server.setConfiguration(peers);
    await Promise.all(servers.map((server) => server.start()));
    const follower = await eventually('one follows', () =>
      servers.find((server) => ![null, server.id].includes(server.status().leaderId)),
    );
    expect(await callThrice(async (bytes) => (await follower.command(bytes, PATIENT)).response)).toEqual([1, 2, 3]);
  });
});

it('a logger that rejects causes no unhandled rejection', async () => {
  const rejections: unknown[] = [];
  const record = (error: unknown) => void rejections.push(error);
  process.on('unhandledRejection', record);
  onTestFinished(() => void process.off('unhandledRejection', record));
  const fail = () => Promise.reject(new Error('disk full'));
  createSafeLogger({ info: fail, warn: fail }).warn('a line');
  await new Promise((resolve) => setImmediate(resolve));
  expect(rejections).toEqual([]);
});

it('onChange may wait for the release of its registration', async () => {
  await using node = await startNode(plan().options);
  await node.ready(PATIENT);
  let released: Promise<boolean> | undefined;
  const onChange = (state: string) => {
    if (state === 'written') released = registration.release();
    return released;
  };
  const registration = await node.client.register('key', 'value', { ttlMs: 2_000, onChange });
  await node.client.delete('key', PATIENT);
  await eventually('the key is written again', () => released !== undefined);
  expect(await released).toBe(true);
});

describe('stop', () => {
  type Client = Awaited<ReturnType<typeof startNode>>['client'];
  it.each<[string, (client: Client) => Promise<unknown>]>([
    ['put', (client) => client.put('a', '1')],
    ['get', (client) => client.get('a')],
    ['delete', (client) => client.delete('a')],
    ['list', (client) => client.list()],
    ['command', (client) => client.command('put a 1')],
    ['query', (client) => client.query('get a')],
    ['commands', (client) => client.commands(['put a 1'])[Symbol.asyncIterator]().next()],
    ['transaction', (client) => client.transaction({ changes: [{ op: 'delete', key: 'a' }] })],
  ])('waits for %s', async (_name, call) => {
    const node = await startNode(plan().options);
    await node.ready(PATIENT);
    await expect(Promise.all([call(node.client), node.stop()])).resolves.toBeDefined();
  });

  it('waits for a release, but not for a lock or for later calls', async () => {
    const node = await startNode(plan().options);
    await node.ready(PATIENT);
    const { client } = node;
    const [lease] = await Promise.all([client.lease(), client.lock('job', { ttlMs: 60_000 })]);
    let waiting: Promise<unknown> | undefined;
    await new Promise((onWait) => {
      waiting = client.elect('job', { onWait }).catch((error) => error.code);
    });
    let writeCount = 0;
    const writing = (async () => {
      for (;;) await client.put('a', `${writeCount++}`, { timeoutMs: 500 });
    })().catch(() => {});
    const [isReleased] = await Promise.all([lease.release(), node.stop(), writing]);
    expect([isReleased, await waiting]).toEqual([true, 'stopping']);
    expect(writeCount).toBeLessThan(100);
  });
});

describe('a machine object', () => {
  const shared = createEcho();
  it.each([createEcho(), new KvMachine()])('is refused at its second start (%#)', async (machine) => {
    const { options } = plan();
    await (await startNode({ machine, ...options })).stop();
    await expect(startNode({ machine, ...options })).rejects.toThrow('machine: () => new MyMachine()');
  });

  it('may come from a factory again', async () => {
    const { options } = plan();
    await (await startNode({ machine: () => shared, ...options })).stop();
    await using node = await startNode({ machine: () => shared, ...options });
    expect(Buffer.from((await node.client.command('x', PATIENT)).response).toString()).toBe('x');
  });

  it('is accepted after a failed start, and refused by createServer after a run', async () => {
    const { options } = plan();
    const machine = createEcho();
    await using other = await startNode(plan().options);
    const listen = new URL(other.url).host;
    await expect(startNode({ machine, ...options, listen })).rejects.toMatchObject({ code: 'address-in-use' });
    await (await startNode({ machine, ...options })).stop();
    await expect(startServer(machine, { ...options, dataDir: temporaryDirectory() })).rejects.toThrow(
      'createServer got',
    );
  });

  it('is reset to its first state each time', async () => {
    const counter = new Counter();
    const reset = createResetter(counter);
    for (let i = 0; i < 2; i++) {
      counter.apply();
      expect((await reset()).apply(logIndex(1), Uint8Array.of(1))).toEqual(Uint8Array.of(1));
    }
  });

  it.each([() => Promise.reject(new Error('no')), () => 'text', () => JSON.parse('')])(
    'cannot be reset from a faulty snapshot (%#)',
    async (snapshot) => {
      const reset = createResetter(Object.assign(new Counter(), { snapshot }));
      await expect(reset()).rejects.toMatchObject({ code: 'configuration' });
    },
  );

  it('is reset before a node that replaces its data applies anything', async () => {
    const peers = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
    const plans = peers.map(plan);
    const start = async (at: number, machine = new Counter()) => {
      const node = await startNode({ machine, ...plans[at]?.options, dataDir: getDir(at), listen: peers[at], peers });
      onTestFinished(node.stop);
      return node;
    };
    const getDir = (at: number) => plans[at]?.options.dataDir ?? '';
    const [first, , third] = await Promise.all([start(0), start(1), start(2)]);
    for (const command of ['needle', 'b', 'c']) await first.client.command(command, PATIENT);
    await third.ready(PATIENT);
    await third.stop();
    const segment = join(getDir(2), 'log', readdirSync(join(getDir(2), 'log'))[0] ?? '');
    writeFileSync(segment, readFileSync(segment, 'latin1').replace('needle', 'noodle'), 'latin1');
    const counter = new Counter();
    const initialState = counter.state;
    await start(2, counter);
    await eventually(
      'it has applied the log after the reset',
      () => counter.state !== initialState && counter.state[0] === 3,
    );
  });
});

it.each([
  ['async function createMachine() { throw new Error("no"); }', 'usage', 'has no apply()'],
  ['function createMachine() {}', 'usage', 'has no apply()'],
  ['function createMachine() { throw new Error("no"); }', 'unexpected', 'failed: no'],
])('--machine names the factory in: export %s', async (source, code, problem) => {
  const file = join(temporaryDirectory(), 'machine.mjs');
  writeFileSync(file, `export ${source}`);
  const { create } = await loadMachine(file);
  const message = expect.stringContaining(`createMachine() in ${file} ${problem}`);
  expect(() => create()).toThrow(expect.objectContaining({ code, message }));
});
