import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  createClient,
  createServer,
  DEFAULT_TIMING,
  httpTransport,
  KvMachine,
  LocalHub,
  localPeer,
  type RaftClient,
  type Server,
  startNode,
} from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { queue } from '../support/queue-machine.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** Passes a value as plain JavaScript does, whatever type is declared. */
const untyped = (value: unknown) => value as never;

const PUT = Buffer.from('put k v');

let server: Server;
let url: string;
let client: RaftClient;
let dataDir: string;

beforeAll(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'raft-test-'));
  // As text, "1000" is less than "50".
  const timing = untyped({ electionTimeoutMsMin: '200', electionTimeoutMsMax: '1000', heartbeatMs: '50' });
  server = createServer({ id: untyped(1), dataDir, apply: new KvMachine(), timing });
  url = await httpTransport(server, { port: untyped('0') });
  server.setConfiguration([{ id: untyped(1), url }]);
  await server.start();
  client = createClient({ servers: url, timeoutMs: untyped('60000'), serverTimeoutMs: untyped('30000') });
  await client.finishUpgrade();
});

afterAll(async () => {
  client.close();
  await server.stop();
  rmSync(dataDir, { recursive: true, force: true });
});

describe('a number given as text, or an id given as a number', () => {
  it('is read by a server', async () => {
    expect(server.status().members).toMatchObject([{ id: '1' }]);
    expect(server.stats().electionTimeoutMs).toBe(200);
    const { index } = await server.command(PUT, { timeoutMs: untyped('60000') });
    expect((await server.readLog(untyped(`${index}`))).entries).toMatchObject([{ index }]);
  });

  it('is read for leases, locks, transactions and watches', async () => {
    const lock = await client.lock('text', untyped({ ttlMs: '20000', slots: '1', waitMs: '0' }));
    const lease = await client.lease(untyped({ ttlMs: '20000' }));
    expect([lock.ttlMs, lease.ttlMs]).toEqual([20_000, 20_000]);
    for (const waitMs of ['0', '20'])
      await expect(client.lock('text', untyped({ waitMs }))).rejects.toMatchObject({ code: 'answered-no' });
    const { index } = await client.put('text', 'old');
    const conditions = [
      { lock: 'text', token: `${lock.token}` },
      { key: 'text', index: `${index}` },
    ];
    const changes = [{ op: 'put', key: 'text', value: 'new' }];
    expect(await client.transaction(untyped({ conditions, changes, lease: `${lease.id}` }))).toMatchObject({
      applied: true,
    });
    for await (const event of client.watch({ key: 'text', from: untyped(`${index}`) })) {
      expect(event).toMatchObject({ index, value: 'old' });
      break;
    }
  });

  it('is read in administrative requests', async () => {
    const expectIndex = `${server.status().configuration.index}`;
    const change = untyped({ voters: [{ id: 1, url }], learners: [], expectIndex, isForced: false, isDryRun: true });
    for (const admin of [client, server]) {
      expect(await admin.changeConfiguration(change)).toEqual({ index: Number(expectIndex) });
      expect(await admin.transferLeadership(untyped(1))).toEqual({ leaderId: '1' });
      expect(await admin.reserveStop(untyped({ id: 1, ttlMs: '5000', owner: 'ann' }))).toHaveProperty('index');
    }
  });

  it('limits the time of a call', async () => {
    const lonely = createServer({ id: '1', dataDir: temporaryDirectory(), apply: new KvMachine(), clusterId: 'none' });
    onTestFinished(() => lonely.stop());
    const servers = await httpTransport(lonely, { port: 0 });
    await lonely.start();
    const waiting = createClient({ servers, timeoutMs: untyped('50') });
    onTestFinished(() => waiting.close());
    await expect(waiting.put('k', 'v')).rejects.toThrow('timeout of 0.05 s');
    await expect(waiting.get('k', { timeoutMs: untyped('60') })).rejects.toThrow('timeout of 0.06 s');
  });
});

it('waits without a limit for a timeout of Infinity', async () => {
  expect(await client.status(url, { timeoutMs: Number.POSITIVE_INFINITY })).toMatchObject({ id: '1' });
});

it('leaves an invalid number in an HTTP request a bad request', async () => {
  const body = JSON.stringify({ id: '1', ttlMs: -1, owner: 'ann' });
  const response = await fetch(`${url}/raft/reserve`, { method: 'POST', body });
  expect(await response.json()).toMatchObject({ error: { code: 'bad-request' } });
});

const create = (options: object) => createServer({ id: '1', dataDir: 'unused', apply: new KvMachine(), ...options });

it.for<readonly [string, (value: never) => unknown]>([
  ['timeoutMs', (timeoutMs) => createClient({ servers: url, timeoutMs })],
  ['serverTimeoutMs', (serverTimeoutMs) => createClient({ servers: url, serverTimeoutMs })],
  ['timeoutMs', (timeoutMs) => client.put('k', 'v', { timeoutMs })],
  ['timeoutMs', (timeoutMs) => client.list('', { timeoutMs })],
  ['timeoutMs', (timeoutMs) => client.leader({ timeoutMs })],
  ['timeoutMs', (timeoutMs) => client.watch({ key: 'k', timeoutMs })[Symbol.asyncIterator]().next()],
  ['from', (from) => client.watch({ key: 'k', from })[Symbol.asyncIterator]().next()],
  ['ttlMs', (ttlMs) => client.register('k', 'v', { ttlMs })],
  ['ttlMs', (ttlMs) => client.elect('bad', { ttlMs })],
  ['ttlMs', (ttlMs) => client.transaction({ changes: [], ttlMs })],
  ['slots', (slots) => client.lock('bad', { slots })],
  ['waitMs', (waitMs) => client.lock('bad', { waitMs })],
  [
    'expectIndex',
    (expectIndex) => client.changeConfiguration({ voters: [], learners: [], expectIndex, isForced: false }),
  ],
  ['timeoutMs', (timeoutMs) => server.command(PUT, { timeoutMs })],
  ['timeoutMs', (timeoutMs) => server.commands([{ command: PUT, place: undefined }], { timeoutMs }).next()],
  ['timeoutMs', (timeoutMs) => server.query(Buffer.from('get k'), 'linearizable', { timeoutMs })],
  ['from', (from) => server.watch({ type: 'prefix', prefix: '' }, { from })],
  ['from', (from) => server.readLog(from)],
  ['port', (port) => httpTransport(create({}), { port })],
  ['heartbeatMs', (heartbeatMs) => create({ timing: { ...DEFAULT_TIMING, heartbeatMs } })],
  ['not a valid id', (id) => create({ id })],
  ['not a valid id', (id) => client.transferLeadership(id)],
])('refuses what is not a number: %s (%#)', async ([name, call]) => {
  for (const value of ['5s', '', Number.NaN, -1, true])
    await expect(async () => call(untyped(value))).rejects.toMatchObject({
      code: 'usage',
      message: expect.stringContaining(name),
    });
});

describe('an argument that plain JavaScript omits', () => {
  const nothing = untyped(undefined);

  it.for<readonly [string, () => unknown]>([
    ['both voters and learners', () => server.changeConfiguration(untyped({ voters: [{ id: '1', url }] }))],
    ['both voters and learners', () => client.changeConfiguration(untyped({ voters: [{ id: '1', url }] }))],
    ['both voters and learners', () => server.changeConfiguration(nothing)],
    ['no field "dryRun"', () => client.changeConfiguration(untyped({ voters: [], learners: [], dryRun: true }))],
    ['voters must be an array', () => server.changeConfiguration(untyped({ voters: [url], learners: [] }))],
    ['learners must be an array', () => server.changeConfiguration(untyped({ voters: [], learners: null }))],
    ['members must be an array', () => create({}).setConfiguration(nothing)],
    ['id of a node is missing', () => server.reserveStop(nothing)],
    ['id of a node is missing', () => createServer(nothing)],
    ['watch needs', () => server.watch(nothing)],
    ['httpTransport needs', () => httpTransport(create({}), nothing)],
    ['needs a dataDir', () => startAlone(create({ dataDir: undefined }))],
  ])('is named: %s (%#)', async ([text, call]) => {
    await expect(async () => call()).rejects.toMatchObject({ code: 'usage', message: expect.stringContaining(text) });
  });

  it('is named in a series of commands', async () => {
    await expect(server.commands(untyped([{}])).next()).rejects.toMatchObject({ code: 'bad-request' });
  });

  it('is tolerated if an earlier release tolerated it', async () => {
    expect((await server.readLog(nothing)).entries[0]).toMatchObject({ index: 1 });
    await server.command(untyped('put sent as-text'));
    expect(await client.get('sent')).toBe('as-text');
    // The only voter has no other voter to choose.
    await expect(server.transferLeadership(untyped(undefined))).rejects.toThrow('there is no other voter');
    const withoutApply = create({ dataDir: temporaryDirectory(), apply: undefined });
    await startAlone(withoutApply);
    await eventually('it leads', () => withoutApply.status().role === 'leader' || undefined);
    await expect(withoutApply.command(PUT)).rejects.toThrow('needs the option apply');
  });

  function startAlone(alone: Server): Promise<void> {
    onTestFinished(() => alone.stop());
    new LocalHub().connect(alone);
    alone.setConfiguration([localPeer(alone)]);
    return alone.start();
  }
});

it('refuses a rounded id, and a timing that cannot work', () => {
  expect(() => create({ id: 2 ** 60 })).toThrow('not a valid id');
  expect(() => create({ timing: { ...DEFAULT_TIMING, heartbeatMs: '1000' } })).toThrow('heartbeatMs <');
});

it('reads or refuses the timeout of a call to the node in this process', async () => {
  await using node = await startNode({ machine: queue, dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  await expect(node.commands.add('mail', { timeoutMs: untyped('soon') })).rejects.toMatchObject({ code: 'usage' });
  await node.commands.add('mail', { timeoutMs: untyped('60000') });
  expect(await node.queries.size()).toBe(1);
});
