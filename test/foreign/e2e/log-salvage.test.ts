import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { raft } from '../../e2e/commands/in-process.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { fixturePath, unpackFixture } from '../support/fixtures.ts';

const BACKUP = fixturePath('etcd/backup.db');

/** Returns a directory with `data`, a member whose database has lost both meta pages. */
function createWreck(): string {
  const cwd = temporaryDirectory();
  cpSync(fixturePath('etcd/kubernetes'), join(cwd, 'data'), { recursive: true });
  const database = join(cwd, 'data/member/snap/db');
  writeFileSync(database, readFileSync(database).fill(0, 0, 8_192));
  return cwd;
}

function readTree(directory: string) {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => {
    const stats = statSync(join(directory, name));
    return [name, stats.mtimeMs, stats.isFile() && readFileSync(join(directory, name), 'base64')];
  });
}

it('writes a backup and its report, and leaves its input unchanged', async () => {
  const cwd = createWreck();
  const before = readTree(join(cwd, 'data'));
  const args = ['--backup', BACKUP, 'data', '--json', './data/', '-o', 'out.db'];
  const { code, stdout } = await raft(['log', 'salvage', ...args], { cwd });
  expect(code).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ revision: 36, complete: true, keys: { certain: 16 } });
  expect(readFileSync(join(cwd, 'out.db.report.ndjson'), 'utf8')).toBe(stdout);
  expect((await raft(['log', 'verify', 'out.db'], { cwd })).code).toBe(0);
  expect(readTree(join(cwd, 'data'))).toEqual(before);
});

it('trusts a value in a backup whose hash is wrong only if another file has it', async () => {
  const cwd = createWreck();
  const bytes = readFileSync(BACKUP);
  writeFileSync(join(cwd, 'plain.db'), bytes.subarray(0, -32));
  const changed = bytes.toString('latin1').replace(/(won\/4.{1,16}by the next )leader/gs, '$1reader');
  writeFileSync(join(cwd, 'bad.db'), changed, 'latin1');
  const run = async (...args: string[]) => (await raft(['log', 'salvage', ...args], { cwd })).stdout;
  const alone = await run('bad.db', '-o', '1.db');
  expect(alone).toMatch(/^(\d+) keys were recovered\. \1 have unconfirmed values.*\nThe SHA-256 of bad.db is wrong/s);
  expect(alone).not.toContain('is complete');
  expect(await run('bad.db', 'data', '-o', '2.db')).toMatch(/^16 keys were recovered\.\n/);
  await run('bad.db', 'plain.db', '-o', '3.db');
  expect(readFileSync(join(cwd, '3.db')).includes('next reader')).toBe(false);
});

it('says how many values nothing confirms', async () => {
  const cwd = temporaryDirectory();
  for (const name of ['a.db', 'b.db']) writeFileSync(join(cwd, name), readFileSync(BACKUP).subarray(0, -32));
  const run = async (...args: string[]) => (await raft(['log', 'salvage', ...args], { cwd })).stdout;
  expect(await run('a.db', '-o', '1.db')).toMatch(/\d+ values have no checksum/);
  expect(await run('a.db', 'b.db', '-o', '2.db')).not.toContain('no checksum');
});

it('is proposed for a database whose first pages are lost', async () => {
  const stdout = expect.stringContaining('raft log salvage data --output rescued.db');
  expect(await raft(['log', 'verify', 'data/member/snap/db'], { cwd: createWreck() })).toMatchObject({
    code: 65,
    stdout,
  });
});

it.each([
  ['an output inside its input', ['data', '-o', 'data/out.db'], 2, 'must not be modified'],
  ['an output that exists', ['data', '-o', 'data/member/snap/db'], 73, 'already exists'],
  [
    'a backup of another program',
    ['data', '--backup', fixturePath('consul/raft/raft.db'), '-o', 'out.db'],
    65,
    'not a',
  ],
  ['a cut gzip file', ['-', '-o', 'out.db'], 65, 'it is truncated'],
])('refuses %s', async (_, args, code, text) => {
  const cwd = createWreck();
  const before = readTree(cwd);
  const input = gzipSync(readFileSync(BACKUP)).subarray(0, 2_000);
  const stderr = expect.stringContaining(text);
  expect(await raft(['log', 'salvage', ...args], { cwd, input })).toMatchObject({ code, stderr });
  expect(readTree(cwd)).toEqual(before);
});

it('leaves nothing on a full disk', async () => {
  const cwd = temporaryDirectory();
  const { stderr } = await raft(['log', 'salvage', BACKUP, '-o', 'out.db'], { cwd, fileBlocksMax: 8 });
  expect([stderr, readdirSync(cwd)]).toEqual([expect.stringContaining('Could not write out.db'), []]);
});

it('leaves no backup without its report', async () => {
  const cwd = temporaryDirectory();
  // A name has at most 255 bytes, which is enough only for the backup.
  const { stderr } = await raft(['log', 'salvage', BACKUP, '-o', 'x'.repeat(235)], { cwd });
  expect([stderr, readdirSync(cwd)]).toEqual([expect.stringContaining('.report.ndjson: name too long'), []]);
});

it('calls no key certain if a restore lies between the backup and the log', async () => {
  const cwd = temporaryDirectory();
  await unpackFixture('etcd/ambiguous.tar.br', cwd);
  rmSync(join(cwd, 'restored/member/snap/db'));
  for (const backup of ['restored-from.db', 'abandoned.db']) {
    const args = ['restored', '--backup', backup, '--json', '-o', `from-${backup}`];
    const { code, stdout } = await raft(['log', 'salvage', ...args], { cwd });
    expect(code).toBe(65);
    const [summary, ...lines] = stdout
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line));
    expect(summary).toMatchObject({ complete: false, keys: { certain: 0 } });
    expect(summary.keys.unconfirmed).toBeGreaterThan(0);
    expect(lines).toContainEqual({ type: 'lost-revisions', first: summary.revision + 1, last: null });
    expect(lines.filter(({ type }) => type === 'exposed-key')).toHaveLength(summary.keys.exposed);
  }
});

it('refuses a backup that contradicts a log whose own database is gone', async () => {
  const cwd = createWreck();
  await unpackFixture('etcd/ambiguous.tar.br', cwd);
  rmSync(join(cwd, 'data/member/snap/db'));
  const { code, stderr } = await raft(['log', 'salvage', 'data', '--backup', 'abandoned.db', '-o', 'out.db'], { cwd });
  expect([code, stderr]).toEqual([2, expect.stringContaining('are from different clusters')]);
});
