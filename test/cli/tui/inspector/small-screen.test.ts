import { afterEach, describe, expect, it, vi } from 'vitest';
import { describeCopyResult } from '../../../../src/cli/tui/inspector/clipboard-text.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { entriesOf } from '../../../inspect/entries.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { Inspected } from '../inspected.ts';

/** Opens a log at 80x24 whose entries put the keys `k0` to `k8`. */
async function openNineKeys(dir: TempDir): Promise<Inspected> {
  const commands = Array.from({ length: 9 }, (_, i) => [1, `put k${i} v`] as const);
  return Inspected.open(await dir.write('a.log', encodeFrames(entriesOf(commands))), { columns: 80, rows: 24 });
}

const listShownKeys = ({ frame }: Inspected) => Array.from(frame.matchAll(/[ *] (k\d) = v/g), ([, key]) => key);

describe('the inspector at 80x24', () => {
  afterEach(() => vi.unstubAllEnvs());

  it('counts the keys that do not fit, and scrolls to those above the changed one', async () => {
    await using dir = await TempDir.make();
    const screen = await openNineKeys(dir);
    await screen.press(':6<enter>s');
    expect(listShownKeys(screen)).toHaveLength(6);
    expect(screen.frame).not.toContain('more line');
    await screen.press('G');
    expect(listShownKeys(screen)).toEqual(['k3', 'k4', 'k5', 'k6', 'k7', 'k8']);
    expect(screen.frame).toContain('3 more lines: J K scroll');
    await screen.press('KKKKK');
    expect(listShownKeys(screen)).toEqual(['k0', 'k1', 'k2', 'k3', 'k4', 'k5']);
    expect(screen.frame).toContain('│ put "k8" = "v"');
    await screen.press('J');
    expect(listShownKeys(screen)[0]).toBe('k1');
    screen.close();
  });

  it('returns to the list with Esc, unless Esc has a search to stop', async () => {
    await using dir = await TempDir.make();
    const screen = await openNineKeys(dir);
    const before = screen.frame;
    await screen.press('<enter>');
    expect(screen.frame).toContain('Esc list');
    await screen.press('<esc>');
    expect(screen.frame).toBe(before);
    await screen.press('<enter>/k5<enter><esc>');
    expect(screen.state).toMatchObject({ pane: 'detail', search: undefined });
    screen.close();
  });

  it.each([
    [':abc<enter>', 'or 15m (ago), not "abc".'],
    [`/${'x'.repeat(70)}(<enter>`, 'Invalid regular expression: Unterminated group'],
    [`@${'x'.repeat(70)}<enter>`, 'Expected a number from 0 to 2^64-1'],
  ])('keeps the advice for %s on the screen', async (keys, advice) => {
    await using dir = await TempDir.make();
    const screen = await openNineKeys(dir);
    await screen.press(keys);
    await screen.search();
    expect(screen.frame).toContain(advice);
    screen.close();
  });

  it('shortens a copied key rather than the setting that copying needs', () => {
    vi.stubEnv('TMUX', '1');
    const message = describeCopyResult({ label: `the value of ${'k'.repeat(90)}`, text: 'v' }, 80);
    expect(message).toMatch(/^Copied the value of k+… \(tmux needs set -g set-clipboard on\)$/);
    expect(message).toHaveLength(80);
  });
});
