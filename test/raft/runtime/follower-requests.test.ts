import { describe, expect, it, vi } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { RaftError } from '../../../src/lib/errors.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { type CommandOptions, type QueryOptions, SENDER } from '../../../src/raft/service.ts';
import type { SimClusterOptions } from '../../../src/testing/sim/cluster.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';
import { sessionId } from '../sessions/sessions.ts';

class OwnQueries extends KvMachine {
  override query(query: Uint8Array) {
    return super.query(query);
  }
}

async function start(roundTripMs = 2, options: Partial<SimClusterOptions> = {}) {
  const network = { delayMsMin: roundTripMs / 2, delayMsMax: roundTripMs / 2, lossProbability: 0 };
  const readIndex = vi.fn();
  const createTaps = () => [{ onReadRequestReceived: readIndex }];
  const { cluster, leader } = await calmCluster(3, { network, createTaps, ...options });
  const follower = cluster.nodes.find((node) => node !== leader) ?? expect.unreachable();
  const settle = <T>(promise: Promise<T>) => outcomeOf(cluster, promise);
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const put = (text: string) => settle(serverOf(leader).command(encodeUtf8(`put ${text}`)));
  const query = (text: string, queryOptions: QueryOptions = {}) =>
    serverOf(follower)
      .query(encodeUtf8(text), 'linearizable', queryOptions)
      .then((response) => JSON.parse(decodeUtf8(response)));
  const read = (queryOptions?: QueryOptions) => query('get a', queryOptions).then(({ value }) => value);
  const send = (text: string, commandOptions?: CommandOptions) =>
    serverOf(follower)
      .command(encodeUtf8(text), commandOptions)
      .then(
        ({ index }) => index,
        ({ code }) => code,
      );
  /** In simulated time. */
  const measureMs = async (work: Promise<unknown>) => {
    const startMs = cluster.clock.nowMs();
    await settle(work);
    return cluster.clock.nowMs() - startMs;
  };
  await idle(1_500);
  await put('a first');
  await idle(500);
  const forwarded = vi.spyOn(serverOf(leader), 'query');
  return { cluster, leader, follower, settle, idle, put, query, read, send, measureMs, forwarded, readIndex };
}

describe('a follower answers reads of the store', () => {
  it('with one read index for all that precede its request', async () => {
    const { settle, idle, query, read, forwarded, readIndex } = await start();
    const early = [
      read(),
      read({ timeoutMs: 1_000 }),
      query('{"op":"list","prefix":""}').then(({ items }) => items[0].value),
    ];
    await idle(1);

    expect(await settle(Promise.all([...early, read()]))).toEqual(['first', 'first', 'first', 'first']);
    expect(readIndex).toHaveBeenCalledTimes(2);
    expect(forwarded).not.toHaveBeenCalled();
  });

  it('with a write that it did not know to be committed', async () => {
    const { settle, put, read, forwarded } = await start();
    await put('a second');

    expect(await settle(read())).toBe('second');
    expect(forwarded).not.toHaveBeenCalled();
  });

  it('within their own timeouts', async () => {
    const { cluster, leader, settle, read } = await start();
    cluster.pause(leader);
    const patient = read();

    expect(await settle(read({ timeoutMs: 10 }))).toBe('unreachable');
    expect(await settle(patient)).toBe('first');
  });

  it('but not while it is cut off', async () => {
    const { cluster, follower, settle, put, read } = await start();
    cluster.isLinkBlocked = (from, to) => from === follower || to === follower;
    await put('a second');

    expect(await settle(read())).toBe('unreachable');
  });

  it('but not from the state that it had before a pause and a snapshot', async () => {
    const limits = { segmentBytesMax: 4096, segmentFillBytes: 1024 };
    const { cluster, follower, settle, idle, put, read } = await start(2, { limits, snapshotLogBytesMin: 750 });
    cluster.pause(follower);
    await idle(6_000);
    for (let count = 0; count < 100; count++) await put(count === 20 ? 'a second' : `b ${'x'.repeat(200)}`);
    cluster.resume(follower);

    for (let count = 0; count < 50; count++) expect(await settle(read())).toBe('second');
    await idle(1_000);
    await put('b last').then(() => idle(100));
    expect(cluster.applied.findLast(({ node }) => node === follower.id)?.restoredAt).toBeGreaterThan(0);
  });
});

describe('a follower forwards', () => {
  it.each(['{"op":"renew","leases":[1]}', '{"op":"lease","lease":1}'])('%s', async (text) => {
    const { settle, query, forwarded } = await start();
    await settle(query(text));
    expect(forwarded).toHaveBeenCalledTimes(1);
  });

  it('reads while it lags, and only the first waits for it, for 100 ms', async () => {
    const { follower, settle, idle, put, read, measureMs, forwarded } = await start(80);
    follower.syncMs = 1_500;
    await put('a second');
    await idle(200);

    expect(await measureMs(read())).toBeLessThanOrEqual(100 + 2 * 80 + 40);
    expect(await measureMs(read())).toBeLessThanOrEqual(2 * 80 + 40);
    expect(forwarded).toHaveBeenCalledTimes(2);
    await idle(4_000);
    expect(await settle(read())).toBe('second');
    expect(forwarded).toHaveBeenCalledTimes(2);
  });

  it('the reads that are in progress when it stops', async () => {
    const { follower, settle, idle, read } = await start(80);
    const value = read();
    await idle(10);
    void serverOf(follower).stop();
    expect(await settle(value)).toBe('first');
  });

  it.each([
    { syncMs: 0, count: 0 },
    { syncMs: 50, count: 5 },
  ])('$count of 5 reads that follow a write, if a sync takes $syncMs ms more', async ({ syncMs, count }) => {
    const { follower, settle, idle, put, read, measureMs, forwarded } = await start();
    follower.syncMs = syncMs;
    // The follower first measures its disk and the way to the leader.
    for (let round = 0; round < 5; round++) await put('b warm').then(() => idle(200));
    await settle(read());

    for (let round = 0; round < 5; round++) {
      await put(`a ${round}`);
      const value = read();
      expect(await measureMs(value)).toBeLessThan(15);
      expect(await value).toBe(`${round}`);
      await idle(200);
      // With nothing left to write, the disk does not matter.
      expect(await settle(read())).toBe(`${round}`);
    }
    expect(forwarded).toHaveBeenCalledTimes(count);
  });

  it('no read for a write that is on its disk sooner than the leader would answer', async () => {
    const { follower, settle, put, read, forwarded } = await start(20);
    follower.syncMs = 35;
    await settle(read());
    await put('a second');

    expect(await settle(read())).toBe('second');
    expect(forwarded).not.toHaveBeenCalled();
  });

  it.each(['get large', 'nonsense'])("a batch of a user's queries in two steps: %s", async (text) => {
    const { put, query, measureMs, forwarded } = await start(80, { createMachine: () => new OwnQueries() });
    await put(`large ${'x'.repeat(70_000)}`);
    const options = { [SENDER]: { client: 'client', batch: { bytes: 0, computeMs: 0 } } };

    const tookMs = await measureMs(Promise.allSettled(Array.from({ length: 20 }, () => query(text, options))));
    expect(forwarded).toHaveBeenCalledTimes(20);
    expect(tookMs).toBeLessThan(3 * 2 * 80);
  });
});

describe('the commands that a follower forwards together', () => {
  const place = { session: sessionId(1), sequence: 1, acknowledgedBelow: 1, openedAt: 0 };

  it('keep their order, and fail alone', async () => {
    const { leader, settle, send } = await start();
    const { index } = serverOf(leader).lastLogPosition();
    vi.spyOn(serverOf(leader), 'command').mockRejectedValueOnce(new RaftError('state-full', 'Full.'));
    const outcomes = [
      send('put b 0'),
      send('delete b', { lacksAdmin: true }),
      send('{"op":"release","lease":1,"lock":"raft/stop/1"}', { lacksAdmin: true }),
      send('put b 1', { place }),
      send('put b 1', { place }),
      send('put b 2'),
    ];

    const expected = ['state-full', index + 1, 'not-permitted', index + 2, index + 2, index + 4];
    expect(await settle(Promise.all(outcomes))).toEqual(expected);
  });

  it('are sent to the next leader only if they have a session', async () => {
    const { cluster, leader, follower, settle, send } = await start();
    const { index } = serverOf(leader).lastLogPosition();
    const outcomes = Promise.all([send('put b 1'), send('put b 2', { place })]);
    await cluster.clock.run(
      cluster.clock.nowMs() + 1_000,
      () => serverOf(follower).lastLogPosition().index > index + 1,
    );
    cluster.kill(leader);
    await nextLeader(cluster, leader);

    expect(await settle(outcomes)).toEqual(['outcome-unknown', index + 2]);
    expect(cluster.applied.filter((each) => each.node === follower.id && each.index > index)).toHaveLength(2);
  });
});
