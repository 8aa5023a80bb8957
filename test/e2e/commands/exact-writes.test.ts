import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import type { RaftClient } from '../../../src/client/client-types.ts';
import { LIST_ITEMS_MAX } from '../../../src/lib/limits.ts';
import { RealCluster, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

let cluster: TestCluster;
let client: RaftClient;
let url: string;

beforeAll(async () => {
  cluster = await TestCluster.up(1);
  ({ url } = await cluster.node('node1'));
  client = createClient({ servers: url, timeoutMs: 60_000 });
});

afterAll(async () => {
  client.close();
  await cluster[Symbol.asyncDispose]();
});

function put(keys: readonly string[], value: string) {
  return client.transaction({ changes: keys.map((key) => ({ op: 'put', key, value })) });
}

async function get(key: string): Promise<string> {
  return (await fetch(`${url}/kv/${key}`)).text();
}

/** A proxy to the node, which calls `before` before it passes on any bytes of a client. */
async function startProxy(before: () => Promise<unknown>): Promise<string> {
  const server = createServer(async (socket) => {
    const node = connect(Number(new URL(url).port), '127.0.0.1').on('error', () => socket.destroy());
    node.pipe(socket.on('error', () => {}));
    try {
      for await (const bytes of socket) await before().then(() => node.write(bytes));
    } catch {
      // The command has exited.
    }
    node.destroy();
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

describe('a restore of keys', () => {
  const accounts = Array.from({ length: LIST_ITEMS_MAX + 1 }, (_, i) => `account/${1_000 + i}`);
  const file = () => join(cluster.dir, 'saved.snapshot');
  const restore = (...flags: readonly string[]) =>
    raft(['snapshot', 'restore', file(), '--timeout', '60', ...flags], { env: { TZ: 'AAA-2' } });

  beforeAll(async () => {
    await put(accounts, '0');
    await cluster.do(`snapshot save ${file()} --timeout 60`);
  });

  it('compares them with one state, while transactions change the first and the last', async () => {
    let round = 0;
    const proxy = await startProxy(() => put(['account/1000', 'account/2000'], String(++round)));

    const { stdout } = await restore('--prefix', 'account/', '--to', proxy, '--dry-run', '--json');

    const [first, last] = JSON.parse(stdout).changes;
    expect(last).toEqual({ ...first, key: 'account/2000' });
  });

  it('needs --yes for an empty prefix, and names the time zone', async () => {
    await put(['new/1', 'new/2'], '1');
    const risk = /The empty prefix selects all keys\. The restore would delete 2 keys, and write \d+\./;

    expect(await restore('--prefix', '', '--to', url)).toMatchObject({
      code: 2,
      stdout: expect.stringContaining('new/2'),
      stderr: expect.stringMatching(risk),
    });
    expect(await restore('--prefix', '', '--to', url, '--dry-run')).toMatchObject({
      code: 0,
      stderr: expect.stringMatching(risk),
    });
    expect(await restore('--prefix', '', '--to', url, '--yes')).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/Restored .* \([\d-]+ [\d:]+ \+02:00\), /),
      stderr: expect.stringMatching(/^To undo this:\n.*\n$/),
    });
    expect(await restore('--prefix', '', '--to', url)).toMatchObject({ code: 0 });
  });

  it('succeeds while a service writes keys with a TTL', async () => {
    const putExpiring = (keys: readonly string[], value: string) =>
      client.transaction({ changes: keys.map((key) => ({ op: 'put', key, value })), ttlMs: 600_000 });
    await put(['shop/limit', 'shop/mode'], 'saved');
    await putExpiring(['shop/busy', 'shop/deleted', 'shop/returns'], 'saved');
    const saved = join(cluster.dir, 'shop.snapshot');
    await cluster.do(`snapshot save ${saved} --timeout 60`);
    await put(['shop/limit'], 'bad');
    for (const key of ['shop/deleted', 'shop/returns']) await client.delete(key);
    const proxy = await startProxy(async () => {
      const isRestored = (await client.get('shop/limit')) === 'saved';
      await putExpiring(['shop/busy', 'shop/new', isRestored ? 'shop/returns' : 'shop/mode'], 'live');
    });
    const args = ['snapshot', 'restore', saved, '--prefix', 'shop/', '--to', proxy, '--timeout', '60', '--json'];

    expect(JSON.parse((await raft(args)).stdout)).toMatchObject({ expiring: ['shop/busy', 'shop/new'], existing: 1 });
    expect(Object.fromEntries(await client.list('shop/'))).toEqual({
      'shop/busy': 'live',
      'shop/deleted': 'saved',
      'shop/limit': 'saved',
      'shop/mode': 'saved',
      'shop/new': 'live',
      'shop/returns': 'live',
    });
    expect(await client.getItem('shop/mode')).not.toHaveProperty('expiresAtMs');
    expect(await client.getItem('shop/deleted')).toHaveProperty('expiresAtMs');

    expect(await raft([...args, '--include-expiring'])).toMatchObject({ code: 0 });
    expect(await client.list('shop/')).toMatchObject({ size: 5 });
  });

  it("needs --yes for another cluster's snapshot", async () => {
    const other = await RealCluster.start(1);
    await other.client.put('account/only-here', '1');
    const args = ['--prefix', 'account/only', '--to', (await other.leader()).url];

    expect(await restore(...args)).toMatchObject({ code: 2, stderr: expect.stringContaining('another cluster') });
    expect(await other.client.get('account/only-here')).toBeDefined();
    expect(await restore(...args, '--yes')).toMatchObject({ code: 0 });
    expect(await other.client.get('account/only-here')).toBeUndefined();
  });
});

describe('a transaction from flags', () => {
  /** Runs a script in which `txn` is the command, and the file `input` has a text. */
  async function shell(script: string, input: string) {
    await writeFile(join(cluster.dir, 'input'), input);
    const txn = `txn() { "${process.execPath}" "${THIS_PROGRAM}" kv txn --timeout 60 --server ${url} "$@"; }`;
    return promisify(execFile)('sh', ['-c', `${txn}; ${script}`], { cwd: cluster.dir });
  }

  const JSON_LINE = '{"conditions":[{"key":"absent","exists":true}],"changes":[]}\n';

  it.each([JSON_LINE, 'value("a") = "1"\n\nput b 2\n\n'])('is refused beside the unread file %j', async (input) => {
    await expect(shell('txn --put refused=1 < input', input)).rejects.toMatchObject({ code: 2 });
  });

  it('words the conditions that failed as requirements', async () => {
    await expect(
      shell('txn --if-exists absent --if-exists nope --put refused=1 < /dev/null', ''),
    ).rejects.toMatchObject({
      code: 3,
      stderr: expect.stringContaining('The transaction requires that "absent" exists and that "nope" exists.'),
    });
  });

  it('leaves the input of a loop alone', async () => {
    await shell('while read -r line; do txn --put "line=$line" || exit; done < input', `one\n${JSON_LINE}`);
    expect(await get('line')).toBe(JSON_LINE.trim());
  });

  it('reports no change if it has none, and leaves a pipe alone', async () => {
    expect(await shell('cat input | { txn --if-absent absent; cat; }', 'kept')).toEqual({
      stdout: expect.stringMatching(/^All conditions hold at index \d+. Nothing was changed.\nkept$/),
      stderr: expect.stringContaining('Standard input was ignored.'),
    });
  });
});

describe('nothing is no value', () => {
  const run = (line: string, input: string) =>
    raft([...line.split(' '), '--server', url, '--timeout', '60'], { input });

  it.each(['kv put kept -', 'kv cas kept precious -'])('%s refuses empty input', async (line) => {
    await client.put('kept', 'precious');

    expect(await run(line, '')).toMatchObject({ code: 2, stderr: expect.stringContaining("pass ''") });
    expect(await client.get('kept')).toBe('precious');
    expect(await run(line.replace(/-$/, ''), '')).toMatchObject({ code: 0 });
    expect(await client.get('kept')).toBe('');
  });

  it('a dash in a text command is not stored', async () => {
    expect(await run('command put dash -', 'x')).toMatchObject({ code: 2, stderr: expect.stringContaining('kv put') });
  });

  it('several commands are not sent as one', async () => {
    const ended = await run('command --file -', 'put motd hello\nput password hunter2\n');

    expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining('raft command -') });
    expect(await client.get('motd')).toBeUndefined();
  });
});
