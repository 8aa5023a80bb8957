import { expect, it } from 'vitest';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { attachStore, KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { TimedTable } from '../../../src/machines/kv/timed-table.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { DEADLINE_LEVEL } from '../../../src/raft/model/level.ts';

const AT_MS = 1_800_000_000_000;

it('times a restored store in steps, and each key once, whatever is written in between', () => {
  const machine = new KvMachine();
  const apply = (index: number, changes: object[]) =>
    machine.apply(logIndex(index), encodeUtf8(JSON.stringify({ op: 'txn', changes })), DEADLINE_LEVEL, 1);
  const put = (key: string, lifetime: object) => ({ op: 'put', key, value: '', ...lifetime });
  apply(
    1,
    Array.from({ length: 5_000 }, (_, i) => put(`${i}`, { expiresAtMs: AT_MS })),
  );
  const turns: (() => void)[] = [];
  const table = new TimedTable(
    attachStore(machine, () => 0),
    { nowMs: () => 0, soon: (work) => turns.push(work) },
  );
  const countDue = () =>
    table.timers.selectDue({ nowMs: 0, passedMs: AT_MS, notPassedMs: AT_MS }, Infinity).timers.size;
  expect([table.isComplete, countDue()]).toEqual([true, 5_000]);

  machine.restore(concatBytes([...machine.snapshot()]), logIndex(1));
  expect([table.isComplete, countDue()]).toEqual([false, 2_000]);
  apply(2, [
    put('0', {}),
    put('4997', { keepTtl: true }),
    put('4998', { expiresAtMs: AT_MS + 1 }),
    { op: 'delete', key: '4999' },
  ]);
  for (const turn of turns) turn();

  expect([table.isComplete, countDue()]).toEqual([true, 4_997]);
});
