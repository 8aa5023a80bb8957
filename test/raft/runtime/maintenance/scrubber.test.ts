import { expect, it, vi } from 'vitest';
import { RaftError } from '../../../../src/lib/errors.ts';
import { systemClock } from '../../../../src/raft/clock.ts';
import { type LogIndex, logIndex, term } from '../../../../src/raft/model/brands.ts';
import { createInitialPosition } from '../../../../src/raft/runtime/applier.ts';
import { Scrubber, type ScrubberDeps } from '../../../../src/raft/runtime/maintenance/scrubber.ts';
import { restoredCore } from '../../../support/restored-core.ts';
import { unused } from '../../../support/unused-store.ts';

/** Runs one pass, and returns the failures that the scrubber reports. */
async function scrubOnce(
  { core, store }: Pick<ScrubberDeps, 'core' | 'store'>,
  onScrub: (indexMin?: LogIndex) => void = () => {},
): Promise<readonly unknown[]> {
  const onFailure = vi.fn();
  const scrubber: Scrubber = new Scrubber({
    core,
    store,
    snapshots: {
      scrub: async (_, indexMin) => {
        onScrub(indexMin);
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

function scrubUnreadableLog(isFindable: () => Promise<boolean>): Promise<readonly unknown[]> {
  const read = () => Promise.reject(new RaftError('damaged', 'The segment is damaged.'));
  return scrubOnce({
    core: { durableIndex: logIndex(1), snapshot: null },
    store: { firstIndex: () => logIndex(1), isFindable, read },
  });
}

it('a damaged log stops the node, even if its directory cannot be listed', async () => {
  expect(await scrubUnreadableLog(async () => true)).toMatchObject([{ code: 'damaged' }]);
  expect(await scrubUnreadableLog(() => Promise.reject(new Error('EMFILE')))).toMatchObject([{ code: 'damaged' }]);
});

it('a deleted log does not stop the node, whose state may be the last copy', async () => {
  expect(await scrubUnreadableLog(async () => false)).toEqual([]);
});

it('a pass reads the whole log and ends, even if entries keep arriving', async () => {
  const core = { durableIndex: logIndex(3), snapshot: null };
  const readIndexes: number[] = [];
  const read = async (index: LogIndex) => {
    readIndexes.push(index);
    core.durableIndex = logIndex(core.durableIndex + 1);
    return index > 10 ? [] : [{ index, term: term(1), command: new Uint8Array(0) }];
  };

  expect(await scrubOnce({ core, store: { firstIndex: () => logIndex(1), read } })).toEqual([]);
  expect(readIndexes).toEqual([1, 2, 3]);
});

it.each([
  { title: 'is required on disk', durableIndex: 7, isFindable: true, indexMin: 7 },
  { title: 'is not required while it is being installed', durableIndex: 6, isFindable: true, indexMin: 0 },
  { title: 'is not required once the log has been deleted', durableIndex: 7, isFindable: false, indexMin: 0 },
])('the newest snapshot $title', async ({ durableIndex, isFindable, indexMin }) => {
  const position = createInitialPosition(restoredCore({ size: 3, entries: 0 }).configuration);
  const snapshot = { ...position, clusterId: 'cluster', index: logIndex(7) };
  const core = { durableIndex: logIndex(durableIndex), snapshot };
  const store = { firstIndex: () => logIndex(8), read: unused, isFindable: async () => isFindable };
  const onScrub = vi.fn();

  await scrubOnce({ core, store }, onScrub);

  expect(onScrub.mock.calls).toEqual([[indexMin]]);
});
