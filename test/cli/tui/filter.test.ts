import { appendFile } from 'node:fs/promises';
import { describe, expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { entriesOf } from '../../inspect/entries.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { Inspected } from './inspected.ts';

const SIZE = { columns: 80, rows: 24 };

/** Puts of the keys k1, k2 and so on, in terms of 1000 entries. */
function puts(count: number, first = 1): Uint8Array {
  return encodeFrames(
    entriesOf(
      Array.from({ length: count }, (_, i) => [1 + Math.floor((first + i) / 1000), `put k${first + i} v`]),
      first,
    ),
  );
}

describe('a filter', () => {
  it('lists what matches in both directions from the selected row, and all keys work in it', async () => {
    await using dir = await TempDir.make();
    const screen = await Inspected.open(await dir.write('a.log', puts(5000)), SIZE);
    await screen.press(':2500<enter>&k\\d*00 <enter>');
    expect(screen.frame).toMatch(/^╭ node\.log {2}&k\\d\*00 [ ─]+50 of 5,000 entries, no damage ╮$/m);
    expect(screen.at).toBe('2500');
    for (const [keys, index] of [
      ['k', '2400'],
      ['jj', '2600'],
      ['g', '100'],
      ['G', '5000'],
      [':300<enter>', '300'],
      ['t', '1000'],
      ['T', '100'],
      ["''", '1000'],
      ['/k44<enter>', '4400'],
    ] as const) {
      await screen.press(keys);
      await screen.search();
      expect(`${keys} ${screen.at}`).toBe(`${keys} ${index}`);
    }
    await screen.press(':301<enter>');
    expect(screen.frame).toContain('Index 301 is filtered out.');
    await screen.press('m&<enter>');
    expect(screen.at).toBe('4400');
    expect(screen.rowCount).toBe(5000);
    screen.close();
  });

  it('always lists damage, and what is written later', async () => {
    await using dir = await TempDir.make();
    const bytes = puts(30);
    bytes[200] = (bytes[200] ?? 0) ^ 1;
    const screen = await Inspected.open(await dir.write('a.log', bytes), SIZE);
    await screen.press('f&k(8|40) <enter>');
    expect(screen.frame).toMatch(/1 of 29 entries, 1 damaged range ╮$/m);
    expect(screen.frame).toMatch(/!! .*bad checksum[\s\S]*put "k8"/);
    await appendFile(`${dir.path}/a.log`, puts(20, 31));
    await screen.update();
    expect(screen.at).toBe('40');
    // A new leader has replaced the end of the log.
    await dir.write('a.log', puts(10));
    await screen.update();
    expect(screen.at).toBe('8');
    expect(screen.frame).toMatch(/1 of 10 entries, no damage ╮$/m);
    screen.close();
  });

  it('shows that Esc clears it, before Esc leaves the viewer', async () => {
    await using dir = await TempDir.make();
    const screen = await Inspected.open(await dir.write('a.log', puts(100)), SIZE);
    screen.state = { ...screen.state, quitsOnEscape: true };
    await screen.press('&k70<enter>');
    expect(screen.frame).toContain('Esc clear filter');
    await screen.press('<esc>');
    expect([screen.rowCount, screen.at, screen.state.exitReason]).toEqual([100, '70', undefined]);
    expect(screen.frame).not.toContain('clear filter');
    screen.close();
  });

  it('that matches nothing or is invalid says so, and gives back the row', async () => {
    await using dir = await TempDir.make();
    const screen = await Inspected.open(await dir.write('a.log', puts(100)), SIZE);
    await screen.press(':50<enter>&nothing<enter>');
    expect(screen.frame).toContain('0 of 100 entries match: &nothing');
    expect(screen.frame).toContain('To see all entries, press Esc.');
    await screen.press('jkGgetTnN[]sx<enter><enter>&<enter>');
    expect(screen.at).toBe('50');
    await screen.press('&k7<enter>&(<enter>');
    expect(screen.frame).toContain('Invalid regular expression');
    expect(screen.at).toBe('70');
    expect(screen.rowCount).toBe(100);
    screen.close();
  });
});
