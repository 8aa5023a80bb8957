import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  createClient,
  createServer,
  httpTransport,
  KvMachine,
  type RaftClient,
  type RaftNode,
  startNode,
} from '../../src/index.ts';
import { LIST_ITEMS_MAX } from '../../src/lib/limits.ts';
import { createInitialMember } from '../support/initial-member.ts';
import { queue } from '../support/queue-machine.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

let node: RaftNode;
let client: RaftClient;
let dataDir: string;

beforeAll(async () => {
  dataDir = mkdtempSync(join(tmpdir(), 'raft-test-'));
  node = await startNode({ dataDir, listen: '127.0.0.1:0' });
  client = createClient({ servers: node.url, timeoutMs: 60_000 });
});

afterAll(async () => {
  client.close();
  await node.stop();
  rmSync(dataDir, { recursive: true, force: true });
});

describe('the key-value methods of a client', () => {
  it('put, get and delete a key', async () => {
    expect(await client.get('a key')).toBeUndefined();
    const first = await client.put('a key', 'two\nlines');
    expect(await client.get('a key')).toBe('two\nlines');
    expect(await client.put('a key', '')).toEqual({ index: first.index + 1 });
    expect(await client.get('a key', { consistency: 'stale' })).toBe('');
    expect([await client.delete('a key'), await client.delete('a key')]).toEqual([true, false]);
  });

  it('watch each change of an entry with several', async () => {
    await client.put('watched/1', 'x');
    const { index } = await client.put('watched/2', 'x');
    await client.deletePrefix('watched/');
    const events = [];
    for await (const event of client.watch({ prefix: 'watched/', from: index + 1 }))
      if (events.push(event) === 2) break;
    expect(events.map(({ key, more }) => [key, more])).toEqual([
      ['watched/1', true],
      ['watched/2', undefined],
    ]);
  });

  it('list all pages in key order', async () => {
    const keys = Array.from({ length: LIST_ITEMS_MAX + 1 }, (_, i) => `list/${i}`);
    await client.put('other', 'x');
    for await (const _ of client.commands(keys.map((key) => `put ${key} ${key}!`)));
    expect([...(await client.list('list/'))]).toEqual(keys.toSorted().map((key) => [key, `${key}!`]));
    expect((await client.list(undefined, { consistency: 'stale' })).get('other')).toBe('x');
  });

  it('refuse what is not a string', async () => {
    const five = JSON.parse('5');
    for (const call of [
      client.put('n', five),
      client.put(five, 'v'),
      client.get(five),
      client.delete(five),
      client.list(five),
    ].map((each) => each.catch((error: unknown) => error)))
      expect(await call).toMatchObject({
        code: 'usage',
        message: expect.stringContaining('must be a string, not a number'),
      });
    expect(await client.get('n')).toBeUndefined();
  });

  it('send nothing to another machine', async () => {
    await using other = await startNode({ machine: queue, dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
    const { client } = other;
    for (const call of [
      () => client.put('k', 'v'),
      () => client.get('k'),
      () => client.delete('k'),
      () => client.list(),
    ])
      await expect(call()).rejects.toThrow(/runs .*queue.*, not .*key-value.*Nothing was sent/);
  });
});

describe('the end of a block with `using`', () => {
  it('releases a lease, a lock and a registration', async () => {
    {
      await using lease = await client.lease();
      await using _lock = await client.lock('using/lock');
      await using _registration = await client.register('using/registered', 'v');
      await client.transaction({ changes: [{ op: 'put', key: 'using/leased', value: 'v' }], lease: lease.id });
      expect([(await client.list('using/')).size, (await client.locks()).length]).toEqual([2, 1]);
    }
    expect([(await client.list('using/')).size, (await client.locks()).length]).toEqual([0, 0]);
  });

  it('closes a client', async () => {
    const leaseInBlock = async () => {
      using own = createClient({ servers: node.url });
      return await own.lease();
    };
    expect((await leaseInBlock()).signal.aborted).toBe(true);
  });

  it('stops a server', async () => {
    const server = createServer({ id: '1', dataDir: temporaryDirectory(), apply: new KvMachine() });
    {
      await using running = server;
      running.setConfiguration([{ id: server.id, url: await httpTransport(running, { port: 0 }) }]);
      await running.start();
    }
    expect(server.isRunning).toBe(false);
  });
});

it('an invalid request is reported as such, even before the cluster has enabled leases', async () => {
  // A new cluster enables them only once all members have run, and the third never does.
  const urls = (await reservePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const peers = urls.map((url, i) => `${i + 1}=${url}`);
  for (const id of ['1', '2']) {
    const dataDir = temporaryDirectory();
    await createInitialMember(dataDir, id, peers.join());
    const member = await startNode({ id, peers, dataDir });
    onTestFinished(() => member.stop());
  }
  using early = createClient({ servers: urls.slice(0, 2), timeoutMs: 60_000 });

  await expect(early.lock('a', { slots: 1_000 })).rejects.toMatchObject({
    code: 'machine-error',
    message: expect.stringContaining('"slots"'),
  });
});
