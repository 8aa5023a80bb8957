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

it('gives each command a buffer of its own', () => {
  const sizes: number[] = [];
  const { guard } = createGuard({ apply: (_: number, command: Uint8Array) => sizes.push(command.buffer.byteLength) });
  for (const command of [new Uint8Array(32), Buffer.from('abc')]) guard.apply(INDEX, command, 0, 0);
  expect(sizes).toEqual([32, 3]);
});

it.each([
  ['bytes', () => LARGE, 2 ** 40, 'freely'],
  ['bytes that do not fit twice', () => LARGE, 2 ** 20, 'paused'],
  ['an iterator', () => [LARGE].values(), 2 ** 40, 'paused'],
])('copies a large snapshot of %s, or pauses for it, unless it is immutable', (_, snapshot, freeBytes, read) => {
  using _noContainer = vi.spyOn(process, 'constrainedMemory').mockReturnValue(0);
  using _spy = vi.spyOn(process, 'availableMemory').mockReturnValue(freeBytes);
  const taken = createGuard({ snapshot }).guard.snapshot();
  const chunks = [...(taken?.chunks ?? [])];
  expect([taken?.read, Buffer.concat(chunks).length]).toEqual([read, LARGE.length]);
  expect(chunks.some(({ buffer }) => buffer === LARGE.buffer)).toBe(false);

  const declared = createGuard({ snapshot, hasImmutableSnapshots: true }).guard.snapshot();
  expect([declared?.read, [...(declared?.chunks ?? [])][0] === LARGE]).toEqual(['freely', true]);
});

it('logs a long pause with its remedy', () => {
  const { guard, timers, warn } = createGuard({ snapshot: () => [state, state].values() });
  for (const _ of guard.snapshot()?.chunks ?? []) for (const timer of timers) timer();
  expect(warn).toHaveBeenCalledWith(expect.stringContaining('hasImmutableSnapshots'));
  expect(timers.size).toBe(0);
});

it('refuses a restore that returns its state instead of setting it', async () => {
  const returning = createGuard({ restore: (bytes: Uint8Array) => bytes }).guard;
  expect(() => returning.restore(Uint8Array.of(2), INDEX)).toThrow('restore failed: it returned a value');
  expect(returning.restore(Uint8Array.of(1), INDEX)).toBeUndefined();
  const promising = createGuard({ restore: async (bytes: Uint8Array) => bytes }).guard;
  await expect(promising.restore(Uint8Array.of(2), INDEX)).rejects.toThrow('it returned a value');

  let bytes: Uint8Array = Uint8Array.of(1);
  const setting = createGuard({ snapshot: () => bytes, restore: (each: Uint8Array) => (bytes = each) }).guard;
  expect(setting.restore(Uint8Array.of(2), INDEX)).toBeUndefined();

  const counter = { ...PLAIN, step: 2, restore: (bytes: Uint8Array) => bytes[0] };
  expect(() => toMachine(counter).restore(Uint8Array.of(2), INDEX)).toThrow('it returned a value');

  // An older format can hold the same state.
  const queue = { ...PLAIN, jobs: [], restore: (): unknown => (queue.jobs = []) };
  expect(toMachine(queue).restore(Uint8Array.of(2), INDEX)).toBeUndefined();
});

it('refuses a subclass of the store that would lose data', () => {
  class Short extends KvMachine {
    override apply(index: typeof INDEX, command: Uint8Array) {
      return super.apply(index, command);
    }
  }
  class Complete extends KvMachine {
    override apply(...args: Parameters<KvMachine['apply']>) {
      return super.apply(...args);
    }
  }
  class Adding extends KvMachine {
    override snapshot() {
      return [...super.snapshot(), Uint8Array.of(1)];
    }
  }
  class Removing extends Adding {
    override restore(bytes: Uint8Array, index: typeof INDEX) {
      return super.restore(bytes.subarray(0, -1), index);
    }
  }
  const [put, seeded] = [Buffer.from('put a 1'), new Complete()];
  seeded.apply(INDEX, put);

  expect(() => toMachine(new Short()).apply(INDEX, put, 4, 1)).toThrow('apply of this subclass');
  expect(() => toMachine(seeded).apply(INDEX, put, 4, 1)).not.toThrow();
  expect(() => toMachine(new Adding())).toThrow('but not restore');
  expect(() => toMachine(new Removing())).not.toThrow();
});

it.each(['not JSON', 'null', '{"from":0,"to":7,"amount":1}', '{"from":0,"to":1,"amount":-1}', '{"from":"length"}'])(
  'the example machine refuses %s',
  async (command) => {
    const bank = (await import(new URL('../../examples/bank-machine.js', import.meta.url).href)).createMachine();
    const responses = [bank.apply(INDEX, Buffer.from(command)), bank.query()];
    expect(responses.map((bytes) => Buffer.from(bytes).toString())).toEqual(['"invalid"', '[100,100,100]']);
  },
);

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
