import { setImmediate } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { PlainAdapter } from '../../src/machines/plain/plain-adapter.ts';
import { toMachine } from '../../src/machines/to-machine.ts';
import { BackupReplay } from '../../src/operate/backup/replay.ts';
import { systemClock } from '../../src/raft/clock.ts';
import { logIndex } from '../../src/raft/model/brands.ts';
import { createConfiguration } from '../../src/raft/model/configuration.ts';
import { Applier, createInitialPosition } from '../../src/raft/runtime/applier.ts';
import { SessionMachine } from '../../src/raft/sessions/session-machine.ts';
import type { StateMachine } from '../../src/raft/state-machine.ts';
import { latch } from '../support/latch.ts';
import { UNUSED_SNAPSHOTS, UNUSED_STORE } from '../support/unused-store.ts';

const INDEX = logIndex(5);
const LARGE = new Uint8Array(32 * 1024 * 1024 + 1);
const START = createInitialPosition(createConfiguration({ voters: [] }));
const PLAIN: StateMachine = {
  apply: (_index, command) => command,
  query: (query) => query,
  snapshot: () => Uint8Array.of(1),
  restore: () => {},
};
const state = Buffer.concat([...(new SessionMachine(toMachine(PLAIN)).snapshot() ?? [])]);
const SNAPSHOT = { info: { ...START, index: INDEX, clusterId: 'cluster' }, state, bytes: state.length };

function createGuard(methods: object) {
  const logger = { info: vi.fn(), warn: vi.fn() };
  const timers = new Set<() => void>();
  const after = (_delayMs: number, callback: () => void) => {
    timers.add(callback);
    return () => void timers.delete(callback);
  };
  const guard = new PlainAdapter({ ...PLAIN, ...methods }, { logger, clock: { ...systemClock, after } });
  return { guard, timers, warn: logger.warn };
}

it.each([Buffer.from('abc'), Uint8Array.of(1, 2, 3), Buffer.alloc(5_000, 1)])(
  'gives apply and canGrow a copy of the same class (%#)',
  (command) => {
    const original = Uint8Array.prototype.slice.call(command);
    const change = (bytes: Uint8Array) => {
      expect(bytes).toStrictEqual(original);
      return bytes.fill(0);
    };
    const { guard, warn } = createGuard({ apply: (_: number, bytes: Uint8Array) => change(bytes), canGrow: change });
    guard.canGrow(command);
    guard.apply(INDEX, command, 0, 0);
    expect(command).toStrictEqual(original);
    expect(warn).not.toHaveBeenCalled();
  },
);

it('packs small commands that a machine keeps into shared memory', () => {
  const memories = new Set<unknown>();
  const { guard } = createGuard({ apply: (_: number, command: Uint8Array) => memories.add(command.buffer) });
  for (let i = 0; i < 256; i++) guard.apply(INDEX, new Uint8Array(32), 0, 0);
  expect(memories.size).toBeLessThanOrEqual(2);
});

it('trusts a large snapshot, unless it comes from a generator', () => {
  expect([...(createGuard({ snapshot: () => LARGE }).guard.snapshot()?.chunks ?? [])][0] === LARGE).toBe(true);
  function* generate() {
    yield LARGE;
  }
  const pauses = [() => [LARGE].values(), () => generate()].map((snapshot) => {
    const { guard } = createGuard({ snapshot });
    const taken = guard.snapshot();
    const chunks = taken?.chunks ?? [];
    const pausesAtFirst = taken?.read === 'paused';
    expect(Buffer.concat([...chunks]).length).toBe(LARGE.length);
    return [pausesAtFirst, taken?.read === 'paused'];
  });
  expect(pauses).toEqual([
    [true, false],
    [true, true],
  ]);
});

it("does not pause for the store's own snapshot", () => {
  const machine = new SessionMachine(toMachine(new (class extends KvMachine {})()));
  expect(machine.takeSnapshot()?.read).toBe('freely');
});

it('warns again if snapshot fails after it has recovered', () => {
  const results = ['text', 'text', Uint8Array.of(1), 'text'];
  const { guard, warn } = createGuard({ snapshot: () => results.shift() });
  while (results.length > 0) guard.hash();
  expect(warn).toHaveBeenCalledTimes(2);
});

it('warns of a hash that is a field', () => {
  const logger = { info: vi.fn(), warn: vi.fn() };
  const ledger = Object.assign({ ...PLAIN }, { hash: 'c0ffee' as never });
  expect(toMachine(ledger, { logger, clock: systemClock }).hash()).toBeUndefined();
  expect(logger.warn).toHaveBeenCalledWith(expect.stringContaining("machine's hash"));
});

it('warns of a slow restore, and shows no state meanwhile', async () => {
  const { open, opened } = latch();
  const { guard, timers, warn } = createGuard({ restore: () => opened, hash: () => 1 });
  const restored = guard.restore(state, INDEX);
  for (const timer of timers) timer();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('restore has not finished'));
  expect(() => guard.query(state)).toThrow('restore');
  expect(guard.hash()).toBeUndefined();
  open();
  await restored;
  expect([timers.size, guard.hash()]).toEqual([0, 1]);
});

it("loads a leader's snapshot only after a pause, and awaits restore", async () => {
  const [restoring, installed] = [latch(), latch()];
  const restore = vi.fn(() => restoring.opened);
  const machine = new SessionMachine(toMachine({ ...PLAIN, restore }));
  const ignore = () => {};
  const applier = new Applier(
    {
      store: { ...UNUSED_STORE, read: async () => [] },
      snapshots: { ...UNUSED_SNAPSHOTS, newest: async () => SNAPSHOT },
      check: { onEntryApplied: ignore, onBatchApplied: ignore, onSnapshotRestored: ignore },
      ...{ machine, clock: systemClock, startPosition: START },
    },
    { onEntryApplied: ignore, onBatchApplied: ignore, onFailure: ignore, onSnapshotRestored: installed.open },
  );
  const resume = applier.pause();
  applier.advance({ from: logIndex(1), through: INDEX, entries: null });
  await setImmediate();
  expect(restore).not.toHaveBeenCalled();
  resume();
  await setImmediate();
  expect([restore.mock.calls.length, applier.lastApplied, machine.canSnapshot]).toEqual([1, 0, false]);
  restoring.open();
  await installed.opened;
  expect([applier.lastApplied, machine.canSnapshot]).toEqual([INDEX, true]);
});

it('lets the backup tools wait for an async restore, even if no entry follows', async () => {
  let hash = 0;
  const restore = async () => {
    await setImmediate();
    hash = 7;
  };
  const create = () => ({ ...PLAIN, restore, hash: () => hash });
  expect((await BackupReplay.load(SNAPSHOT, { name: 'custom', create })).stateHash).toBe(7);
});

it.each([function* () {}, async function* () {}])(
  'stops if restore is a generator, which restores nothing',
  (restore) => {
    expect(() => createGuard({ restore }).guard.restore(state, INDEX)).toThrow(
      "The machine's restore failed: it is a generator",
    );
  },
);

it.each([Symbol('text'), Object.create(null)])('names the method of an error whose message is not text', (message) => {
  const restore = () => {
    throw Object.assign(new Error(), { message });
  };
  expect(() => createGuard({ restore }).guard.restore(state, INDEX)).toThrow("The machine's restore failed");
});

it("does not pause for the store's own snapshot, if an override only passes it on", () => {
  class Logged extends KvMachine {
    override snapshot() {
      return super.snapshot();
    }
  }
  const machine = new SessionMachine(toMachine(new Logged()));
  expect(machine.takeSnapshot()?.read).toBe('freely');
});
