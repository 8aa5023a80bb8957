import { expect, it } from 'vitest';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvHistory } from '../../../src/machines/kv/kv-history.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { LEASE_LEVEL } from '../../../src/raft/model/level.ts';
import { measureHeap } from '../../support/heap.ts';

const COUNT = 8_000;

/** What the heap may grow by besides the state: compiled code, and the work of the test runner. */
const NOISE_BYTES = 2 * 1024 * 1024;

const ttlMs = 60_000;
/** One character beyond Latin-1 doubles the memory of a text. */
const wide = (n: number) => `${n}€`.padEnd(254, 'x');
const put = (key: string, value = '') => ({ op: 'put', key, value });
const lock = (name: string, owner: string) => ({ op: 'lock', lock: name, owner, ttlMs, wait: true });

function applyAll(machine: KvMachine, commands: readonly (object | string)[], after: number): void {
  for (const [at, command] of commands.entries()) {
    const text = typeof command === 'string' ? command : JSON.stringify(command);
    machine.apply(logIndex(after + at + 1), encodeUtf8(text), LEASE_LEVEL, Date.UTC(2026, 0) + after);
  }
}

it.each<[string, (n: number) => readonly (object | string)[]]>([
  ['locks with short names', (n) => [lock(`${n}`, 'ann')]],
  ['locks with long names', (n) => [lock(wide(n), wide(n))]],
  ['waiters', (n) => [lock(wide(0), wide(n))]],
  ['keys with a lease', (n) => [put(wide(n)), { op: 'txn', changes: [put(wide(n))], ttlMs }]],
  ['keys and values beyond Latin-1', (n) => [put(wide(n), wide(n))]],
  ['keys that had a long value', (n) => [`put a/long/key/${n} ${'x'.repeat(2_000)}`, `put a/long/key/${n} x`]],
  ['a key that is written again and again', (n) => [put('key', `${n}`.padEnd(2_000))]],
])('the size of the state covers the heap of %s', (_, commandsFor) => {
  const before = measureHeap();
  const machine = new KvMachine(new KvHistory({ bytesMax: 10_000 }));
  for (let n = 0; n < COUNT; n++) applyAll(machine, commandsFor(n), 2 * n);

  expect(measureHeap() - before).toBeLessThan(machine.stateBytes + NOISE_BYTES);
});

it('the size of leases is the same after a restore, and zero when all have ended', () => {
  const machine = new KvMachine();
  const release = (lease: number) => ({ op: 'release', lease });
  const attach = { op: 'txn', changes: [put('€')], lease: 2 };
  applyAll(machine, [lock('€', 'ann'), lock('€', 'bob'), lock('€', 'cy'), attach, release(1)], 0);
  const restored = new KvMachine();
  restored.restore(concatBytes([...machine.snapshot()]), logIndex(5));
  expect(restored.stateBytes).toBe(machine.stateBytes);

  applyAll(machine, [release(3), release(2)], 5);
  expect(machine.stateBytes).toBe(0);
});
