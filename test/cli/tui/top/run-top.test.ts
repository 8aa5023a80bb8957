import { expect, it, onTestFinished, vi } from 'vitest';
import { Canvas, renderRows } from '../../../../src/cli/tui/screen/canvas.ts';
import { type ScreenHandlers, ScreenSession } from '../../../../src/cli/tui/screen/screen-session.ts';
import { runTop } from '../../../../src/cli/tui/top/run-top.ts';
import type { ClusterOverview } from '../../../../src/operate/health/overview.ts';
import { HEALTHY } from '../overviews.ts';

const NEWER: ClusterOverview = {
  ...HEALTHY,
  atMs: HEALTHY.atMs + 1000,
  events: [{ atMs: HEALTHY.atMs + 500, node: 'node2', type: 'other', message: 'has news' }],
};

function mockTerminal() {
  vi.useFakeTimers();
  const { hasColors } = process.stdout;
  // Only a terminal has this method.
  process.stdout.hasColors = () => false;
  onTestFinished(() => {
    process.stdout.hasColors = hasColors;
    vi.useRealTimers().restoreAllMocks();
  });
  const draw = vi.spyOn(Canvas.prototype, 'draw').mockReturnValue();
  const readScreen = () => {
    vi.runOnlyPendingTimers();
    const [view] = draw.mock.lastCall ?? [];
    return view && renderRows(view, 80).join('\n');
  };
  let onKey: ScreenHandlers['onKey'] = () => {};
  // In place of a terminal: the session lasts until the samples end.
  vi.spyOn(ScreenSession.prototype, 'run').mockImplementation(async (handlers) => {
    ({ onKey } = handlers);
    await handlers.onStart();
    return 'quit';
  });
  return { readScreen, press: (character: string) => onKey({ type: 'text', character }) };
}

it('shows the latest sample when it is unfrozen, without waiting for the next', async () => {
  const { readScreen, press } = mockTerminal();
  async function* play() {
    yield HEALTHY;
    readScreen();
    press('p');
    yield NEWER;
    expect(readScreen()).toContain('Frozen at');
    expect(readScreen()).not.toContain('has news');

    press('p');

    expect(readScreen()).toContain('has news');
  }

  await runTop({ samples: play(), intervalMs: 1000 });
});

it('applies a key to the row on the screen, not to that of a sample that is yet to be drawn', async () => {
  const { readScreen, press } = mockTerminal();
  async function* play() {
    yield HEALTHY;
    expect(readScreen()).toContain('> node1');
    yield { ...NEWER, nodes: NEWER.nodes.toReversed() };
    press('k');
    expect(readScreen()).toContain('> node1');
  }

  await runTop({ samples: play(), intervalMs: 1000 });
});
