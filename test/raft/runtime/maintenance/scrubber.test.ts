import { expect, it, vi } from 'vitest';
import { RaftError } from '../../../../src/lib/errors.ts';
import { systemClock } from '../../../../src/raft/clock.ts';
import { logIndex } from '../../../../src/raft/model/brands.ts';
import { Scrubber } from '../../../../src/raft/runtime/maintenance/scrubber.ts';
import { unused } from '../../../support/unused-store.ts';

/** Runs one pass over a log that cannot be read, and returns the failures that the scrubber reports. */
async function scrubUnreadableLog(isFindable: () => Promise<boolean>): Promise<readonly unknown[]> {
  const onFailure = vi.fn();
  const scrubber: Scrubber = new Scrubber({
    store: {
      firstIndex: () => logIndex(1),
      isFindable,
      read: () => Promise.reject(new RaftError('damaged', 'The segment is damaged.')),
    },
    snapshots: {
      scrub: async () => {
        scrubber.stop();
        return true;
      },
    },
    clock: { ...systemClock, after: (_, callback) => systemClock.after(0, callback) },
    logger: { info: unused, warn: unused },
    snapshotter: { replaceDamaged: unused },
    onFailure,
  });
  await scrubber.start();
  return onFailure.mock.calls.flat();
}

it('a damaged log stops the node, even if its directory cannot be listed', async () => {
  expect(await scrubUnreadableLog(async () => true)).toMatchObject([{ code: 'damaged' }]);
  expect(await scrubUnreadableLog(() => Promise.reject(new Error('EMFILE')))).toMatchObject([{ code: 'damaged' }]);
});

it('a deleted log does not stop the node, whose state may be the last copy', async () => {
  expect(await scrubUnreadableLog(async () => false)).toEqual([]);
});
