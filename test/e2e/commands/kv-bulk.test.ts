import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startNode } from './runner.ts';

async function startStore() {
  const node = await startNode(join(temporaryDirectory(), 'data'));
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  const importKeys = (keys: readonly string[], ...flags: readonly string[]) =>
    raft(patient(['kv', 'import', '-', '--server', node.url, ...flags]), {
      input: keys.map((key) => JSON.stringify({ key, value: 'v' })).join('\n'),
    });
  return { url: node.url, importKeys, kv: (...args: readonly string[]) => node.run('kv', ...args) };
}

it('checks a whole file first, and deletes ten pages of keys in one entry', async () => {
  const { importKeys, kv } = await startStore();
  const keys = [...Array.from({ length: 10_000 }, (_, at) => `app/${at}`), 'apple'];

  expect((await importKeys([...keys, ''])).code).toBe(2);
  expect((await importKeys(keys, '--dry-run')).stdout).toBe('Without --dry-run, this imports 10001 keys.\n');
  expect((await kv('list')).stdout).toBe('');
  const imported = JSON.parse((await importKeys(keys, '--json')).stdout);
  expect(imported).toEqual({
    keys: 10_001,
    skipped: 0,
    leased: [],
    expired: [],
    duplicates: 0,
    dryRun: false,
    index: expect.any(Number),
  });
  const { stdout, stderr } = await kv('delete', '--prefix', 'app/', '--json');
  const deleted = JSON.parse(stdout);
  expect(stderr).toContain(`raft log state --at ${imported.index} --prefix app/ `);
  expect(deleted).toEqual({ prefix: 'app/', keys: 10_000, skipped: 0, dryRun: false, index: imported.index + 1 });
  expect((await kv('list')).stdout).toBe('apple\tv\n');
});

it('says that a prefix is not a pattern, if only its star keeps it from selecting keys', async () => {
  const { importKeys, kv, url } = await startStore();
  await importKeys(['session:1', 'a*1', 'a2']);
  const results = await Promise.all([
    kv('list', 'session:*'),
    kv('delete', '--prefix', 'session:*'),
    kv('txn', '--delete-prefix', 'session:*'),
    raft(['log', 'state', '--server', url, '--prefix', 'session:*']),
    kv('list', 'a*'),
    kv('list', 'none*'),
  ]);

  expect(results.map(({ stderr }) => stderr.includes('not a pattern'))).toEqual([true, true, true, true, false, false]);
});

it('deletes a prefix, all keys or internal keys only if asked to', async () => {
  const { importKeys, kv } = await startStore();
  await importKeys(['a/', 'a/1', 'b', 'raft/last-run/job']);

  for (const args of [[], ['--prefix', ''], ['b', '--dry-run'], ['b', '--prefix', 'a/']])
    expect((await kv('delete', ...args)).code).toBe(2);
  for (const outcome of ['was deleted', 'did not exist'])
    expect(await kv('delete', 'a/')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining(outcome),
      stderr: expect.stringContaining('--prefix a/'),
    });
  expect(await kv('delete', 'c')).toMatchObject({ code: 0, stderr: '' });
  expect((await kv('delete', '--prefix', 'a/', '--dry-run')).stdout).toMatch(/^a\/1\n.* 1 key\.\n$/);
  expect((await kv('delete', '--prefix', '', '--yes')).stdout).toMatch(/^Skipped 1 .*\nDeleted 2 keys/);
  expect((await kv('delete', '--prefix', 'raft/')).stdout).toBe('Deleted 1 key.\n');
});

it('passes a list above 16 MB through $TMPDIR, and prints nothing without it', async () => {
  const { url } = await startStore();
  const items = Array.from({ length: 200 }, (_, at) => ({ key: `k${100 + at}`, value: 'v'.repeat(100_000) }));
  const input = items.map((item) => JSON.stringify(item)).join('\n');
  await raft(patient(['kv', 'import', '-', '--server', url]), { input });
  const list = (directory: string, ...flags: readonly string[]) =>
    raft(patient(['kv', 'list', '--server', url, ...flags]), { env: { TMPDIR: directory, TEMP: directory } });
  const missing = join(temporaryDirectory(), 'missing');

  const { stdout } = await list(temporaryDirectory());
  // A failed comparison of the texts would print 20 MB.
  expect(stdout === items.map(({ key, value }) => `${key}\t${value}\n`).join('')).toBe(true);
  expect((await list(missing, '--keys')).stdout).toBe(items.map(({ key }) => `${key}\n`).join(''));
  const refused = await list(missing);
  expect([refused.code, refused.stdout.length]).toEqual([73, 0]);
});
