import { rename } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { keepIndexed } from '../../../../src/cli/tui/inspector/run-inspector.ts';
import { LogIndexer } from '../../../../src/inspect/log/index/log-indexer.ts';
import { locateLog } from '../../../../src/inspect/log/locate.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { plainLog } from '../../../logfmt/logs.ts';

it('reports that a log is indexed, that its file is gone, and that it is back', async () => {
  await using dir = await TempDir.make();
  const path = await dir.write('one.log', encodeFrames(plainLog(10, 20)));
  const indexer = new LogIndexer(await locateLog(path));
  const ending = new AbortController();
  const events: string[] = [];
  const onEvent = async (event: { readonly type: string; readonly reason?: string }) => {
    if (event.type === events.at(-1)) return;
    events.push(event.type);
    if (events.length === 1) await rename(path, `${path}.away`);
    if (event.type === 'read-failed') {
      expect(event.reason).toContain(path);
      await rename(`${path}.away`, path);
    }
    if (events.length === 3) ending.abort();
  };

  await keepIndexed(indexer, onEvent, { signal: ending.signal, pollMs: 1 });

  expect(events).toEqual(['indexed', 'read-failed', 'indexed']);
  expect(indexer.rows.rowCount).toBe(10);
});
