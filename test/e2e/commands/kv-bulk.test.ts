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
    replaced: 0,
    dryRun: false,
    firstIndex: imported.index - 10,
    index: expect.any(Number),
  });
  const { stdout, stderr } = await kv('delete', '--prefix', 'app/', '--json');
  const deleted = JSON.parse(stdout);
  expect(stderr).toContain(`raft kv undo ${deleted.index} `);
  expect(deleted).toEqual({
    prefix: 'app/',
    keys: 10_000,
    skipped: 0,
    dryRun: false,
    firstIndex: imported.index + 1,
    index: imported.index + 1,
  });
  expect((await kv('list')).stdout).toBe('apple\tv\n');
});

it('undoes an import, a restore and an undo with the command that each prints', async () => {
  const { importKeys, kv, url } = await startStore();
  const follow = ({ stderr }: { stderr: string }) =>
    raft(/^ {2}raft (kv undo .*)$/m.exec(stderr)?.[1]?.split(' ') ?? []);
  const list = async () => (await kv('list', '--expiry')).stdout;
  const file = join(temporaryDirectory(), 'empty.snapshot');
  await raft(['snapshot', 'save', file, '--server', url]);
  await kv('put', 'k/1', 'live', '--ttl', '1h');
  const before = await list();
  const keys = Array.from({ length: 10_001 }, (_, at) => `k/${at}`);

  expect((await importKeys(keys, '--dry-run')).stdout).toContain('It would replace 1 existing key.');
  const imported = await importKeys(keys);
  expect(imported.stderr).toContain('Replacing 1 existing key.');
  await kv('put', 'k/2', 'since');
  const undone = await follow(imported);
  expect(undone.stdout).toBe('Skipped k/2, which has changed since.\nUndid the change of 10000 keys.\n');
  const after = await list();
  expect(after).toBe(`${before}k/2\tnever\tsince\n`);

  const restored = await raft(['snapshot', 'restore', file, '--prefix', 'k/', '--to', url, '--include-expiring']);
  expect(await list()).toBe('');
  const reverted = await follow(restored);
  expect(await list()).toBe(after);
  await follow(reverted);
  expect(await list()).toBe('');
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
  const again = await raft(patient(['kv', 'import', '-', '--server', url]), { input });
  expect(again).toMatchObject({ code: 2, stderr: expect.stringContaining('too large to be undone') });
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
