import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/index.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { jsonLines, patient, raft, startInTest, startNode, unusedUrl } from './runner.ts';

const HOUR_MS = 3_600_000;
const read = async (...args: readonly string[]) => (await raft(args)).stdout;

/** Starts a node with four keys. `touchKeys` gives three of them a new deadline, each in another way. */
async function startWithKeys() {
  const directory = temporaryDirectory();
  const node = await startNode(join(directory, 'data'));
  onTestFinished(async () => void (await node.stop('SIGKILL')));
  const client = createClient({ servers: node.url, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  await client.put('s/leased', '1', { lease: (await client.lease({ ttlMs: HOUR_MS })).id });
  await client.put('s/alone', '1', { ttlMs: HOUR_MS });
  await client.put('s/in-txn', '1');
  const { index } = await client.put('s/count', '1');
  const touchKeys = async () => {
    for (const key of ['s/alone', 's/leased', 's/missing']) await client.touch(key, { ttlMs: 2 * HOUR_MS });
    await client.transaction({ changes: [{ op: 'touch', key: 's/in-txn' }], ttlMs: 3 * HOUR_MS });
    await client.increment('s/count', -1, { min: 1, ttlMs: 4 * HOUR_MS });
    return jsonLines((await node.run('kv', 'list', '--json')).stdout) as { key: string; expiresAtMs?: number }[];
  };
  return { directory, node, index, touchKeys };
}

it('the log tools show the deadline of a touch, and no write', async () => {
  const { node, index, touchKeys } = await startWithKeys();
  const items = await touchKeys();
  await node.stop();
  const log = node.dataDir;

  expect(jsonLines(await read('log', 'state', log, '--json')).slice(1)).toMatchObject(items);
  expect(jsonLines(await read('log', 'export', log, '--kind', 'touch'))).toMatchObject(
    ['s/alone', 's/leased', 's/missing', 's/in-txn'].map((key) => ({ key, value: null })),
  );
  expect(await read('log', 'inspect', log, '--grep', 'least')).toContain('"s/count" by -1 to at least 1 (TTL 14400 s)');
  expect(await read('log', 'blame', 's/alone', log)).toMatch(/ txn .*\n.* touch +same value, new deadline: 20/);
  const differences = await read('log', 'diff', '--keys', `${log}@${index}`, `${log}@${index + 5}`);
  expect([...differences.matchAll(/(\S+) {2}expires: \S+ -> (\S+)/g)].map((match) => match.slice(1))).toEqual(
    items.flatMap(({ key, expiresAtMs }) => (expiresAtMs ? [[key, new Date(expiresAtMs).toISOString()]] : [])),
  );
});

it('snapshots and backups keep the deadline of a touch', async () => {
  const { directory, node, touchKeys } = await startWithKeys();
  const [backup, snapshot] = [join(directory, 'backup'), join(directory, 'saved.snap')];
  // The backup starts first, so it has the touches only as entries.
  await node.run('backup', backup, '--once');
  const items = await touchKeys();
  await node.run('backup', backup, '--once');
  await node.run('snapshot', 'save', snapshot);
  const list = async () => (await node.run('kv', 'list', '--expiry')).stdout;
  const expected = await list();
  expect(expected.match(/Z\t/g)).toHaveLength(3);

  for (const source of [backup, snapshot]) {
    const [url, output] = [await unusedUrl(), `${source}-restored`];
    await raft(['snapshot', 'restore', source, '--peers', `1=${url}`, '--output', output]);
    const flags = ['--id', '1', '--data-dir', join(output, 'node-1'), '--listen', new URL(url).host];
    await startInTest(['node', 'run', ...flags]).line(/ listens on /);
    const restored = jsonLines(await read(...patient(['kv', 'list', '--json', '--server', url])));
    expect(restored).toEqual(expect.arrayContaining(items.filter(({ expiresAtMs }) => expiresAtMs)));

    await node.run('kv', 'touch', 's/alone', '--ttl', '30m');
    const restore = ['snapshot', 'restore', source, '--prefix', 's/', '--to', node.url];
    expect(await read(...restore)).toMatch(/^Skipped 1 key with a TTL: "s\/alone".*--include-expiring.\nNo other key/);
    expect(await read(...restore, '--include-expiring')).toContain('Restored 1 key');
    expect(await list()).toBe(expected);
  }
});
