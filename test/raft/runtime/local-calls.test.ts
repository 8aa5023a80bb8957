import { describe, expect, it, vi } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import { DEFAULT_TIMING } from '../../../src/raft/model/timing.ts';
import { LOCAL, type RequestOptions } from '../../../src/raft/service.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const GET = encodeUtf8('get a');

const toValue = (response: Uint8Array | undefined) => response && JSON.parse(decodeUtf8(response)).value;

async function startCluster() {
  const queriedNodes: string[] = [];
  const readIndex = vi.fn();
  const cluster = new SimCluster({
    createTaps: () => [{ onReadRequestReceived: readIndex }],
    seed: 1,
    size: 3,
    network: { delayMsMin: 1, delayMsMax: 1, lossProbability: 0 },
    diskMsMax: 1,
    limits: { segmentBytesMax: 4096, segmentFillBytes: 1024 },
    snapshotLogBytesMin: 750,
    createMachine: (_, { id }) =>
      new (class extends KvMachine {
        override query(query: Uint8Array) {
          queriedNodes.push(id);
          return super.query(query);
        }
      })(),
  });
  for (const node of cluster.nodes) cluster.start(node);
  const leader = await nextLeader(cluster);
  const followers = cluster.nodes.filter((node) => node !== leader);
  const follower = followers[0] ?? expect.unreachable();
  const local = serverOf(follower)[LOCAL];
  const settle = <T>(promise: Promise<T>) => outcomeOf(cluster, promise);
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const put = (text: string, node = leader) => settle(serverOf(node).command(encodeUtf8(`put ${text}`)));
  const read = (options: RequestOptions = {}) => local.query(GET, options).then(toValue);
  const send = (sequence: number, options: RequestOptions = {}) => {
    const place = { session: decodeSessionId(new Uint8Array(16)), sequence, acknowledgedBelow: 1, openedAt: 0 };
    return local.command(encodeUtf8(`put b ${sequence}`), { ...options, place });
  };
  const isolate = (node: SimNode | undefined) => {
    cluster.isLinkBlocked = (from, to) => from === node || to === node;
  };
  const watch = async (node = follower) => {
    const opening = serverOf(node)[LOCAL].watch(GET, {});
    await settle(opening);
    const { next, close } = await opening;
    let last: Uint8Array | undefined;
    const nextValue = async () => {
      last = await next(last);
      return toValue(last);
    };
    return { next: nextValue, close };
  };
  await idle(500);
  await put('a first');
  return {
    cluster,
    leader,
    follower,
    followers,
    queriedNodes,
    readIndex,
    settle,
    idle,
    put,
    read,
    send,
    isolate,
    watch,
  };
}

describe('the queries of a follower', () => {
  it('run there, and share a read index only if they precede its request', async () => {
    const { follower, queriedNodes, readIndex, settle, idle, read } = await startCluster();
    const early = [read(), read()];
    await idle(1);
    expect(await settle(Promise.all([...early, read()]))).toEqual(['first', 'first', 'first']);
    expect(readIndex).toHaveBeenCalledTimes(2);
    expect(queriedNodes).toEqual([follower.id, follower.id, follower.id]);
  });

  it('do not wait for a heartbeat after a write', async () => {
    const { cluster, followers, settle, put } = await startCluster();
    for (const node of followers) {
      await put(`a ${node.id}`);
      const startMs = cluster.clock.nowMs();
      expect(await settle(serverOf(node)[LOCAL].query(GET, {}).then(toValue))).toBe(node.id);
      expect(cluster.clock.nowMs() - startMs).toBeLessThan(DEFAULT_TIMING.heartbeatMs / 2);
    }
  });

  it('go to the leader while the follower cannot catch up', async () => {
    const { leader, follower, queriedNodes, settle, put, read } = await startCluster();
    follower.isDiskHung = true;
    for (let count = 1; count <= 100; count++) await put(`a ${count}`);
    expect(await settle(read())).toBe('100');
    expect(queriedNodes).toEqual([leader.id]);
  });
});

describe('the calls of a follower that share a request', () => {
  it('keep their own timeouts and signals', async () => {
    const { cluster, leader, settle, idle, read, send } = await startCluster();
    // Commands wait unsent until the leader has answered a first batch.
    await settle(Promise.all([send(4), send(5)]));
    const controller = new AbortController();
    cluster.pause(leader);
    const outcomes = [{ timeoutMs: 10 }, { signal: controller.signal }, {}]
      .flatMap((options, position) => [read(options), send(position + 1, options).then(() => 'done')])
      .map((call) => call.catch(({ code }) => code));
    await idle(100);
    controller.abort();
    cluster.resume(leader);
    const gaveUp = ['no-leader', 'outcome-unknown'];
    expect(await settle(Promise.all(outcomes))).toEqual([...gaveUp, ...gaveUp, 'first', 'done']);
  });

  it('are applied once if the leader dies before it responds', async () => {
    const { cluster, leader, follower, settle, idle, send } = await startCluster();
    const lastIndex = serverOf(leader).lastLogPosition().index;
    const indexes = Promise.all([1, 2].map(async (sequence) => (await send(sequence)).index));
    await cluster.clock.run(
      cluster.clock.nowMs() + 1_000,
      () => serverOf(follower).lastLogPosition().index > lastIndex,
    );
    cluster.kill(leader);
    expect(await settle(indexes)).toEqual([lastIndex + 1, lastIndex + 2]);
    await idle(100);
    expect(cluster.applied.filter(({ node, index }) => node === follower.id && index > lastIndex)).toHaveLength(2);
  });
});

describe('a watched query', () => {
  it('runs once for all its watchers, wakes them only for a change, and stops with the last', async () => {
    const { queriedNodes, idle, put, watch } = await startCluster();
    const watches = [await watch(), await watch()];
    for (const { next } of watches) expect(await next()).toBe('first');
    const values = Promise.all(watches.map(({ next }) => next()));
    for (const text of ['other key', 'a second']) await put(text).then(() => idle(100));
    expect(await values).toEqual(['second', 'second']);
    for (const { close } of watches) close();
    await put('a third').then(() => idle(100));
    expect(queriedNodes).toHaveLength(3);
  });

  it('outlasts an idle cluster, a pause and an election', async () => {
    const { cluster, leader, follower, settle, idle, put, watch } = await startCluster();
    const { next } = await watch();
    await next();
    await idle(15_000);
    cluster.pause(follower);
    await idle(15_000);
    cluster.resume(follower);
    cluster.kill(leader);
    await put('a second', await nextLeader(cluster, leader));
    expect(await settle(next())).toBe('second');
  });

  it('shows the state of an installed snapshot', async () => {
    const { cluster, follower, settle, idle, put, isolate, watch } = await startCluster();
    const { next } = await watch();
    await next();
    isolate(follower);
    await idle(6_000);
    for (let count = 0; count < 100; count++) await put(count === 20 ? 'a second' : `b ${'x'.repeat(200)}`);
    isolate(undefined);
    expect(await settle(next())).toBe('second');
    const appliedThere = cluster.applied.filter(({ node }) => node === follower.id);
    expect(appliedThere.map(({ command }) => decodeUtf8(command)).join()).not.toContain('second');
  });

  it.each(['leader', 'follower'] as const)('fails on a %s that stays cut off', async (role) => {
    const { settle, isolate, watch, ...nodes } = await startCluster();
    const { next } = await watch(nodes[role]);
    await next();
    isolate(nodes[role]);
    expect(await settle(next())).toBe('no-leader');
  });
});
