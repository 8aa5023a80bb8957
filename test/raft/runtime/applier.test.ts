import { expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { EchoMachine } from '../../../src/machines/echo-machine.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { type LogIndex, logIndex, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { type Entry, encodePayload } from '../../../src/raft/model/entry.ts';
import { Applier, createInitialPosition } from '../../../src/raft/runtime/applier.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import type { StateMachine } from '../../../src/raft/state-machine.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { UNUSED_SNAPSHOTS, UNUSED_STORE, unused } from '../../support/unused-store.ts';

/** An applier whose log store gives its entries when the test says so. */
function slowApplier(machine: StateMachine = new EchoMachine()) {
  const clock = new SimClock();
  const applied: LogIndex[] = [];
  let give: (entries: readonly Entry[]) => void = () => expect.unreachable('nothing is being read');
  const read = (): Promise<readonly Entry[]> =>
    new Promise((resolve) => {
      give = resolve;
    });
  const applier = new Applier(
    {
      store: { ...UNUSED_STORE, read },
      snapshots: UNUSED_SNAPSHOTS,
      machine: new SessionMachine(toMachine(machine)),
      clock,
      check: { onEntryApplied: () => {}, onBatchApplied: () => {}, onSnapshotRestored: () => {} },
      startPosition: createInitialPosition(createConfiguration({ voters: [] })),
    },
    {
      onEntryApplied: ({ index }) => applied.push(index),
      onBatchApplied: () => {},
      onSnapshotRestored: unused,
      onFailure: unused,
    },
  );
  const giveEntries = async (...indexes: readonly number[]) => {
    give(entriesAt(...indexes));
    await clock.run(clock.nowMs());
  };
  const commit = (from: number, through: number, entries: readonly Entry[] | null = null) =>
    applier.advance({ from: logIndex(from), through: logIndex(through), entries });
  const wait = (index: number) => applier.waitUntilApplied(logIndex(index), { timeoutMs: 1_000, signal: undefined });
  return { clock, applier, applied, commit, giveEntries, wait };
}

it('a read waits until the entry at its index is applied', async () => {
  const { applied, commit, giveEntries, wait } = slowApplier();
  commit(1, 2);
  const seen = wait(2).then(() => [...applied]);
  await giveEntries(1);
  await giveEntries(2);
  expect(await seen).toEqual([1, 2]);
});

it('a read is given up when its time is up', async () => {
  const { clock, commit, wait } = slowApplier();
  commit(1, 1);
  const refused = expect(wait(1)).rejects.toMatchObject({ code: 'unreachable' });
  await clock.run(1_000);
  await refused;
});

it('an applier that is stopped answers the reads that wait, and applies nothing more', async () => {
  const { applier, applied, commit, giveEntries, wait } = slowApplier();
  commit(1, 1);
  const refused = expect(wait(1)).rejects.toMatchObject({ code: 'stopping' });
  applier.stop();
  await refused;
  await giveEntries(1);
  expect(applied).toEqual([]);
});

it('entries that come with the commit are applied at once, without the log store', () => {
  const { applied, commit } = slowApplier();
  commit(1, 2, entriesAt(1, 2));
  commit(3, 3, entriesAt(3));
  expect(applied).toEqual([1, 2, 3]);
});

it('what is committed while the applier is behind is read from the log store, in order', async () => {
  const { applied, commit, giveEntries } = slowApplier();
  commit(1, 2);
  commit(3, 3, entriesAt(3));
  await giveEntries(1, 2);
  await giveEntries(3);
  expect(applied).toEqual([1, 2, 3]);
});

it('a long backlog is applied in parts, so that others get their turn', async () => {
  const { clock, applied, commit } = slowApplier();
  const indexes = Array.from({ length: 2_000 }, (_, i) => i + 1);
  commit(1, 2_000, entriesAt(...indexes));
  expect(applied.length).toBeLessThan(1_000);
  await clock.run(clock.nowMs());
  expect(applied).toEqual(indexes);
});

it('a batch of slow commands ends early, also for a built-in machine', async () => {
  const { clock, applied, commit } = slowApplier(new KvMachine());
  const nowMs = vi.spyOn(clock, 'nowMs').mockImplementation(() => applied.length * 6);
  commit(1, 4, entriesAt(1, 2, 3, 4));
  expect(applied).toEqual([1, 2]);
  nowMs.mockRestore();
  await clock.run(clock.nowMs());
  expect(applied).toEqual([1, 2, 3, 4]);
});

function entriesAt(...indexes: readonly number[]): readonly Entry[] {
  const command = encodePayload({ kind: 'command', command: encodeUtf8('a') });
  return indexes.map((index) => ({ index: logIndex(index), term: term(1), command }));
}
