import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as remoteViews from '../../../../src/cli/tui/inspector/remote-views.ts';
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
  onTestFinished(() => {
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

it.each([
  ['q', 'quit'],
  ['\u001b', 'quit'],
  ['\u0003', 'interrupted'],
])('cancels the wait for remote logs with %j, and keeps sampling meanwhile', async (key, exitReason) => {
  mockTerminal();
  vi.useRealTimers();
  vi.mocked(ScreenSession.prototype.run).mockRestore();
  vi.spyOn(Canvas.prototype, 'enter').mockReturnValue();
  const stdin = new PassThrough();
  vi.spyOn(process, 'stdin', 'get').mockReturnValue(stdin as never);
  const inspect = vi.spyOn(remoteViews, 'inspectMembers').mockReturnValue(new Promise(() => {}));
  const waitForScreen = (text: string) =>
    vi.waitUntil(() => {
      const [view] = vi.mocked(Canvas.prototype.draw).mock.lastCall ?? [];
      return view && renderRows(view, 80).join().includes(text);
    }, 20_000);
  const samples = new PassThrough({ objectMode: true });
  samples.write(HEALTHY);
  const exit = runTop({ samples, intervalMs: 1000, serverFlags: { server: ['http://tunnel'], tls: undefined } });
  await waitForScreen('node1');
  stdin.write('a');
  await waitForScreen('Fetching');
  samples.write(NEWER);
  await waitForScreen('has news');

  stdin.write(key);

  await vi.waitUntil(() => inspect.mock.lastCall?.[2].signal?.aborted, 20_000);
  if (exitReason === 'quit') {
    await waitForScreen('all logs');
    stdin.write('q');
  }
  expect(await exit).toBe(exitReason);
});
