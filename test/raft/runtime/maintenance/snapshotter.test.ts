import { expect, it, vi } from 'vitest';
import { systemClock } from '../../../../src/raft/clock.ts';
import { resetPeers } from '../../../../src/raft/core/peers.ts';
import { isSendingSnapshot } from '../../../../src/raft/core/snapshots.ts';
import type { CoreState } from '../../../../src/raft/core/state.ts';
import { INDEX_ZERO, logIndex, term } from '../../../../src/raft/model/brands.ts';
import type { SnapshotStore } from '../../../../src/raft/ports.ts';
import { createInitialPosition } from '../../../../src/raft/runtime/applier.ts';
import { FreeSpace, Snapshotter, type SnapshotterDeps } from '../../../../src/raft/runtime/maintenance/snapshotter.ts';
import { restoredCore } from '../../../support/restored-core.ts';
import { UNUSED_SNAPSHOTS, UNUSED_STORE, unused } from '../../../support/unused-store.ts';

const APPLIED_INDEX = logIndex(9);

function createSnapshotter(
  core: CoreState,
  snapshots: Partial<SnapshotStore>,
  canSnapshot = true,
  deps: Partial<SnapshotterDeps> = {},
) {
  const logger = { info: vi.fn(), warn: vi.fn() };
  const position = { ...createInitialPosition(core.configuration), index: APPLIED_INDEX };
  const applier = { appliedBytes: 0, applyTimeMs: 0, position, copyBlockingSnapshot: unused };
  const snapshotter = new Snapshotter({
    core,
    driver: { enqueue: () => {} },
    applier,
    machine: { canSnapshot, isSnapshotBlocking: false, snapshot: () => [], stateBytes: 0, commandSet: undefined },
    snapshots: { ...UNUSED_SNAPSHOTS, ...snapshots },
    freeSpace: new FreeSpace({ store: { ...UNUSED_STORE, logBytes: () => 0 }, freeBytes: async () => 2 ** 40 }, logger),
    clusterId: 'cluster',
    clock: systemClock,
    logger,
    logBytesMin: 1,
    lastSnapshotBytes: 1,
    ...deps,
  });
  return { snapshotter, logger, applier };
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
  await vi.waitFor(() => expect(logger.warn).toHaveBeenCalledOnce(), { timeout: 60_000 });
  // After a failure, only the periodic check tries again.
  snapshotter.replaceNewest();
  expect(save).toHaveBeenCalledOnce();
  await snapshotter.checkSpace();
  await vi.waitFor(() => expect(logger.info).toHaveBeenCalledOnce(), { timeout: 60_000 });
  await snapshotter.checkSpace();

  expect(save).toHaveBeenCalledTimes(2);
});

it('replaces a missing snapshot once, even before the core knows of the new one', async () => {
  const core = setSnapshot(restoredCore({ size: 3, entries: 10 }), 7);
  const save = vi.fn(async () => ({ bytes: 1, coveredThrough: INDEX_ZERO }));
  save.mockRejectedValueOnce(new Error('No space left'));
  const exists = async (index: number) => index === APPLIED_INDEX;
  const { snapshotter, logger } = createSnapshotter(core, { save, exists });

  await snapshotter.checkFile();
  await vi.waitFor(() => expect(logger.warn).toHaveBeenCalledTimes(2), { timeout: 60_000 });
  await snapshotter.checkFile();
  await snapshotter.checkSpace();
  await vi.waitFor(() => expect(logger.info).toHaveBeenCalledOnce(), { timeout: 60_000 });
  await snapshotter.checkFile();

  expect(logger.warn.mock.calls.flat()).toEqual([
    expect.stringContaining('missing'),
    expect.stringContaining('No space'),
  ]);
  expect(save).toHaveBeenCalledTimes(2);
});

it('warns once if a migration cannot be saved, and retries until it is', async () => {
  const save = vi.fn(async () => ({ bytes: 1, coveredThrough: INDEX_ZERO }));
  save.mockRejectedValueOnce(new Error('No space left'));
  const determinism = { hasDiffered: true, replay: { isReplaying: false, endWindow: () => {} } };
  const core = restoredCore({ size: 3, entries: 10 });
  const { snapshotter, logger, applier } = createSnapshotter(core, { save }, true, { determinism, logBytesMin: 100 });
  applier.appliedBytes = 1;

  snapshotter.onMigrated(APPLIED_INDEX);
  await snapshotter.checkSpace();
  await snapshotter.checkSpace();
  expect(logger.warn.mock.calls).toEqual([[expect.stringContaining('Keep "previous"')]]);
  determinism.hasDiffered = false;
  for (let check = 0; check < 10; check++) await snapshotter.checkSpace();

  expect(save).toHaveBeenCalledTimes(2);
});

const isNeverFound = async () => false;

it.each([
  { title: 'it is still being installed', index: 10, exists: isNeverFound },
  { title: 'the machine cannot save one', index: 7, exists: isNeverFound, canSnapshot: false },
  { title: 'its directory cannot be listed', index: 7, exists: () => Promise.reject(new Error('EMFILE')) },
  { title: 'a newer one has just replaced it', index: 7, exists: isNeverFound, nextIndex: 8 },
])('does not report a snapshot as missing if $title', async ({ index, exists, canSnapshot, nextIndex }) => {
  const core = setSnapshot(restoredCore({ size: 3, entries: 10 }), index);
  const { snapshotter, logger } = createSnapshotter(core, { exists }, canSnapshot);

  const check = snapshotter.checkFile();
  setSnapshot(core, nextIndex ?? index);
  await check;

  expect(logger.warn).not.toHaveBeenCalled();
});

it('does not report a snapshot as missing during a save, which may have just deleted it', async () => {
  const core = setSnapshot(restoredCore({ size: 3, entries: 10 }), 7);
  const save = vi.fn<SnapshotStore['save']>(() => new Promise(() => {}));
  const { snapshotter, logger, applier } = createSnapshotter(core, { exists: isNeverFound, save });
  applier.appliedBytes = 100;
  snapshotter.takeIfDue();
  expect(save).toHaveBeenCalledOnce();

  await snapshotter.checkFile();

  expect(logger.warn).not.toHaveBeenCalled();
});
