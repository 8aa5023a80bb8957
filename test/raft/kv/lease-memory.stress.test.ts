import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { LOCK_WAITS_MAX } from '../../../src/lib/limits.ts';
import { LeaseExpiry } from '../../../src/raft/kv/lease-expiry.ts';
import { LeaseTable } from '../../../src/raft/kv/lease-table.ts';
import { LockWaiters } from '../../../src/raft/kv/lock-waits.ts';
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
