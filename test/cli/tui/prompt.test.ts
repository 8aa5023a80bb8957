import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf, TIME_MS } from '../../inspect/entries.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { fixturePath, plainLog } from '../../logfmt/logs.ts';
import { Inspected } from './inspected.ts';

const SIZE = { columns: 80, rows: 24 };

describe('a line that is typed', () => {
  it.each([
    ['/abc<left><left>X', '/aX▏bc'],
    ['/abc<home>X<end>Y', '/XabcY▏'],
    ['/abc<left><backspace>', '/a▏c'],
    ['/abc<ctrl-a><delete><right>', '/b▏c'],
    ['/put key value<ctrl-w><ctrl-w>', '/put ▏'],
    ['/put key<left><left><ctrl-u>', '/▏ey'],
    ['/☃😀<left><left><right><backspace>', '/▏😀'],
    [`/${'x'.repeat(100)}end`, `…${'x'.repeat(75)}end▏`],
  ])('is edited as in a shell: %s', async (keys, shown) => {
    await using dir = await TempDir.make();
    const screen = await Inspected.open(await dir.write('a.log', encodeFrames(plainLog(3, 20))), SIZE);
    await screen.press(keys);
    expect(screen.frame.split('\n').at(-1)).toBe(shown);
  });

  it('brings back what was typed before; searches and filters have it in common', async () => {
    await using dir = await TempDir.make();
    const screen = await Inspected.open(await dir.write('a.log', encodeFrames(plainLog(3, 20))), SIZE);
    const last = () => screen.frame.split('\n').at(-1);
    await screen.press('/one<enter>&two<enter>&<enter>:3<enter>/one<enter>/new<up>');
    expect(last()).toBe('/one▏');
    await screen.press('<up><up><up>');
    expect(last()).toBe('/two▏');
    await screen.press('<down><down>');
    expect(last()).toBe('/new▏');
    await screen.press('<esc>:<up>');
    expect(last()).toBe(':3▏');
    screen.close();
  });
});

describe('a time after :', () => {
  const HOUR_MS = 3_600_000;

  it('goes to the first entry since then, and takes a bare time for today', async () => {
    await using dir = await TempDir.make();
    const entries = entriesOf(
      Array.from({ length: 500 }, (_, i) =>
        i % 5 === 0 ? [1, 'put k v'] : [1, { session: 1, sequence: i, text: 'put k v', timeMs: TIME_MS + i * HOUR_MS }],
      ),
    );
    const screen = await Inspected.open(await dir.write('a.log', encodeFrames(entries)), SIZE);
    const clock = (i: number) => new Date(TIME_MS + i * HOUR_MS);
    const dayOf = (i: number) => {
      const date = clock(i);
      return [date.getFullYear(), date.getMonth() + 1, date.getDate()].map((n) => String(n).padStart(2, '0')).join('-');
    };
    const hour = (i: number) => `${String(clock(i).getHours()).padStart(2, '0')}:00`;
    vi.setSystemTime(clock(150));
    onTestFinished(() => void vi.useRealTimers());
    for (const [keys, index] of [
      [`:${dayOf(101)} ${hour(101)}<enter>`, '102'],
      [`:${hour(150)}:30<enter>`, '152'],
      // The entry of this hour has no time.
      [`:${dayOf(200)} ${hour(200)}<enter>`, '202'],
      [':1999-01-01<enter>', '2'],
    ] as const) {
      await screen.press(keys);
      await screen.search();
      expect(`${keys} ${screen.at}`).toBe(`${keys} ${index}`);
    }
    await screen.press(':2999-01-01<enter>');
    await screen.search();
    expect(screen.frame).toContain('No entry was written at or after 2999-01-01.');
    vi.setSystemTime(clock(100_000));
    await screen.press(':20:36<enter>');
    await screen.search();
    expect(screen.frame).toContain('No entry since 20:36 today. Try :yesterday 20:36, or a date.');
    screen.close();
  });

  it('says so where nothing has times', async () => {
    const plain = await Inspected.open(fixturePath('seed-log/cluster-node1.log'), SIZE);
    await plain.press(':14:05<enter>');
    await plain.search();
    expect(plain.frame).toContain('This log has no timestamps.');
    plain.close();
  });
});
