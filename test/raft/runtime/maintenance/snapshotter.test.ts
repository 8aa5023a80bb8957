import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/raft/clock.ts';
import { resetPeers } from '../../../../src/raft/core/peers.ts';
import { isSendingSnapshot } from '../../../../src/raft/core/snapshots.ts';
import type { CoreState } from '../../../../src/raft/core/state.ts';
import { INDEX_ZERO, logIndex, term } from '../../../../src/raft/model/brands.ts';
import type { SnapshotStore } from '../../../../src/raft/ports.ts';
import { createInitialPosition } from '../../../../src/raft/runtime/applier.ts';
import { FreeSpace, Snapshotter } from '../../../../src/raft/runtime/maintenance/snapshotter.ts';
import { restoredCore } from '../../../support/restored-core.ts';
import { UNUSED_SNAPSHOTS, UNUSED_STORE, unused } from '../../../support/unused-store.ts';

const APPLIED_INDEX = logIndex(9);

function createSnapshotter(core: CoreState, snapshots: Partial<SnapshotStore>, canSnapshot = true) {
  const logger = { info: vi.fn(), warn: vi.fn() };
  const position = { ...createInitialPosition(core.configuration), index: APPLIED_INDEX };
  const snapshotter = new Snapshotter({
    core,
    driver: { enqueue: () => {} },
    applier: { appliedBytes: 0, position, copyBlockingSnapshot: unused },
    machine: { canSnapshot, isSnapshotBlocking: false, snapshot: () => [], stateBytes: 0 },
    snapshots: { ...UNUSED_SNAPSHOTS, ...snapshots },
    freeSpace: new FreeSpace({ store: { ...UNUSED_STORE, logBytes: () => 0 }, freeBytes: async () => 2 ** 40 }, logger),
    clusterId: 'cluster',
    clock: systemClock,
    logger,
    logBytesMin: 1,
    lastSnapshotBytes: 1,
  });
  return { snapshotter, logger };
}

function setSnapshot(core: CoreState, index: number): CoreState {
  core.snapshot = { ...createInitialPosition(core.configuration), clusterId: 'cluster', index: logIndex(index) };
  return core;
}

it('replaces a damaged snapshot even while a peer is receiving it, and retries until that works', async () => {
  const core = restoredCore({ size: 3, entries: 10 });
  core.role = 'leader';
  resetPeers(core);
  for (const progress of core.peers.values())
    progress.snapshot = { index: logIndex(9), term: term(1), receivedBytes: 1, progressMs: core.nowMs };
  expect(isSendingSnapshot(core)).toBe(true);
  const save = vi.fn(async () => ({ bytes: 1, coveredThrough: INDEX_ZERO }));
  save.mockRejectedValueOnce(new Error('No space left'));
  const { snapshotter, logger } = createSnapshotter(core, { save });

  snapshotter.replaceNewest();
  await vi.waitFor(() => expect(logger.warn).toHaveBeenCalledOnce());
  // After a failure, only the periodic check tries again.
  snapshotter.replaceNewest();
  expect(save).toHaveBeenCalledOnce();
  await snapshotter.checkSpace();
  await vi.waitFor(() => expect(logger.info).toHaveBeenCalledOnce());
  await snapshotter.checkSpace();

  expect(save).toHaveBeenCalledTimes(2);
});

it('replaces a missing snapshot once, even before the core knows of the new one', async () => {
  const core = setSnapshot(restoredCore({ size: 3, entries: 10 }), 7);
  const save = vi.fn(async () => ({ bytes: 1, coveredThrough: INDEX_ZERO }));
  save.mockRejectedValueOnce(new Error('No space left'));
  const read = async (index: number) => new Uint8Array(index === APPLIED_INDEX ? 1 : 0);
  const { snapshotter, logger } = createSnapshotter(core, { save, read });

  await snapshotter.checkFile();
  await vi.waitFor(() => expect(logger.warn).toHaveBeenCalledTimes(2));
  await snapshotter.checkFile();
  await snapshotter.checkSpace();
  await vi.waitFor(() => expect(logger.info).toHaveBeenCalledOnce());
  await snapshotter.checkFile();

  expect(logger.warn.mock.calls.flat()).toEqual([
    expect.stringContaining('missing'),
    expect.stringContaining('No space'),
  ]);
  expect(save).toHaveBeenCalledTimes(2);
});

const readNothing = async () => new Uint8Array(0);

it.each([
  { title: 'it is still being installed', index: 10, read: readNothing },
  { title: 'the machine cannot save one', index: 7, read: readNothing, canSnapshot: false },
  { title: 'it cannot be opened', index: 7, read: () => Promise.reject(new Error('EMFILE')) },
  { title: 'a newer one has just replaced it', index: 7, read: readNothing, nextIndex: 8 },
])('does not report a snapshot as missing if $title', async ({ index, read, canSnapshot, nextIndex }) => {
  const core = setSnapshot(restoredCore({ size: 3, entries: 10 }), index);
  const { snapshotter, logger } = createSnapshotter(core, { read }, canSnapshot);

  const check = snapshotter.checkFile();
  setSnapshot(core, nextIndex ?? index);
  await check;

  expect(logger.warn).not.toHaveBeenCalled();
});
