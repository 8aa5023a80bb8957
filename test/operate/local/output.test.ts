import { appendFile, mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  getRotatedOutputPath,
  OutputTailer,
  readLastLines,
  readRecentLines,
  rotateOutputIfFull,
  sortOutputByTime,
  tailOutputs,
} from '../../../src/operate/local/output.ts';

let directory: string;
let path: string;

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raft-output-'));
  path = join(directory, 'node1.out');
});

afterEach(() => rm(directory, { recursive: true, force: true }));

const lines = (from: number, to: number): readonly string[] =>
  Array.from({ length: to - from }, (_, position) => `line ${from + position}`);
const text = (some: readonly string[]): string => some.map((line) => `${line}\n`).join('');

describe('the last lines of an output', () => {
  it('are found in a long file', async () => {
    await writeFile(path, text(lines(0, 100_000)));

    expect(await readLastLines(path, 3)).toEqual(lines(99_997, 100_000));
    expect(await readLastLines(path, 20_000)).toEqual(lines(80_000, 100_000));
  });

  it('are whole if only the end of the file is read', async () => {
    await writeFile(path, text(lines(0, 100_000)));
    const recent = await readRecentLines(path);
    expect(recent).toEqual(lines(100_000 - recent.length, 100_000));
    expect(recent.length).toBeGreaterThan(1_000);
    expect(await readRecentLines(join(directory, 'missing'))).toEqual([]);
  });

  it('include an unfinished one, and are none in a missing file', async () => {
    await writeFile(path, 'first\nsecond');

    expect(await readLastLines(path, 10)).toEqual(['first', 'second']);
    expect(await readLastLines(path, 0)).toEqual([]);
    expect(await readLastLines(join(directory, 'missing'), 10)).toEqual([]);
  });
});

describe('the last lines after a position', () => {
  it('do not include earlier ones', async () => {
    const before = text(lines(0, 50_000));
    await writeFile(path, before);
    expect(await readLastLines(path, 3, before.length)).toEqual([]);
    await appendFile(path, text(lines(50_000, 50_002)));

    expect(await readLastLines(path, 3, before.length)).toEqual(lines(50_000, 50_002));
    expect(await readLastLines(path, 1, before.length)).toEqual(lines(50_001, 50_002));
  });

  it('are those of the whole file if it was emptied meanwhile', async () => {
    await writeFile(path, text(lines(0, 2)));

    expect(await readLastLines(path, 3, 4 * 1024 * 1024)).toEqual(lines(0, 2));
  });
});

describe('reading an output as it grows', () => {
  it('gives complete lines, each once, even if a character is written in parts', async () => {
    const reader = new OutputTailer(path);
    expect(await reader.readNewLines()).toEqual([]);
    await writeFile(path, text(lines(0, 3)));
    expect(await reader.readNewLines()).toEqual(lines(0, 3));

    const [head, tail] = [Buffer.from('snow ☃\n').subarray(0, 6), Buffer.from('snow ☃\n').subarray(6)];
    await appendFile(path, head);
    expect(await reader.readNewLines()).toEqual([]);
    await appendFile(path, tail);

    expect(await reader.readNewLines()).toEqual(['snow ☃']);
  });

  it('continues after the lines that were skipped', async () => {
    await writeFile(path, text(lines(0, 10)));
    const reader = new OutputTailer(path);

    expect(await reader.readLastAndSeekToEnd(2)).toEqual(lines(8, 10));
    await appendFile(path, text(lines(10, 12)));

    expect(await reader.readNewLines()).toEqual(lines(10, 12));
  });

  it('starts over in a file that was emptied', async () => {
    await writeFile(path, text(lines(0, 10)));
    const reader = new OutputTailer(path);
    await reader.readNewLines();
    await writeFile(path, text(lines(10, 12)));

    expect(await reader.readNewLines()).toEqual(lines(10, 12));
  });

  it('of several nodes ends with its signal, after all earlier lines', async () => {
    await writeFile(path, text(['one']));
    const other = join(directory, 'node2.out');
    await writeFile(other, text(['two']));
    const ending = new AbortController();
    const readers = new Map([
      ['node1', new OutputTailer(path)],
      ['node2', new OutputTailer(other)],
    ]);
    const seen: string[] = [];

    for await (const { node, line } of tailOutputs(readers, ending.signal)) {
      seen.push(`${node} ${line}`);
      if (line === 'two') {
        await appendFile(path, text(['three']));
        ending.abort();
      }
    }

    expect(seen).toEqual(['node1 one', 'node2 two', 'node1 three']);
  });
});

describe('an output file that is full', () => {
  it('is emptied, and its lines are kept in a second file', async () => {
    const bytesMax = 1_000;
    const file = await open(path, 'a');
    for (const line of lines(0, 500)) {
      rotateOutputIfFull(path, file.fd, bytesMax);
      await file.write(`${line}\n`);
    }
    await file.close();

    const [older, newer] = [await readFile(getRotatedOutputPath(path), 'utf8'), await readFile(path, 'utf8')];
    const kept = `${older}${newer}`.trimEnd().split('\n');

    expect(Math.max(older.length, newer.length)).toBeLessThan(bytesMax + 10);
    expect(kept.length).toBeGreaterThan(50);
    expect(kept).toEqual(lines(500 - kept.length, 500));
  });
});

it('merges the output of several nodes by time, and keeps together what has none', () => {
  const of = (node: string, ...all: readonly string[]) => all.map((line) => ({ node, line }));
  const merged = sortOutputByTime([
    ...of('node1', '2026-12-24T22:00:01.000Z info a', '2026-12-24T22:00:03.000Z info b', 'Error: c', '  raft d'),
    ...of('node2', 'late', '{"time":"2026-12-24T22:00:02.000Z","level":"info"}', '2026-12-24T22:00:04.000Z info e'),
  ]);
  expect(merged.map(({ line }) => line.slice(-6))).toEqual([
    'late',
    'info a',
    'info"}',
    'info b',
    'ror: c',
    'raft d',
    'info e',
  ]);
});
