import { beforeEach, describe, expect, it } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { SimCoordinator } from '../../../src/testing/sim/clients/coordinator.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf, valueAt } from '../../support/sim-scenario.ts';

/** Both clients use the same names and times, so only the cluster can tell their leases apart. */
const TTL = { ttlMs: 20_000 } as const;
const OPTIONS = { ...TTL, owner: 'same' } as const;
const RENEWAL_MS = 5_000;

let cluster: SimCluster;
let node: SimNode;
/** `ann` has her leases from before the cluster loses its data, and reaches it only while `isConnected`. */
let ann: SimCoordinator;
let bob: SimCoordinator;
let isConnected: boolean;

const run = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
const put = (key: string, value = 'v') => ({ op: 'put', key, value }) as const;

async function result<T>(promise: Promise<T>): Promise<T> {
  await outcomeOf(cluster, promise);
  return await promise;
}

async function start(): Promise<void> {
  for (const each of cluster.nodes) cluster.start(each);
  node = await nextLeader(cluster);
  await run(1_500);
}

/** Runs `between` before `ann` reaches the cluster again. */
async function replaceData<T>(between: () => Promise<T>, files?: ReadonlyMap<string, Uint8Array>): Promise<T> {
  isConnected = false;
  cluster.replaceDisk(node, files);
  await start();
  const made = await between();
  isConnected = true;
  return made;
}

/** Joins a queue, and tells whether it has got the lock. */
async function queue(client: SimCoordinator): Promise<() => boolean> {
  let isHeld = false;
  void client.lock('job', OPTIONS).then(() => {
    isHeld = true;
  });
  await run(100);
  return () => isHeld;
}

beforeEach(async () => {
  cluster = new SimCluster({
    seed: 1,
    size: 1,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    snapshotLogBytesMin: 5_000,
    createMachine: () => new KvMachine(),
  });
  isConnected = true;
  ann = new SimCoordinator(cluster, () => (isConnected ? node : undefined));
  bob = new SimCoordinator(cluster);
  await start();
});

describe('a lock of a cluster that was set up again', () => {
  async function lockTwice() {
    const old = await result(new SimCoordinator(cluster, () => (isConnected ? node : undefined)).lock('job', OPTIONS));
    const next = await replaceData(() => result(bob.lock('job', OPTIONS)));
    expect(next).toMatchObject({ id: old.id, token: old.token });
    return { old, next };
  }

  it('is lost at its next renewal', async () => {
    const { old, next } = await lockTwice();
    await run(RENEWAL_MS);
    expect(old.signal.reason).toMatchObject({ code: 'lease-lost' });
    expect(next.signal.aborted).toBe(false);
  });

  it('is not released for its new holder', async () => {
    const { old } = await lockTwice();
    expect(await result(old.release())).toBe(true);
    expect(await result(bob.locks())).toHaveLength(1);
  });

  it('is not given to a waiter whose id its new holder has', async () => {
    await result(bob.lock('job', OPTIONS));
    const isHeld = await queue(new SimCoordinator(cluster, () => (isConnected ? node : undefined)));
    const next = await replaceData(async () => {
      await result(bob.command(encodeUtf8('put k v')));
      return await result(bob.lock('job', OPTIONS));
    });
    await run(RENEWAL_MS);
    expect([isHeld(), next.signal.aborted]).toEqual([false, false]);
  });
});

describe('in a cluster that was set up again', () => {
  it('a waiter joins the queue behind the one that has its id', async () => {
    await result(bob.lock('job', OPTIONS));
    const annHolds = await queue(ann);
    const bobHolds = await replaceData(async () => {
      const first = await result(bob.lock('job', OPTIONS));
      const isHeld = await queue(bob);
      await result(first.release());
      return isHeld;
    });
    await run(RENEWAL_MS);
    expect([annHolds(), bobHolds()]).toEqual([false, true]);
    expect(await result(bob.locks())).toMatchObject([{ waiting: 1 }]);
  });

  it('a former holder fails the condition on its token', async () => {
    const { name: lock, token } = await result(ann.lock('job', OPTIONS));
    await replaceData(() => result(bob.lock('job', OPTIONS)));
    const fenced = { conditions: [{ lock, token }], changes: [put('k')] };
    expect(await result(ann.transaction(fenced))).toEqual({ applied: false, failed: fenced.conditions });
    expect(await result(bob.transaction(fenced))).toMatchObject({ applied: true });
  });

  it('no key is attached to the lease of another client', async () => {
    const { id } = await result(ann.lease(TTL));
    expect(await replaceData(() => result(bob.lease(TTL)))).toMatchObject({ id });
    expect(await outcomeOf(cluster, ann.transaction({ changes: [put('k')], lease: id }))).toBe('lease-lost');
  });

  it('a registration is written again, and leaves the key of another client alone', async () => {
    const registration = await result(ann.register('ann', 'v', TTL));
    await replaceData(() => result(bob.register('bob', 'v', TTL)));
    await run(RENEWAL_MS);
    expect(await valueAt(node, 'ann')).toBe('v');
    await result(registration.release());
    expect([await valueAt(node, 'ann'), await valueAt(node, 'bob')]).toEqual([undefined, 'v']);
  });

  it('a client does not release its new lease in place of its old one', async () => {
    const old = await result(ann.lease(TTL));
    await replaceData(async () => {});
    expect(await result(ann.lease(TTL))).toMatchObject({ id: old.id });
    expect(old.signal.aborted).toBe(true);
    await result(old.release());
    expect(serverOf(node).stats().leases).toBe(1);
  });
});

it('a rollback keeps the leases of the copy, and takes away a lock that was granted after it', async () => {
  const lease = await result(ann.lease(TTL));
  const first = await result(bob.lock('job', OPTIONS));
  const waiting = ann.lock('job', OPTIONS);
  await run(100);
  const copy = node.disk.copyFiles();
  await result(first.release());
  const lock = await result(waiting);

  await replaceData(async () => {}, copy);
  await run(RENEWAL_MS);
  expect([lease.signal.aborted, lock.signal.aborted]).toEqual([false, true]);
});

it('leases, locks and waiters outlast a restart from a snapshot', async () => {
  const lease = await result(ann.lease(TTL));
  const first = await result(bob.lock('job', OPTIONS));
  const waiting = ann.lock('job', OPTIONS);
  for (let n = 0; n < 10; n++) await result(bob.transaction({ changes: [put('k', 'v'.repeat(5_000))] }));
  await run(1_000);
  cluster.kill(node);
  await start();
  await run(RENEWAL_MS);
  const answer = await result(bob.query(encodeUtf8(JSON.stringify({ op: 'lease', lease: lease.id }))));
  expect(JSON.parse(decodeUtf8(answer))).toEqual({ ok: true, found: true });

  expect([lease.signal.aborted, first.signal.aborted]).toEqual([false, false]);
  await result(first.release());
  expect(await result(waiting)).toMatchObject({ id: first.id + 1 });
});
