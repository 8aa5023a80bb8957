import { expect, it, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { LOCK_WAITS_MAX } from '../../../src/lib/limits.ts';
import { LeaseExpiry } from '../../../src/machines/kv/lease-expiry.ts';
import { LeaseTable } from '../../../src/machines/kv/lease-table.ts';
import { LockWaiters } from '../../../src/machines/kv/lock-waits.ts';
import { logIndex, term } from '../../../src/raft/model/brands.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { measureHeap } from '../../support/heap.ts';
import { unused } from '../../support/unused-store.ts';

it('a leader keeps no deadlines of leases that were released', async () => {
  const clock = new SimClock();
  const leaseTable = new LeaseTable();
  const core = { role: 'leader', currentTerm: term(1) } as const;
  const expiry = new LeaseExpiry({ core, clock, machine: { leaseTable }, propose: unused });
  expiry.syncWithLeadership();
  const before = measureHeap();
  for (let index = 1; index <= 200_000; index++) {
    const entry = { index, timeMs: 0 };
    leaseTable.begin({ ttlMs: 60_000 }, entry);
    expiry.onEntryApplied(logIndex(index));
    leaseTable.end(requirePresent(leaseTable.leases.get(index), 'the lease'), entry);
  }
  await clock.run(100);

  expect(measureHeap() - before).toBeLessThan(2 * 1024 * 1024);
  expiry.stop();
});

it('a new leader takes over many leases in several turns, and expires them all', async () => {
  const clock = new SimClock();
  const leaseTable = new LeaseTable();
  const count = 25_000;
  for (let index = 1; index <= count; index++) leaseTable.begin({ ttlMs: 1_000 }, { index, timeMs: 0 });
  const lookUp = vi.spyOn(leaseTable.leases, 'get');
  const expiry = new LeaseExpiry({
    core: { role: 'leader', currentTerm: term(1) },
    clock,
    machine: { leaseTable },
    async propose(command) {
      const lease = requirePresent(leaseTable.leases.get(JSON.parse(decodeUtf8(command)).lease), 'the lease');
      leaseTable.end(lease, { index: 0, timeMs: 0 });
      return { index: logIndex(1), term: term(1), response: command };
    },
  });
  expiry.syncWithLeadership();
  expect(lookUp.mock.calls.length).toBeLessThan(count / 2);
  lookUp.mockRestore();
  await clock.run(990);
  expect(leaseTable.leases.size).toBe(count);
  await clock.run(5_000);
  expect(leaseTable.leases.size).toBe(0);
  expiry.stop();
});

it('a snapshot of leases copies no lease up front, and ignores later commands', () => {
  const leaseTable = new LeaseTable();
  const count = 100_000;
  for (let index = 1; index <= count; index++) {
    leaseTable.begin({ ttlMs: 1_000, isForKeys: true }, { index, timeMs: 0 });
    leaseTable.attach(`key${index}`, index);
  }
  const before = measureHeap();
  const saved = leaseTable.saveLazily();
  expect(measureHeap() - before).toBeLessThan(count * 32);
  leaseTable.attach('key1', 2);
  expect([...saved].slice(0, 2).map(({ id, keys }) => [id, ...keys])).toEqual([
    [1, 'key1'],
    [2, 'key2'],
  ]);
  expect(leaseTable.save()[0]).toMatchObject({ id: 2, keys: ['key2', 'key1'] });
});

it('a node lets only so many requests wait for a lock, but still answers its holder', async () => {
  const leaseTable = new LeaseTable();
  const claim = { lock: 'job', owner: 'ann', slots: 1 };
  for (const index of [1, 2]) leaseTable.begin({ ttlMs: 60_000, claim }, { index, timeMs: 0 });
  const getLastApplied = () => logIndex(2);
  const waits = new LockWaiters({ clock: new SimClock(), machine: { leaseTable }, getLastApplied });
  for (let count = 0; count < LOCK_WAITS_MAX; count++) void waits.waitWhileQueued(2, 1_000);

  const [waiter, holder] = [waits.waitWhileQueued(2, 1_000), waits.waitWhileQueued(1, 1_000)];
  waits.stop();
  await expect(waiter).rejects.toMatchObject({ code: 'too-many' });
  await expect(holder).resolves.toBeUndefined();
});
