import { expect, it } from 'vitest';
import { createLogSource } from '../../src/inspect/log/create-source.ts';
import { dumpLog } from '../../src/inspect/log/entry/output-rows.ts';
import { locateLog } from '../../src/inspect/log/locate.ts';
import { replayLog, startReplay } from '../../src/inspect/log/replay/replay.ts';
import { readKeyHistory } from '../../src/inspect/tools/history/blame.ts';
import { encodeUtf8 } from '../../src/lib/bytes.ts';
import { encodeFrames } from '../../src/logfmt/frame.ts';
import { encodePayload } from '../../src/raft/model/entry.ts';
import { format1Entry } from '../support/format-1.ts';
import { entriesOf, NOOP, sessionOf, TIME_MS } from './entries.ts';
import { collect, TempDir } from './temp-dir.ts';

const HOUR_MS = 3_600_000;
const idle = sessionOf(1);
const other = sessionOf(2);

const CONTENTS = [
  encodePayload({ kind: 'noop' }),
  format1Entry({ session: idle, sequence: 1, logTimeMs: 0, command: 'put x old' }),
  format1Entry({ session: other, sequence: 1, logTimeMs: 2 * HOUR_MS, command: 'put x new' }),
  // The first release refused it, because the session had ended.
  format1Entry({ session: idle, sequence: 2, logTimeMs: 2 * HOUR_MS, openedAtMs: 0, command: 'put x late' }),
  'put y 1',
  // Only in format 1, a CR alone ends the line.
  'delete y\r',
  NOOP,
  encodePayload({ kind: 'command', timeMs: TIME_MS, command: encodeUtf8('put z 1\r') }),
];

it('the log tools apply entries of format 1 by its rules, and show no time for them', async () => {
  await using dir = await TempDir.make();
  const entries = entriesOf(CONTENTS.map((content) => [1, content]));
  const location = await locateLog(await dir.write('x.log', encodeFrames(entries)));

  const rows = await collect(dumpLog(location));
  expect(rows.map((row) => ('time' in row ? row.time : undefined))).toEqual([
    ...new Array(6).fill(undefined),
    '2026-01-31T12:00:00.000Z',
    '2026-01-31T12:00:00.000Z',
  ]);

  const replay = await startReplay(location);
  await collect(replayLog(location, replay));
  expect([...replay.values]).toEqual([
    ['x', 'new'],
    ['z', '1\r'],
  ]);

  const changes = await collect((await readKeyHistory(createLogSource(location), 'y')).changes);
  expect(changes.map(({ op, time, after }) => [op, time, after])).toEqual([
    ['put', null, '1'],
    ['delete', null, null],
  ]);
});
