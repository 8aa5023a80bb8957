import { createHash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, statSync } from 'node:fs';
import { createServer, get } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { sum } from '../../../src/lib/math.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { eventually } from '../../support/eventually.ts';
import { latch } from '../../support/latch.ts';
import { RealCluster, type RealNode, STEADY_LEADER, shareCluster } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { inspect } from './inspect-terminal.ts';
import { raft, startRaft, unusedUrl } from './runner.ts';

const FIXTURES = join(import.meta.dirname, '../../fixtures');
const FILLER = 'x'.repeat(500_000);
const SNAPSHOT_PATH = '/raft/stored/snapshot';

function readFirstIndex({ dataDir }: Pick<RealNode, 'dataDir'>): number {
  return Number.parseInt(readdirSync(join(dataDir, 'log')).sort()[0] ?? '', 10);
}

/** Writes until the node has compacted the entry at `index`. */
async function compact(
  { client }: RealCluster,
  node: RealNode,
  index = readFirstIndex(node),
  write = (): Promise<unknown> => client.put('filler', FILLER),
) {
  while (readFirstIndex(node) <= index) await write();
}

/** Opens an HTTP proxy that lists the requests, and holds each one until `intercept` has finished or says `drop`. */
async function openProxy({ url }: RealNode, intercept: (path: string) => unknown = () => {}) {
  const paths: string[] = [];
  const sockets: Socket[] = [];
  const server = createServer(async ({ url: path = '' }, response) => {
    paths.push(path);
    if ((await intercept(path)) === 'drop') return void response.destroy();
    get(url + path, (answer) => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))).on(
      'error',
      () => response.destroy(),
    );
  });
  server.on('connection', (socket) => sockets.push(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const countBytes = () => sum(sockets.map(({ bytesWritten }) => bytesWritten));
  const hasSentSnapshot = () => paths.some((path) => path.startsWith(SNAPSHOT_PATH));
  return { flag: `--server=127.0.0.1:${(server.address() as AddressInfo).port}`, hasSentSnapshot, countBytes };
}

/** Leaves out the log's name, and what depends on the commit file, which a node writes late. */
async function runLog(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await raft(['log', ...args, '--json']);
  expect(code, stdout.slice(0, 500) + stderr).toBe(0);
  expect(stdout.length).toBeGreaterThan(0);
  return stdout
    .replaceAll(/[^"]+/g, (text) => (text.length < 1000 ? text : createHash('sha1').update(text).digest('hex')))
    .replaceAll(/"(log|file|knownCommitted|committedThrough)":[^,}]+/g, '');
}

async function expectSameAsOnHost(node: RealNode, flags: readonly string[], ...commands: readonly string[][]) {
  for (const args of commands) {
    const firstIndex = readFirstIndex(node);
    const remote = await runLog(...args, ...flags);
    const local = await runLog(...args, node.dataDir);
    // A compaction may still have been under way.
    if (readFirstIndex(node) !== firstIndex) await expectSameAsOnHost(node, flags, args);
    else expect(remote).toBe(local);
  }
}

describe('a store that has compacted its log several times', () => {
  const getCluster = shareCluster(async (atEnd) => {
    const cluster = await RealCluster.start(3, undefined, { ...STEADY_LEADER, atEnd });
    await cluster.client.put('price', 'old');
    await cluster.client.put('shown', 'from-the-snapshot');
    for (let i = 0; i < 3; i++) await compact(cluster, await cluster.leader());
    return cluster;
  });

  async function findFollower() {
    const cluster = getCluster();
    const leader = await cluster.leader();
    return {
      cluster,
      leader,
      node: requirePresent(
        cluster.nodes.find((node) => node !== leader),
        'a follower',
      ),
    };
  }

  it("gives the host's answers, and fetches a snapshot only for a replay", async () => {
    const { cluster, node } = await findFollower();
    const { index } = await cluster.client.put('price', 'new');
    await cluster.client.delete('price');
    const { flag, hasSentSnapshot } = await openProxy(node);

    await expectSameAsOnHost(node, [flag], ['dump'], ['inspect']);
    for (const args of [['stats'], ['export', '--format=csv', `--from=${index}`]])
      expect(await raft(['log', ...args, flag])).toMatchObject({
        code: 0,
        stderr: expect.not.stringContaining('damage'),
      });
    expect(hasSentSnapshot()).toBe(false);
    await expectSameAsOnHost(
      node,
      [flag],
      ['blame', 'price'],
      ['state', `--at=${index}`],
      ['bisect', '--when=state.price == "new"'],
    );
  });

  it.for([
    ['a compaction', /from=\d{2,6}$/],
    ['a compaction', /snapshot/],
    ['an election', /from=\d{2,6}$/],
  ] as const)('survives %s before the request %s', async ([event, pattern]) => {
    const { cluster, node } = await findFollower();
    const key = randomUUID();
    await cluster.client.put(key, 'kept');
    let disturbance: Promise<unknown> | undefined;
    const { flag } = await openProxy(node, (path) => {
      const index = Number(/(?:from|index)=(\d+)/.exec(path)?.[1]);
      if (pattern.test(path))
        disturbance ??=
          event === 'an election' ? cluster.client.transferLeadership(null) : compact(cluster, node, index + 1);
      return disturbance;
    });

    const args = ['state', `--prefix=${key}`];
    // The first line has the last index, which the disturbance raises.
    const [, item] = (await runLog(...args, flag)).split('\n');

    expect(item).toContain('kept');
    expect(await runLog(...args, node.dataDir)).toContain(item);
    expect(disturbance).toBeDefined();
  });

  it('stops following if the whole range is compacted', async () => {
    const { node } = await findFollower();

    const ended = await raft(['log', 'inspect', '--follow', '--to=3', '--json', '--server', node.url]);

    expect(ended).toMatchObject({ code: 0, stdout: '' });
  });

  it('reads the member that is named', async () => {
    const { leader, node } = await findFollower();
    const run = (name: string) => raft(['log', 'stats', name, '--server', node.url]);

    expect(await run(leader.name)).toMatchObject({ code: 0, stderr: expect.stringContaining(`of ${leader.name} via`) });
    expect(await run('./data')).toMatchObject({ code: 2, stderr: expect.stringContaining('node1, node2, node3') });
  });

  it.for(['/raft/status', '/raft/peer'])('asks again if a balancer sends %s to a dead node', async (route) => {
    const { node } = await findFollower();
    let count = 0;
    const { flag } = await openProxy(node, (path) => path.startsWith(route) && count++ < 2 && 'drop');

    expect(await raft(['log', 'stats', flag])).toMatchObject({
      code: 0,
      stderr: expect.not.stringContaining('no contact'),
    });
  });

  it('includes what the leader has acknowledged, although the follower did not have it at first', async () => {
    const { cluster, node } = await findFollower();
    const firstPage = latch();
    const { flag } = await openProxy(node, async (path) => {
      if (/from=\d{2,6}$/.test(path)) firstPage.open();
      if (!path.startsWith('/raft/peer')) return;
      await firstPage.opened;
      // More than a page, so that the write does not come along by chance.
      for (let i = 0; i < 10; i++) await cluster.client.put('filler', FILLER);
      await cluster.client.put('fresh', 'acknowledged');
    });

    expect(await runLog('state', '--prefix=fresh', flag)).toContain('acknowledged');
  });

  it('shows rows without the snapshot, and fetches it for the state', async () => {
    const { cluster, node } = await findFollower();
    const download = latch();
    const { flag } = await openProxy(node, (path) => path.startsWith(SNAPSHOT_PATH) && download.opened);
    const terminal = inspect(flag, ['--follow'], { columns: 140, rows: 40 });
    await terminal.shows(/filler/);
    await cluster.client.put('live', 'row');
    await terminal.shows(/>.*live/);

    terminal.type('s');
    await terminal.shows(/Fetching the snapshot/);
    download.open();
    await terminal.shows(/from-the-snapshot/);
    terminal.type('qq');

    await terminal.left();
  });

  it('follows through a restart, drops what is compacted, and cleans up on a signal', async () => {
    const { cluster, node } = await findFollower();
    const env = { TMPDIR: temporaryDirectory() };
    const command = startRaft(['log', 'inspect', '--follow', '--json', '--server', node.url], { env });
    onTestFinished(() => void command.child.kill('SIGKILL'));
    const listCopies = () =>
      readdirSync(env.TMPDIR, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('/log'));
    await command.line(/filler/);
    const dataDir = join(env.TMPDIR, listCopies()[0] ?? '', '..');
    const firstIndex = readFirstIndex({ dataDir });
    expect(statSync(join(dataDir, '../..')).mode & 0o077).toBe(0);

    await cluster.kill(node);
    await command.line(/Lost contact/);
    await cluster.client.put('meanwhile', 'written');
    cluster.restart(node);
    await command.line(/meanwhile/);
    await compact(cluster, node, (await cluster.client.status(node.url)).lastIndex);
    await eventually('the copy is compacted', async () => readFirstIndex({ dataDir }) > firstIndex || undefined);
    command.child.kill('SIGINT');

    const { code, stdout, stderr } = await command.ended;
    expect([code, listCopies()]).toEqual([130, []]);
    expect(stderr).toContain('Reconnected.');
    expect(stderr).not.toContain('truncated');
    expect(stdout + stderr).not.toContain(env.TMPDIR);
  });
});

describe('a log of several files', () => {
  const getCluster = shareCluster(async (atEnd) => {
    const cluster = await RealCluster.start(1, undefined, { atEnd });
    for (let i = 0; i < 100; i++) await cluster.client.put(`key${i}`, 'x'.repeat(100_000));
    return cluster;
  });

  it.for([
    'dump --from=98',
    'dump --to=5',
    'dump --from=82 --to=89',
    'dump --from=40 --to=45 --where=offset>4000000',
    'inspect --from=98',
    'dump --tail=3',
    'inspect --tail=3 --to=52 --follow',
    'inspect --from=50 --to=52 --follow',
    'export --format=ndjson --from=50 --to=52',
    'stats --from=50 --to=52',
    'state --at=5',
    'state --at=0',
  ])("%s gives the host's answer from a tenth of the log", async (line) => {
    const node = await getCluster().leader();
    const { flag, countBytes } = await openProxy(node);

    await expectSameAsOnHost(node, [flag], line.split(' '));

    expect(countBytes()).toBeLessThan(1_000_000);
  });

  it('shows only the entries of --tail in the viewer, also once it has the earlier ones', async () => {
    const { url } = await getCluster().leader();
    const terminal = inspect(`--server=${url}`, ['--tail=3'], { columns: 160 });
    await terminal.shows(/effect +(created|changed|unchanged|")/);
    await terminal.shows(/ 3 of \d+ entries read/);
  });

  it("reports the node's commit index and last index, whatever it fetches", async () => {
    const { url } = await getCluster().leader();
    const { commitIndex } = await getCluster().client.status(url);
    const run = (...args: string[]) => raft(['log', ...args, '--server', url]);

    expect((await run('state', '--at=2', '--json')).stdout).toContain(`"committedThrough":"${commitIndex}"`);
    expect((await run('state', '--at=999')).stderr).toContain(`after the last index, ${commitIndex}.`);
    expect(await run('dump', `--from=${2n ** 64n - 1n}`)).toMatchObject({ code: 0, stdout: '' });
    expect((await run('stats')).stderr).toContain('(10.0 MB)');
  });
});

it('replays a defined machine with the role read, and warns once the node has no leader', async () => {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const machine = `--machine=${join(FIXTURES, 'machines/queue.js')}`;
  const cluster = await RealCluster.start(2, authority, { flags: [machine, '--election-timeout-ms', '1500'] });
  const node = await cluster.leader();
  const flags = [
    '--server',
    node.url,
    '--tls',
    await authority.issueFile('ann', { name: 'ann', role: 'read', hosts: [], days: 1 }),
  ];
  await cluster.client.command('queue.add "first"');
  let id = 1;
  const write = async () => {
    await cluster.client.command(`queue.add "${FILLER}"`);
    await cluster.client.command(`queue.remove ${++id}`);
  };
  for (let i = 0; i < 2; i++) await compact(cluster, node, readFirstIndex(node), write);
  const { index } = await cluster.client.command('queue.remove 1');

  await expectSameAsOnHost(
    node,
    flags,
    ['state', machine, `--at=${index - 1}`],
    ['bisect', machine, '--when=!(1 in state.jobs)'],
  );

  for (const other of cluster.nodes) if (other !== node) await cluster.kill(other);
  await eventually(
    'the leader steps down',
    async () => (await cluster.client.status(node.url)).leaderId === null || undefined,
  );
  expect(await raft(['log', 'state', machine, ...flags])).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('no contact with a leader'),
  });
});

it.for(['verify', 'repair'])('%s --server says to run it on the host', async (command) => {
  const ended = await raft(['log', command, '--server', await unusedUrl()]);

  expect(ended).toMatchObject({ code: 2, stderr: expect.stringContaining("on the node's host") });
});
