import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { eventually } from '../../support/eventually.ts';
import { createInitialMember } from '../../support/initial-member.ts';
import { RealCluster, type RealNode, shareCluster } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { raft, startRaft } from '../commands/runner.ts';

it('a node that was restored from an old copy gets no vote, and rejoins as a new member', async () => {
  const cluster = await RealCluster.start(3);
  const [leader, node, other] = await leaderFirst(cluster);
  await put(cluster, 'old');
  // The copy is taken from a node that runs, as a snapshot of a volume is.
  copyData(node.dataDir, `${node.dataDir}-copy`);
  await put(cluster, 'acknowledged');
  await remembered(cluster, [leader, other], node);
  await cluster.kill(node);
  rmSync(node.dataDir, { recursive: true });
  copyData(`${node.dataDir}-copy`, node.dataDir);
  cluster.restart(node);
  await isOutdated(cluster, node);

  // Without the node that was restored there is no majority, so nothing is lost.
  await cluster.kill(leader);
  await expect(cluster.client.command('put k new', { timeoutMs: 3_000 })).rejects.toMatchObject({
    // Unknown, if the command was on its way to the leader when that was killed.
    code: expect.stringMatching(/no-leader|outcome-unknown/),
  });
  cluster.restart(leader);
  await eventually('a leader', () => cluster.client.leader().catch(() => undefined));
  expect(await get(cluster)).toBe('acknowledged');

  await cluster.kill(node);
  const servers = [leader.url, other.url].join(',');
  const rejoined = startRaft(['node', 'rejoin', '--data-dir', node.dataDir, '--server', servers]);
  onTestFinished(() => void rejoined.child.kill('SIGKILL'));
  await rejoined.line(/is now a voter/);
  expect(existsSync(join(node.dataDir, 'before-rejoin-1', 'node.json'))).toBe(true);
  await cluster.kill(leader);
  await put(cluster, 'with the vote of the new member');
});

it('a node that has lost its data gets no vote, at any address, until it has rejoined', async () => {
  const cluster = await RealCluster.start(3);
  const [leader, lost, other] = await leaderFirst(cluster);
  await put(cluster, 'before');
  await remembered(cluster, [leader, other], lost);
  await cluster.kill(lost);
  rmSync(lost.dataDir, { recursive: true });
  await createInitialMember(lost.dataDir, lost.id, cluster.peers, (await cluster.client.status(leader.url)).clusterId);
  cluster.restart(lost);
  await isOutdated(cluster, lost);
  await cluster.kill(lost);

  const [port] = await reservePorts(1);
  const servers = [leader.url, other.url].join(',');
  const blank = startRaft([
    'node',
    'run',
    '--id',
    lost.id,
    '--data-dir',
    `${lost.dataDir}-new`,
    '--listen',
    `127.0.0.1:${port}`,
    '--join',
    servers,
    '--standby',
  ]);
  onTestFinished(() => void blank.child.kill('SIGKILL'));
  await blank.line(/waiting to be added/);
  const set = ['config', 'add', `${lost.id}=http://127.0.0.1:${port}`, '--server', servers];
  expect(await raft(set)).toMatchObject({ code: 78, stderr: expect.stringContaining('has lost its data') });
});

describe('a copy that is started beside the living node', () => {
  const getCluster = shareCluster((atEnd) => RealCluster.start(3, undefined, { atEnd }));

  it('stops, and the cluster goes on', async () => {
    const cluster = getCluster();
    const [, node] = await leaderFirst(cluster);
    await put(cluster, 'before');
    const copy = `${node.dataDir}-copy`;
    copyData(node.dataDir, copy);
    const [port] = await reservePorts(1);
    const run = ['node', 'run', '--id', node.id, '--data-dir', copy, '--listen', `127.0.0.1:${port}`];
    const refused = await raft(run);
    expect(refused.code).toBe(73);
    expect(refused.stderr).toContain(`another process is running as node ${node.id} at ${node.url}`);
    await put(cluster, 'after');
    await cluster.settle();
    expect((await cluster.client.status(node.url)).isOutdated).toBe(false);
  });

  it('does not take its place if it is damaged', async () => {
    const cluster = getCluster();
    const [leader, node] = await leaderFirst(cluster);
    await put(cluster, 'before');
    // The damage must be in the middle of its log: at the end, it would be an incomplete write.
    await cluster.settle();
    const copy = `${node.dataDir}-damaged`;
    copyData(node.dataDir, copy);
    const log = join(copy, 'log', '00000000000000000001.log');
    const bytes = readFileSync(log);
    bytes[30] = (bytes[30] ?? 0) ^ 1;
    writeFileSync(log, bytes);
    const members = async () => (await cluster.client.status(leader.url)).configuration.index;
    const before = await members();

    const run = ['node', 'run', '--id', node.id, '--data-dir', copy, '--listen', '127.0.0.1:0'];
    const damaged = startRaft(run);
    onTestFinished(() => void damaged.child.kill('SIGKILL'));
    await damaged.line(new RegExp(`Another process is running as node ${node.id}`));
    expect(await members()).toBe(before);
  });
});

it('a process on old data at the old address of a member that has moved gets no vote', async () => {
  const cluster = await RealCluster.start(3);
  const [leader, old, other] = await leaderFirst(cluster);
  await put(cluster, 'before');
  await remembered(cluster, [leader, other], old);
  await cluster.kill(old);
  copyData(old.dataDir, `${old.dataDir}-moved`);
  const [port] = await reservePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const moved = startRaft(['node', 'run', '--data-dir', `${old.dataDir}-moved`, '--listen', `127.0.0.1:${port}`]);
  onTestFinished(() => void moved.child.kill('SIGKILL'));
  await moved.line(/listens on/);
  const voters = cluster.nodes.map((node) => ({ id: nodeId(node.id), url: node === old ? url : node.url }));
  await cluster.client.changeConfiguration({ voters, learners: [], expectIndex: null, isForced: false });
  await put(cluster, 'acknowledged');
  cluster.restart(old);
  await isOutdated(cluster, old);
  expect((await cluster.client.status(url)).isOutdated).toBe(false);
});

/** Without the lock, which is a socket, and without files that a running node is about to rename. */
function copyData(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !/^lock|\.new$/.test(basename(path)) });
}

async function leaderFirst(cluster: RealCluster): Promise<readonly [RealNode, RealNode, RealNode]> {
  const leader = await cluster.leader();
  const [one, two] = cluster.nodes.filter((node) => node !== leader);
  if (one === undefined || two === undefined) throw new Error('There are three');
  return [leader, one, two];
}

/** Waits until each of `nodes` has saved that `peer` has everything that is committed now. */
async function remembered(cluster: RealCluster, nodes: readonly RealNode[], peer: RealNode): Promise<void> {
  const { commitIndex } = await cluster.client.status((await cluster.leader()).url);
  await eventually('they remember what it has', () =>
    nodes.every(({ dataDir }) => {
      const file = join(dataDir, 'peers');
      const text = existsSync(file) ? readFileSync(file, 'utf8') : '{}';
      return JSON.parse(text).peers?.[peer.id]?.commitIndex >= commitIndex;
    })
      ? true
      : undefined,
  );
}

async function isOutdated(cluster: RealCluster, { url }: RealNode): Promise<void> {
  await eventually('the node knows that its data is outdated', async () => {
    const status = await cluster.client.status(url).catch(() => undefined);
    return status?.isOutdated === true ? true : undefined;
  });
}

async function put(cluster: RealCluster, value: string): Promise<void> {
  await cluster.client.command(`put k ${value}`);
}

async function get(cluster: RealCluster): Promise<string> {
  return JSON.parse(Buffer.from(await cluster.client.query('get k')).toString()).value;
}
