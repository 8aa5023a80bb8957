import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/raft/clock.ts';
import { resetPeers } from '../../../../src/raft/core/peers.ts';
import { isSendingSnapshot } from '../../../../src/raft/core/snapshots.ts';
import { INDEX_ZERO, logIndex, term } from '../../../../src/raft/model/brands.ts';
import { createInitialPosition } from '../../../../src/raft/runtime/applier.ts';
import { FreeSpace, Snapshotter } from '../../../../src/raft/runtime/maintenance/snapshotter.ts';
import { restoredCore } from '../../../support/restored-core.ts';
import { UNUSED_SNAPSHOTS, UNUSED_STORE, unused } from '../../../support/unused-store.ts';

it('replaces a damaged snapshot even while a peer is receiving it, and retries until that works', async () => {
  const core = restoredCore({ size: 3, entries: 10 });
  core.role = 'leader';
  resetPeers(core);
  for (const progress of core.peers.values())
    progress.snapshot = { index: logIndex(9), term: term(1), receivedBytes: 1, progressMs: core.nowMs };
  expect(isSendingSnapshot(core)).toBe(true);
  const save = vi.fn(async () => ({ bytes: 1, coveredThrough: INDEX_ZERO }));
  save.mockRejectedValueOnce(new Error('No space left'));
  const logger = { info: vi.fn(), warn: vi.fn() };
  const snapshotter = new Snapshotter({
    core,
    driver: { enqueue: () => {} },
    applier: { appliedBytes: 0, position: createInitialPosition(core.configuration), copyBlockingSnapshot: unused },
    machine: { canSnapshot: true, isSnapshotBlocking: false, snapshot: () => [], stateBytes: 0 },
    snapshots: { ...UNUSED_SNAPSHOTS, save },
    freeSpace: new FreeSpace({ store: { ...UNUSED_STORE, logBytes: () => 0 }, freeBytes: async () => 2 ** 40 }, logger),
    clusterId: 'cluster',
    clock: systemClock,
    logger,
    logBytesMin: 1,
    lastSnapshotBytes: 1,
  });

  snapshotter.replaceDamaged();
  await vi.waitFor(() => expect(logger.warn).toHaveBeenCalledOnce());
  // After a failure, only the periodic check tries again.
  snapshotter.replaceDamaged();
  expect(save).toHaveBeenCalledOnce();
  await snapshotter.checkSpace();
  await vi.waitFor(() => expect(logger.info).toHaveBeenCalledOnce());
  await snapshotter.checkSpace();

  expect(save).toHaveBeenCalledTimes(2);
});
