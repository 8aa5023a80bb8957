import { beforeEach, describe, expect, it } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { SimCoordinator } from '../../../src/testing/sim/clients/coordinator.ts';
import type { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { calmCluster, nextLeader, outcomeOf, serverOf, valueAt } from '../../support/sim-scenario.ts';

const ttlMs = 3_000;

let cluster: SimCluster;
let leader: SimNode;
/** `ann` reaches the cluster only while `isConnected`. */
let isConnected: boolean;
let ann: SimCoordinator;
let bob: SimCoordinator;

async function start(size: number): Promise<void> {
  ({ cluster, leader } = await calmCluster(size));
  isConnected = true;
  ann = new SimCoordinator(cluster, () => (isConnected ? cluster.findLeader() : undefined));
  bob = new SimCoordinator(cluster);
  await run(1_500);
}

beforeEach(() => start(3));

const now = () => cluster.clock.nowMs();
const run = (ms: number) => cluster.clock.run(now() + ms);
const put = (key: string) => ({ op: 'put', key, value: 'v' }) as const;
const renewal = (id: number) => encodeUtf8(`{"op":"renew","leases":[${id}]}`);

async function result<T>(promise: Promise<T>): Promise<T> {
  await outcomeOf(cluster, promise);
  return await promise;
}

describe('a lock', () => {
  it('is held through a change of leader, and renewals write nothing', async () => {
    const lock = await result(ann.lock('job', { ttlMs }));
    cluster.kill(leader);
    const next = await nextLeader(cluster, leader);
    await run(5 * ttlMs);

    expect(lock.signal.aborted).toBe(false);
    expect(getNodeStatus(next)?.lastIndex).toBe(lock.token + 1);
    expect(await outcomeOf(cluster, bob.lock('job', { waitMs: 0 }))).toBe('answered-no');
  });

  it('is given up by a holder that is cut off, a third of its time before the next one gets it', async () => {
    const beganMs = now();
    const lock = await result(ann.elect('job', { ttlMs }));
    isConnected = false;
    const next = bob.elect('job');
    await cluster.clock.run(now() + ttlMs, () => lock.signal.aborted);
    expect(now() - beganMs).toBeCloseTo(2_000, -2);
    expect(lock.signal.reason.code).toBe('lease-lost');

    expect((await result(next)).token).toBeGreaterThan(lock.token);
    expect(now() - beganMs - ttlMs).toSatisfy((lateMs: number) => lateMs >= 0 && lateMs < 150);
  });

  it('gets its full time again from a new leader', async () => {
    await result(ann.lock('job', { ttlMs }));
    ann.close();
    await run(2_000);
    cluster.kill(leader);
    await nextLeader(cluster, leader);
    const electedMs = now();

    await result(bob.elect('job'));
    expect(now() - electedMs - ttlMs).toSatisfy((lateMs: number) => lateMs >= 0 && lateMs < 150);
  });

  it('is given up after the machine of its holder has slept', async () => {
    const lock = await result(ann.lock('job', { ttlMs }));
    cluster.clock.wallMs = () => now() + 60_000;
    await run(250);
    expect(lock.signal.aborted).toBe(true);
  });

  it('is still waited for after an outage that cost the place in the queue', async () => {
    const held = await result(bob.lock('job'));
    const waiting = ann.lock('job', { ttlMs });
    await run(100);
    isConnected = false;
    await run(3 * ttlMs);
    isConnected = true;
    await result(held.release());

    expect((await result(waiting)).signal.aborted).toBe(false);
  });

  it('has no queue when those in it have given up', async () => {
    await result(bob.lock('job'));
    const cancel = new AbortController();
    const cancelled = ann.lock('job', { signal: cancel.signal, onWait: () => cancel.abort() });

    expect(await outcomeOf(cluster, cancelled)).toBe('stopping');
    expect(await outcomeOf(cluster, ann.lock('job', { waitMs: 500 }))).toBe('answered-no');
    expect(await result(ann.locks())).toMatchObject([{ name: 'job', waiting: 0 }]);
  });

  it('is listed beyond the first page', async () => {
    await result(Promise.all(Array.from({ length: 250 }, (_, i) => ann.lock(`${i % 2}/${i}`))));
    expect(await result(bob.locks('0/'))).toHaveLength(125);
  });
});

describe('a renewal', () => {
  it('is not confirmed while the end of its lease waits for the disks', async () => {
    const { id } = await result(ann.lease({ ttlMs }));
    ann.close();
    for (const node of cluster.nodes) node.diskMsMax = 40;
    await cluster.clock.run(now() + 2 * ttlMs, () => getNodeStatus(leader)?.lastIndex === id + 1);

    expect(JSON.parse(decodeUtf8(await result(bob.query(renewal(id))))).ended).toEqual([id]);
  });

  it('is refused to a client that may only read, and without the leader', async () => {
    const server = serverOf(leader);
    expect(await outcomeOf(cluster, server.query(renewal(1), 'linearizable', { isReadOnly: true }))).toBe(
      'not-permitted',
    );
    expect(await outcomeOf(cluster, server.query(renewal(1), 'stale'))).toBe('bad-request');
  });
});

describe('a key with a lease that nobody renews', () => {
  async function putLeased(key: string, leaseTtlMs: number): Promise<void> {
    const grant = encodeUtf8(JSON.stringify({ op: 'grant', ttlMs: leaseTtlMs }));
    await ann.transaction({ changes: [put(key)], lease: (await serverOf(leader).command(grant)).index });
  }

  it('outlives a pause of the leader, and then expires', async () => {
    await start(1);
    await result(putLeased('a', ttlMs));
    cluster.pause(leader);
    await run(60_000);
    cluster.resume(leader);
    await run(2_000);
    expect(await valueAt(leader, 'a')).toBe('v');
    await run(1_000);
    expect(await valueAt(leader, 'a')).toBeUndefined();
  });

  it('expires with thousands of others, after more than a minute', async () => {
    await start(1);
    await result(Promise.all(Array.from({ length: 2_500 }, (_, i) => putLeased(`${i}`, 70_000))));
    await run(69_900);
    expect(serverOf(leader).stats().leases).toBe(2_500);
    await run(500);
    expect(serverOf(leader).stats().leases).toBe(0);
  });

  it('that is registered comes back after an outage, and goes when it is released', async () => {
    const states: string[] = [];
    const registration = await result(ann.register('a', 'v', { ttlMs, onChange: (state) => states.push(state) }));
    const values: unknown[] = [];
    for (isConnected of [true, false, true]) {
      await run(2 * ttlMs);
      values.push(await valueAt(leader, 'a'));
    }
    await result(registration.release());

    expect([...values, await valueAt(leader, 'a')]).toEqual(['v', undefined, 'v', undefined]);
    expect([...new Set(states)]).toEqual(['lost', 'written']);
  });

  it('that is registered comes back when another client has taken it along', async () => {
    await result(ann.register('a', 'ann', { ttlMs }));
    await result((await result(bob.register('a', 'bob'))).release());
    await run(ttlMs);
    expect([await valueAt(leader, 'a'), serverOf(leader).stats().leases]).toEqual(['ann', 1]);
  });
});

it('a watch gets the changes of a transaction together', async () => {
  for (const keys of [
    ['k/a', 'other'],
    ['k/b', 'k/c'],
  ])
    await result(ann.transaction({ changes: keys.map(put) }));
  const watch = await serverOf(leader).watch({ type: 'prefix', prefix: 'k/' }, { from: logIndex(1) });

  expect((await watch.next())?.changes).toHaveLength(3);
});
