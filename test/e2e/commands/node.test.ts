import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, raft, startInTest, startNode, type TestNode, unusedUrl } from './runner.ts';

const directory = temporaryDirectory(afterAll);
let node: TestNode;

/** One node for these tests, which depend on their order. */
beforeAll(async () => {
  node = await startNode(join(directory, 'data'));
});

afterAll(async () => {
  await node.stop('SIGKILL');
});

describe('a cluster of one node', () => {
  it('uses exit code 3 if a key or value does not match', async () => {
    const absent = await node.run('kv', 'get', 'key');
    const put = await node.run('kv', 'put', 'key', 'old', '--json');
    const got = await node.run('kv', 'get', 'key', '--json');
    const swapped = await node.run('kv', 'cas', 'key', 'old', 'new');
    const failed = await node.run('kv', 'cas', 'key', 'old', 'newer', '--json');
    const taken = await node.run('kv', 'cas', 'key', 'mine', '--absent');
    const stale = await node.run('kv', 'get', 'key', '--stale');
    const gone = await node.run('kv', 'delete', 'key', '--json');
    const nothing = await node.run('kv', 'delete', 'key', '--json');

    expect(absent).toMatchObject({ code: 3, stdout: '', stderr: 'Error: The key "key" does not exist.\n' });
    const { index } = JSON.parse(put.stdout);
    expect(JSON.parse(got.stdout)).toEqual({ key: 'key', value: 'old', index });
    expect([swapped.code, failed.code, taken.code]).toEqual([0, 3, 3]);
    expect(JSON.parse(failed.stdout).error).toMatchObject({
      code: 'answered-no',
      message: expect.stringContaining('has another value'),
    });
    expect(stale.stdout).toBe('new');
    const deletion = JSON.parse(gone.stdout);
    expect(deletion).toEqual({ key: 'key', found: true, index: expect.any(Number) });
    expect(JSON.parse(nothing.stdout)).toEqual({ key: 'key', found: false, index: deletion.index + 1 });
  });

  it('stops cleanly, restarts with only its directory, and prints JSON lines with --json', async () => {
    expect((await node.run('kv', 'put', 'kept', 'yes')).code).toBe(0);

    const first = await node.stop('SIGINT');
    const wrong = await raft(['node', 'run', '--data-dir', node.dataDir, '--machine', 'echo']);
    await node.start('--json', '--no-quick-http');
    const kept = await node.run('kv', 'get', 'kept');
    const answer = await fetch(`${node.url}/raft/query`, { method: 'POST', body: 'get kept' });
    const second = await node.stop('SIGTERM');

    expect(wrong).toMatchObject({ code: 78, stderr: expect.stringContaining('--machine kv, not echo') });
    expect(first).toMatchObject({ code: 0, stderr: '' });
    expect(first.stdout).toContain(`(18446744073709551615) listens on ${node.url}, its data is in `);
    expect(first.stdout).toMatch(/stopping: SIGINT\n.* has stopped\n$/);
    expect(kept.stdout).toBe('yes');
    // Only `node:http` sends it.
    expect(answer.headers.get('keep-alive')).toBe('timeout=60');
    expect(second.code).toBe(0);
    for (const line of jsonLines(second.stdout)) {
      expect(line).toEqual({
        time: expect.stringMatching(/^\d{4}-.*Z$/),
        level: expect.stringMatching(/^(info|warn)$/),
        message: expect.any(String),
      });
    }
  });

  it('warns if it starts without its damaged settings', async () => {
    writeFileSync(join(node.dataDir, 'startup.json'), '{}');
    await node.start('--id', '18446744073709551615', '--listen', new URL(node.url).host, '--machine', 'kv');

    expect((await node.stop('SIGTERM')).stdout).toContain('startup.json is damaged. The saved settings are ignored.');
  });
});

it('reports lost data under --established before it asks for an id', async () => {
  const dataDir = join(directory, 'unmounted');
  const result = await raft(['node', 'run', '--established', '--data-dir', dataDir]);

  expect(result).toMatchObject({ code: 2, stderr: expect.stringContaining(`${dataDir} is empty or missing`) });
  expect(existsSync(dataDir)).toBe(false);
});

it.each(['--listen', '--advertise'])(
  'exits with 65 for lost data under --established, given an id and %s',
  async (flag) => {
    const url = await unusedUrl();
    const value = flag === '--listen' ? new URL(url).host : url;
    const dataDir = join(directory, `lost${flag}`);
    const result = await raft(['node', 'run', '--established', '--data-dir', dataDir, '--id', '1', flag, value]);

    expect(result).toMatchObject({ code: 65, stderr: expect.stringContaining('raft config remove 1 --server') });
    expect(result.stderr).toContain(`${flag} ${value} --join URL-OF-A-MEMBER`);
  },
);

it('a node says that it serves only once it has a quorum', async () => {
  const urls = [await unusedUrl(), await unusedUrl()];
  const peers = urls.map((url, i) => `${i + 1}=${url}`).join();
  const start = (id: string) =>
    startInTest(['node', 'run', '--id', id, '--data-dir', join(directory, `peer${id}`), '--peers', peers]);
  const first = start('1');
  await first.line(/needs a leader or all initial members/);
  expect((await fetch(`${urls[0]}/readyz`)).status).toBe(503);
  await Promise.all([first, start('2')].map(({ line }) => line(/ is ready to serve/)));
  first.child.kill('SIGTERM');
  const [before, ...after] = (await first.ended).stdout.split('is ready to serve');
  expect(before).toContain('is the leader');
  expect(after).toHaveLength(1);
});
