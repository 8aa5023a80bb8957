import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { dumpLog } from '../../../../src/inspect/log/entry/output-rows.ts';
import { computeFirstIndex, type SelectionRequest } from '../../../../src/inspect/log/entry/selection.ts';
import type { LogLocation } from '../../../../src/inspect/log/locate.ts';
import { readLogBatches } from '../../../../src/inspect/log/read-log.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { encodeFrames } from '../../../../src/logfmt/frame.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { entriesOf } from '../../entries.ts';
import { collect, segmentName } from '../../temp-dir.ts';
import { list, select } from './list-selected.ts';

const createEntries = (term: number) =>
  entriesOf(Array.from({ length: 12 }, (_, i) => [term, `put k${(i + 1) % 5} v`]));
const ENTRIES = createEntries(1);

function writeSegments(): Promise<LogLocation> {
  const dir = temporaryDirectory();
  mkdirSync(join(dir, 'log'));
  for (let i = 0; i < ENTRIES.length; i += 2)
    writeFileSync(join(dir, segmentName(i + 1)), encodeFrames(ENTRIES.slice(i, i + 2)));
  return locateAnyLog(dir);
}

function writeLog(bytes: Uint8Array): Promise<LogLocation> {
  const path = join(temporaryDirectory(), 'node.log');
  writeFileSync(path, bytes);
  return locateAnyLog(path);
}

describe('--tail', () => {
  it.each<[SelectionRequest, string, number]>([
    [{ tail: 0 }, '', 13],
    [{ tail: 3 }, '10 11 12', 10],
    [{ tail: 99 }, '1 2 3 4 5 6 7 8 9 10 11 12', 1],
    [{ tail: 2, to: 5n }, '4 5', 4],
    [{ tail: 5, from: 10n }, '10 11 12', 10],
    [{ tail: 2, grep: 'k1' }, '6 11', 1],
    [{ tail: 2, term: 2n }, '', 1],
  ])('with %o selects "%s", and needs the log from index %i', async (request, expected, firstIndex) => {
    const location = await writeSegments();
    expect(await list(location, { selection: await select(location, request) })).toBe(expected);
    expect(computeFirstIndex(request, ENTRIES.length)).toBe(firstIndex);
  });

  it('does not read the early segments', async () => {
    const location = await writeSegments();
    rmSync(location.segments[0].path);
    expect(await list(location, { selection: await select(location, { tail: 3 }) })).toBe('10 11 12');
  });

  it('shows only the damage that could hide one of the last entries', async () => {
    const bytes = encodeFrames(ENTRIES);
    for (const index of [3, 10]) bytes[encodeFrames(ENTRIES.slice(0, index)).length - 1] = 0;
    const location = await writeLog(bytes);
    expect(await list(location, { selection: await select(location, { tail: 2 }) })).toBe('! 11 12');
  });

  it('counts by position if indexes repeat', async () => {
    const location = await writeLog(Buffer.concat([encodeFrames(ENTRIES), encodeFrames(ENTRIES.slice(0, 6))]));
    const tail = await collect(dumpLog(location, { selection: await select(location, { tail: 2 }) }));
    expect(tail).toEqual((await collect(dumpLog(location))).slice(-2));
  });

  it('takes later entries only when following, including those that replace its start', async () => {
    const selection = await select(await writeLog(encodeFrames(ENTRIES.slice(0, 10))), { tail: 2 });
    const follow = (location: LogLocation) => list(location, { selection, followed: readLogBatches(location) });
    const grown = await writeLog(encodeFrames(ENTRIES));
    expect(await list(grown, { selection })).toBe('9 10');
    expect(await follow(grown)).toBe('9 10 11 12');
    const replaced = await writeLog(encodeFrames([...ENTRIES.slice(0, 5), ...createEntries(2).slice(5, 7)]));
    expect(await follow(replaced)).toBe('6 7');
  });
});
