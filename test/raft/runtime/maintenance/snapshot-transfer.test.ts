import { expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { systemClock } from '../../../../src/raft/clock.ts';
import type { Input } from '../../../../src/raft/core/inputs.ts';
import type { InstallSnapshot } from '../../../../src/raft/core/messages.ts';
import { logIndex, nodeId, term } from '../../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../../src/raft/model/configuration.ts';
import { SnapshotTransfer } from '../../../../src/raft/runtime/maintenance/snapshot-transfer.ts';
import { restoredCore } from '../../../support/restored-core.ts';
import { UNUSED_SNAPSHOTS, unused } from '../../../support/unused-store.ts';

const SNAPSHOT = {
  clusterId: 'cluster',
  index: logIndex(9),
  term: term(1),
  timeMs: null,
  configuration: { index: logIndex(0), configuration: createConfiguration({ voters: [] }) },
};

/** A node without a log that receives snapshot 9. Writes wait for `finishWrite`. */
function receiver(received = async () => SNAPSHOT) {
  const inputs: Input[] = [];
  let finishWrite = (): void => unused();
  const receive = () =>
    new Promise<void>((resolve) => {
      finishWrite = resolve;
    });
  const transfer = new SnapshotTransfer({
    core: restoredCore({ size: 3, entries: 0 }),
    clusterId: 'cluster',
    snapshots: { ...UNUSED_SNAPSHOTS, receive, received },
    clock: systemClock,
    freeSpace: { bytes: 2 ** 40, measure: async () => {} },
    conflictGuard: { mayReplaceLog: true },
    logger: { info: () => {}, warn: unused },
    driver: { enqueue: (input) => inputs.push(input) },
  });
  /** Returns where the next part has to begin. */
  const store = async (leader: string, offset: number, data: string): Promise<number> => {
    const message: InstallSnapshot = {
      type: 'installSnapshot',
      term: term(2),
      leaderId: nodeId(leader),
      offset,
      data: encodeUtf8(data),
      lastIncludedIndex: logIndex(9),
      lastIncludedTerm: term(1),
    };
    return (await transfer.storeChunk(message)).offset;
  };
  return { inputs, store, finishWrite: () => finishWrite() };
}

it('a snapshot is installed when its empty last part arrives', async () => {
  const { inputs, store, finishWrite } = receiver();
  const first = store('2', 0, 'abc');
  finishWrite();
  expect(await first).toBe(3);
  expect(await store('2', 0, 'abc')).toBe(3);
  expect(inputs).toEqual([]);
  expect(await store('2', 3, '')).toBe(3);
  expect(inputs).toEqual([{ type: 'snapshotReceived', snapshot: SNAPSHOT }]);
});

it('a new leader begins again, even if a part of the last one is still being written', async () => {
  const { store, finishWrite } = receiver();
  const first = store('2', 0, 'abc');
  expect(await store('3', 0, 'defg')).toBe(0);
  finishWrite();
  expect(await first).toBe(3);
  const again = store('3', 0, 'defg');
  finishWrite();
  expect(await again).toBe(4);
});

it('the transfer begins again after a failed sync, although a second sync would succeed', async () => {
  const { inputs, store, finishWrite } = receiver(vi.fn(async () => SNAPSHOT).mockRejectedValueOnce(new Error('EIO')));
  const first = store('2', 0, 'abc');
  finishWrite();
  await first;
  await expect(store('2', 3, '')).rejects.toThrow('EIO');
  expect(await store('2', 3, '')).toBe(0);
  expect(inputs).toEqual([]);
});
