import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { toStateFileJson } from '../../../src/cli/log/log-lines.ts';
import { TarReader } from '../../../src/foreign/containers/tar.ts';
import { checkStateFile } from '../../../src/foreign/open/state-file.ts';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { TempDir } from '../../inspect/temp-dir.ts';

const BACKUPS = join(import.meta.dirname, '../fixtures/backups');

/** The verdict on a file with these bytes. */
async function verdictOn(bytes: Uint8Array) {
  await using dir = await TempDir.make();
  const state = await checkStateFile(await dir.write('backup.snap', bytes), 'FILE');
  return state && { ok: state.report.ok, problems: state.report.problems, advice: state.advice };
}

describe('a backup of', () => {
  it.each([
    ['consul', 'Consul', '35', '2', '12938', 'consul snapshot restore FILE'],
    ['nomad', 'Nomad', '27', '2', '37196', 'nomad operator snapshot restore FILE'],
    ['vault', 'Vault', '40', '3', '12622', 'vault operator raft snapshot restore FILE'],
  ])('%s is known, and how it is used', async (name, program, index, term, stateBytes, command) => {
    const state = await checkStateFile(join(BACKUPS, `${name}.snap`), 'FILE');
    expect(state && toStateFileJson(state.report)).toMatchObject({ program, index, term, stateBytes });
    expect(state).toMatchObject({ report: { ok: true, problems: [] }, system: program });
    expect(state?.advice.at(-1)).toContain(` save before-restore-$(date +%s).snap && ${command}`);
  });
});

describe('a backup', () => {
  const whole = readFileSync(join(BACKUPS, 'consul.snap'));

  it.each([8, 30, 3_000, whole.length - 1])('that ends after %d bytes is damaged', async (length) => {
    expect(await verdictOn(whole.subarray(0, length))).toEqual({
      ok: false,
      problems: ['it is truncated'],
      advice: ['Use another backup.'],
    });
  });

  it('is damaged wherever a byte is wrong', async () => {
    // The first ten bytes are a header with a time, and say nothing about the contents.
    for (let at = 10; at < whole.length; at += 499) {
      const bytes = Uint8Array.from(whole);
      bytes[at] = (bytes[at] ?? 0) ^ 0x11;
      expect(await verdictOn(bytes), `byte ${at}`).toMatchObject({ ok: false });
    }
  });

  it('has sums that have to match', async () => {
    const contents = gunzipSync(whole);
    contents[2_000] = (contents[2_000] ?? 0) ^ 1;
    expect(await verdictOn(gzipSync(contents))).toMatchObject({
      problems: ['the checksum of state.bin does not match'],
    });
  });

  it.each([
    [0, 'it is empty'],
    [4_096, 'it has only zeros, 4096 bytes'],
  ])('has more than %d zeros', async (length, problem) => {
    expect(await verdictOn(new Uint8Array(length))).toEqual({
      ok: false,
      problems: [problem],
      advice: ['If it is a backup, use another one.'],
    });
  });

  it('has no more zeros after its end than Go writes, unlike an archive of GNU tar', async () => {
    const padded = gzipSync(Buffer.concat([gunzipSync(whole), Buffer.alloc(512)]));
    expect(await verdictOn(padded)).toMatchObject({
      ok: false,
      problems: [expect.stringContaining('tar -b1')],
    });
  });

  it('has no other file', async () => {
    const archive = gunzipSync(whole);
    const otherFile = Buffer.from(archive.subarray(0, 1024));
    otherFile.write('nope\0');
    const repacked = Buffer.concat([archive.subarray(0, -1024), otherFile, archive.subarray(-1024)]);
    expect((await verdictOn(gzipSync(repacked)))?.problems).toEqual([expect.stringContaining('the file "nope"')]);
  });

  it('has no sum of another file', async () => {
    const archive = gunzipSync(whole);
    archive.write('nope.json', archive.lastIndexOf('meta.json'));
    expect((await verdictOn(gzipSync(archive)))?.problems).toEqual([expect.stringContaining('SHA256SUMS has a line')]);
  });

  it('that Nomad has redacted is intact, but not for restoring', async () => {
    const { ok, advice } = (await verdictOn(readFileSync(join(BACKUPS, 'nomad-redacted.snap')))) ?? {};
    expect({ ok, advice }).toEqual({ ok: true, advice: [expect.stringMatching(/^Do not restore it.* -redact/)] });
  });

  it('is not every compressed file', async () => {
    expect(await verdictOn(gzipSync(Buffer.alloc(5_000, 'text')))).toBeUndefined();
  });
});

it('a log can be empty', async () => {
  await using dir = await TempDir.make();
  for (const name of ['x.log', 'raft.db', '0000000000000000-0000000000000000.wal'])
    expect(await checkStateFile(await dir.write(name, new Uint8Array(512)), 'FILE')).toBeUndefined();
});

it('a file of 8 GiB or more has its size in front of its header', () => {
  const block = (fields: readonly (readonly [number, string])[]) => {
    const bytes = Buffer.alloc(512);
    for (const [at, text] of [...fields, [257, 'ustar'] as const]) bytes.write(text, at);
    return bytes;
  };
  const properties = '20 size=12884901888\n';
  const archive = Buffer.concat([
    block([
      [124, properties.length.toString(8)],
      [156, 'x'],
    ]),
    block([]).fill(0).fill(properties, 0, properties.length),
    block([
      [0, 'state.bin'],
      [124, '0'],
    ]),
    encodeUtf8('contents'),
  ]);
  const reader = new TarReader();
  // Cut at any place.
  const pieces = [archive.subarray(0, 700), archive.subarray(700)].flatMap((part) => [...reader.feed(part)]);
  expect(pieces.map(({ name, bytes }) => `${name}: ${decodeUtf8(bytes)}`)).toEqual(['state.bin: contents']);
});

it.each([[['meta.json', 'state.bin']], [['meta.json', 'state.bin', 'SHA256SUMS']]])(
  'calls %j an unpacked backup, and not damaged',
  async (names) => {
    await using dir = await TempDir.make();
    const files = [...new TarReader().feed(gunzipSync(readFileSync(join(BACKUPS, 'consul.snap'))))];
    const paths = await Promise.all(
      files.filter(({ name }) => names.includes(name)).map(({ name, bytes }) => dir.write(name, bytes)),
    );
    const directory = dirname(paths[0] ?? '');
    for (const path of [directory, join(directory, 'state.bin')])
      await expect(checkStateFile(path, 'FILE')).rejects.toThrow('contains an unpacked backup');
    await dir.write('raft.db', new Uint8Array());
    expect(await checkStateFile(directory, 'FILE')).toBeUndefined();
  },
);
