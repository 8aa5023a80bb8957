import { once } from 'node:events';
import { readdirSync, watch, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parquetReadObjects } from 'hyparquet';
import { expect, it } from 'vitest';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { fixturePath, plainLog } from '../../logfmt/logs.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './in-process.ts';
import { startRaft } from './runner.ts';

const MIXED = fixturePath('seed-log/mixed.log');

it('a Parquet file has the entries that were asked for, and is not written to a terminal', async () => {
  const path = join(temporaryDirectory(), 'x.parquet');
  const log = fixturePath('damaged-log/bitflip-command.log');
  const args = ['log', 'export', log, '--format', 'parquet'];

  expect(await raft([...args, '--from', '400', '--output', path])).toMatchObject({
    code: 0,
    stdout: '',
    stderr: '',
  });
  const { buffer, byteOffset, length } = await readFile(path);
  const rows = await parquetReadObjects({ file: buffer.slice(byteOffset, byteOffset + length) });
  expect(rows.map(({ index }) => index)).toEqual([400n, 401n, 402n]);

  const terminal = new PtyTerminal(args, { columns: 100, rows: 20 });
  try {
    const { code, text } = await terminal.left();
    expect(code).toBe(2);
    expect(text).toContain('--format parquet is binary');
    expect(text.replaceAll(/\\\r\n +/g, '')).toContain(`raft log export ${log} --format parquet --output FILE`);
  } finally {
    terminal.close();
  }
});

it('a log for the original ends with what is committed, and the command asks if nothing says how far that is', async () => {
  const file = join(temporaryDirectory(), 'original.log');
  const args = ['log', 'export', MIXED, '--format', 'original', '--output', file];

  const unknown = await raft(args);
  const written = await raft([...args, '--committed', '2']);

  expect(unknown).toMatchObject({ code: 2, stderr: expect.stringContaining('--committed INDEX') });
  expect(written.code).toBe(0);
  expect((await raft(['log', 'verify', file])).stdout).toContain('ok, 2 entries');
});

it('an export that reaches the file size limit leaves nothing', async () => {
  const directory = temporaryDirectory();
  const args = ['log', 'export', MIXED, '--format', 'ndjson', '--output', join(directory, 'x.ndjson')];
  const { code, stderr } = await raft(args, { fileBlocksMax: 8 });

  expect([code, stderr]).toEqual([1, expect.stringContaining('x.ndjson: file too large')]);
  expect(readdirSync(directory)).toEqual([]);
});

it('an export that is interrupted leaves nothing', async () => {
  const directory = temporaryDirectory();
  const log = join(temporaryDirectory(), 'x.log');
  writeFileSync(log, encodeFrames(plainLog(300_000, 60)));
  const watching = watch(directory);
  const begun = once(watching, 'change');
  const output = join(directory, 'out');
  const command = startRaft(['log', 'export', log, '--format', 'parquet', '--output', output]);
  try {
    await begun;
    command.child.kill('SIGINT');
    const { code } = await command.ended;

    expect(code).toBe(130);
    expect(readdirSync(directory)).toEqual([]);
  } finally {
    watching.close();
  }
});
