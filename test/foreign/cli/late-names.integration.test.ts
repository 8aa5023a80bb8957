// The inspector loads the names of Consul's servers after it has drawn the log. These tests decide when they arrive.

import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { runInspector } from '../../../src/cli/tui/inspector/run-inspector.ts';
import * as screenContent from '../../../src/cli/tui/inspector/screen-content.ts';
import { Canvas, renderRows } from '../../../src/cli/tui/screen/canvas.ts';
import { type ScreenHandlers, ScreenSession } from '../../../src/cli/tui/screen/screen-session.ts';
import { ForeignIndexer } from '../../../src/inspect/log/foreign/indexer.ts';
import * as serverNames from '../../../src/inspect/log/names.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { FilteredLog } from '../../../src/inspect/tools/browse/filtered-log.ts';
import * as search from '../../../src/inspect/tools/browse/search.ts';
import { keysFrom } from '../../cli/tui/keys-from.ts';
import { latch } from '../../support/latch.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { unpackFixture } from '../support/fixtures.ts';

const JUMP_TO_REMOVAL = ':60\r';
const WAIT_MS_MAX = 60_000;
const BY_ADDRESS = '3 voters: 127.0.0.1:8300, 127.0.0.2:8300, 127.0.0.4:8300';
const BY_NAME = 'remove consul-3';

/** A point at which the inspector waits until the test releases it. */
function createGate() {
  const [reached, released] = [latch(), latch()];
  onTestFinished(released.open);
  const pass = () => {
    reached.open();
    return released.opened;
  };
  return { pass, reached: reached.opened, release: released.open };
}

/** Runs the inspector without a terminal, and holds the names back until `deliverNames`. */
async function openInspector() {
  const directory = temporaryDirectory();
  unpackFixture('hashicorp-compacted.tar.br', directory);
  const location = await locateAnyLog(join(directory, 'consul-compacted'));
  const [names, namesLoaded, closed] = [createGate(), latch(), latch()];
  const { loadServerNames } = serverNames;
  const load = vi.spyOn(serverNames, 'loadServerNames').mockImplementation(async (...args) => {
    await names.pass();
    await loadServerNames(...args);
    // The inspector reacts to the names before the next turn of the event loop.
    setImmediate(namesLoaded.open);
  });
  const draw = vi.spyOn(Canvas.prototype, 'draw').mockReturnValue();
  let onKey: ScreenHandlers['onKey'] = () => {};
  let indexing: Promise<void> | undefined;
  vi.spyOn(ScreenSession.prototype, 'run').mockImplementation(async (handlers) => {
    ({ onKey } = handlers);
    indexing = handlers.onStart();
    await closed.opened;
    return 'quit';
  });
  const exit = runInspector({ location, name: 'consul', isFollowing: false, areSecretsMasked: true });
  const close = async () => {
    closed.open();
    await exit;
  };
  onTestFinished(async () => {
    await close();
    names.release();
    await indexing;
    vi.restoreAllMocks();
  });
  const readScreen = () => {
    const [view] = draw.mock.lastCall ?? [];
    return view === undefined ? '' : renderRows(view, 80).join('\n');
  };
  return {
    load,
    draw,
    close,
    indexed: names.reached,
    type: (keys: string) => keysFrom(keys).forEach(onKey),
    /** Waits until the screen shows `text` exactly `count` times. */
    waitFor: (text: string, count = 1) =>
      vi.waitFor(() => expect(readScreen().split(text).length - 1, readScreen()).toBe(count), { timeout: WAIT_MS_MAX }),
    deliverNames: () => {
      names.release();
      return namesLoaded.opened;
    },
  };
}

it('shows late names in the list and in the cached detail, without a key press', async () => {
  const inspector = await openInspector();
  await inspector.indexed;
  inspector.type(JUMP_TO_REMOVAL);
  await inspector.waitFor(BY_ADDRESS, 2);

  await inspector.deliverNames();

  await inspector.waitFor(BY_NAME, 2);
});

it('reads the rows again if the names arrive during a read', async () => {
  const inspector = await openInspector();
  await inspector.indexed;
  inspector.type(JUMP_TO_REMOVAL);
  await inspector.waitFor(BY_ADDRESS, 2);
  const read = createGate();
  const { readScreenContent } = screenContent;
  vi.spyOn(screenContent, 'readScreenContent').mockImplementationOnce(async (...args) => {
    const content = await readScreenContent(...args);
    await read.pass();
    return content;
  });
  // This key has no function, so only the names can cause another read.
  inspector.type('z');
  await read.reached;

  await inspector.deliverNames();
  read.release();

  await inspector.waitFor(BY_NAME, 2);
});

it('loads the names if a filter is still scanning when indexing ends', async () => {
  const [update, scan] = [createGate(), createGate()];
  const { scan: scanRows } = FilteredLog.prototype;
  vi.spyOn(FilteredLog.prototype, 'scan').mockImplementationOnce(async function (this: FilteredLog, limitMs) {
    await scan.pass();
    return await scanRows.call(this, limitMs);
  });
  const { update: updateIndex } = ForeignIndexer.prototype;
  vi.spyOn(ForeignIndexer.prototype, 'update').mockImplementationOnce(async function (this: ForeignIndexer, options) {
    const isChanged = await updateIndex.call(this, options);
    await update.pass();
    return isChanged;
  });
  const inspector = await openInspector();
  await update.reached;
  inspector.type('&voter\r');
  await scan.reached;

  update.release();

  await vi.waitFor(() => expect(inspector.load).toHaveBeenCalledOnce(), { timeout: WAIT_MS_MAX });
});

it('applies a filter again, because it may match by name', async () => {
  const inspector = await openInspector();
  await inspector.indexed;
  inspector.type('&remove (consul|nobody)\r');
  await inspector.waitFor('No entry');

  await inspector.deliverNames();

  await inspector.waitFor(BY_NAME, 2);
});

it('starts a running search again, because it may have passed over a name', async () => {
  const inspector = await openInspector();
  await inspector.indexed;
  const result = createGate();
  const { findNearestMatch } = search;
  vi.spyOn(search, 'findNearestMatch').mockImplementationOnce(async (...args) => {
    const row = await findNearestMatch(...args);
    await result.pass();
    return row;
  });
  inspector.type('/remove (consul|nobody)\r');
  await result.reached;

  await inspector.deliverNames();
  result.release();

  await inspector.waitFor(BY_NAME, 2);
});

it('loads no names, and starts nothing for them, after it was closed', async () => {
  const inspector = await openInspector();
  await inspector.indexed;
  inspector.type('&remove (consul|nobody)\r');
  await inspector.waitFor('No entry');
  await inspector.close();
  const scan = vi.spyOn(FilteredLog.prototype, 'scan');
  inspector.draw.mockClear();

  await inspector.deliverNames();

  expect(inspector.load.mock.lastCall?.[1].names.size).toBe(0);
  expect(scan).not.toHaveBeenCalled();
  expect(inspector.draw).not.toHaveBeenCalled();
});
