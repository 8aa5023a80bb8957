import { expect, it, onTestFinished } from 'vitest';
import { TOUCH_LEVEL } from '../../../../src/raft/model/level.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { type Call, encodeCalls } from '../incident-log.ts';
import { Inspected } from '../inspected.ts';

it('shows a new deadline as a change, with its time', async () => {
  const startMs = Date.UTC(2030, 0, 1);
  const commands = [
    { op: 'put', key: 'a', value: '5' },
    { op: 'increment', key: 'a', max: 5, ttlMs: 1_000, startMs },
    { op: 'touch', key: 'a', ttlMs: 2_000, startMs },
    { op: 'txn', changes: [{ op: 'touch', key: 'a' }], ttlMs: 3_000, startMs },
    { op: 'touch', key: 'missing', ttlMs: 1, startMs },
    { op: 'increment', key: 'a', by: -1, min: 5, ttlMs: 1, startMs },
  ];
  await using dir = await TempDir.make();
  const calls = commands.map((command): Call => [undefined, command]);
  const log = await dir.write('a.log', encodeCalls(calls, TOUCH_LEVEL));
  const screen = await Inspected.open(log, { columns: 100, rows: 40 });
  onTestFinished(() => screen.close());

  expect(screen.frame.match(/no change: \w+ "\w+"/g)).toEqual(['no change: touch "missing"', 'no change: incr "a"']);
  await screen.press('g<down>');
  for (const second of [1, 2, 3]) {
    await screen.press('<down>');
    expect(screen.frame).toContain(`same value, new deadline: 2030-01-01T00:00:0${second}.000Z`);
  }
});
