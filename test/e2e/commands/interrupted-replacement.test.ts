// Each command that replaces a node's files, killed in each of its phases. test/operate/recovery tries every operation.

import { cpSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { readNodeIdentity } from '../../../src/node/data-directory.ts';
import { startNode } from '../../../src/node/start-node.ts';
import { findUnfinishedRecovery } from '../../../src/operate/local/unfinished-recovery.ts';
import { finishRecovery } from '../../../src/operate/recovery/recover-node.ts';
import { RealCluster, shareCluster } from '../../support/real-cluster.ts';
import { reserveFixedPorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { unpackFixture } from '../../support/unpack-fixture.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft, startInTest, unusedUrl } from './runner.ts';

const PRELOAD = new URL('../../support/kill-after-rename.mjs', import.meta.url);
const PATIENT = { timeoutMs: 60_000 };
const RECORDED_PORT = 27_483;
const PENDING = { code: 78, stderr: expect.stringContaining('is pending') };
const UNFINISHED = { code: 78, stderr: expect.stringContaining('has not finished') };

async function killAfterRenameTo(path: string, args: readonly string[]): Promise<void> {
  const env = { NODE_OPTIONS: `--import=${PRELOAD}`, KILL_AFTER_RENAME_TO: `/${path}` };
  expect(await raft(args, { env })).toMatchObject({ signal: 'SIGKILL' });
}

const listLeftovers = (directory: string) => readdirSync(directory).filter((name) => /^(before|prepared)/.test(name));

const getSource = shareCluster((atEnd) => RealCluster.start(1, undefined, { atEnd }));
const getSourceNode = () => requirePresent(getSource().nodes[0], 'a node');
const getSnapshot = () => `${getSourceNode().dataDir}.snapshot`;

beforeAll(async () => {
  await getSource().client.put('key', 'saved');
  expect(await raft(['snapshot', 'save', getSnapshot(), '--server', getSourceNode().url])).toMatchObject({ code: 0 });
  await getSource().stop(getSourceNode());
});

function copySource(): string {
  const dataDir = join(temporaryDirectory(), 'data');
  cpSync(getSourceNode().dataDir, dataDir, { recursive: true });
  return dataDir;
}

async function readKey(dataDir: string): Promise<string | undefined> {
  await using _ = await startNode({ dataDir });
  const { stdout } = await raft(['kv', 'get', 'key', '--server', getSourceNode().url, '--timeout', '60']);
  return stdout.trim();
}

it.each(['before-rejoin-1/node.json', 'data/log'])('recover apply finishes after a kill at %s', async (path) => {
  const dataDir = copySource();
  const args = ['recover', 'apply', dataDir, '--force', '--json'];
  await killAfterRenameTo(path, args);
  expect(await raft(['log', 'verify', dataDir])).toMatchObject(PENDING);
  expect(await raft(['recover', 'plan', dataDir])).toMatchObject(PENDING);

  expect(JSON.parse((await raft(args)).stdout)).toEqual({
    startFrom: dataDir,
    clusterId: (await readNodeIdentity(dataDir))?.clusterId,
    safeThrough: expect.stringMatching(/^[1-9]/),
    kept: join(dataDir, 'before-rejoin-1'),
  });
  expect(listLeftovers(dataDir)).toEqual(['before-rejoin-1']);
  expect(await readKey(dataDir)).toBe('saved');
});

it('a node finishes a recovery that has emptied its directory', async () => {
  const dataDir = copySource();
  await killAfterRenameTo('before-rejoin-1/log', ['recover', 'apply', dataDir, '--force']);
  expect(await readKey(dataDir)).toBe('saved');
});

it('a node finishes a restore, and takes its ID and members from it', async () => {
  const [output, url] = [temporaryDirectory(), await unusedUrl()];
  const peers = `7=${url},8=${await unusedUrl()}`;
  await killAfterRenameTo('node-7/log', ['snapshot', 'restore', getSnapshot(), '-o', output, '--peers', peers]);
  await using node = await startNode({ dataDir: join(output, 'node-7'), listen: new URL(url).host });
  expect(node.status()).toMatchObject({ id: '7', members: [{ id: '7' }, { id: '8' }] });
});

it('a recovery without space removes its copy, says what it needs, and leaves the node as it was', async () => {
  const dataDir = copySource();
  {
    await using _ = await startNode({ dataDir });
    await fetch(`${getSourceNode().url}/kv/large`, { method: 'PUT', body: 'x'.repeat(100_000) });
  }
  expect(await raft(['recover', 'apply', dataDir, '--force'], { fileBlocksMax: 50 })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/needs up to 2\.1 MB\. .* are free\. Nothing was changed\./),
  });
  expect(listLeftovers(dataDir)).toEqual([]);
  expect(await readKey(dataDir)).toBe('saved');
});

it('a node that started empty beside its old data is recovered only with --force', async () => {
  const { id, url } = getSourceNode();
  const dataDir = temporaryDirectory();
  await (await startNode({ id, dataDir, listen: new URL(url).host, peers: `${id}=${url}` })).stop();
  renameSync(copySource(), join(dataDir, 'before-rejoin-1'));
  expect(await raft(['recover', 'apply', dataDir])).toMatchObject({
    code: 3,
    stderr: expect.stringContaining(`has no commands and no snapshot, but ${dataDir}/before-rejoin-1 has`),
  });
  expect(await raft(['recover', 'apply', dataDir, '--force'])).toMatchObject({ code: 0 });
});

// 0.13.0 was killed in three phases of a recovery. 0.7.0 ignores the marker, and then stored a newer value.
describe.for([
  { fixture: '0.13.0-interrupted.tar.br', value: 'saved' },
  { fixture: '0.7.0-interrupted.tar.br', value: 'newer' },
])('$fixture', ({ fixture, value }) => {
  it.for(['marked', 'emptied', 'installed'])('a node keeps the newest data of the phase "%s"', async (phase) => {
    const directory = temporaryDirectory();
    unpackFixture(`releases/${fixture}`, directory);
    const dataDir = join(directory, phase);
    using _port = await reserveFixedPorts([RECORDED_PORT]);
    await using node = await startNode({ dataDir });
    expect(await node.client.get('key', PATIENT)).toBe(value);
    expect(listLeftovers(dataDir)).toEqual(['before-rejoin-1']);
  });
});

it('a local cluster is restored and then recovered, although each attempt is killed', async () => {
  await using cluster = await TestCluster.create();
  mkdirSync(join(cluster.dir, 'lost+found'), { recursive: true });
  const up = ['cluster', 'up', '-n', '2', '--base-port', cluster.basePort, '--detach', '--dir', cluster.dir];
  const restore = [...up, '--restore', getSnapshot()];
  for (const path of ['node1/prepared/node.json', 'node2/log']) {
    await killAfterRenameTo(path, restore);
    expect(await raft(up)).toMatchObject(UNFINISHED);
  }
  expect(await raft(restore)).toMatchObject({ code: 0 });
  await cluster.put({ other: 'newer' });
  await cluster.do('cluster down');
  expect(await raft(restore)).toMatchObject({ code: 78, stderr: expect.stringContaining('already has a cluster') });

  const recover = ['recover', 'apply', 'node1', '--dir', cluster.dir];
  for (const path of ['node1/prepared/node.json', 'node1/log', 'node2/before-rejoin-1/node.json'])
    await killAfterRenameTo(path, recover);
  expect(await raft(up)).toMatchObject(UNFINISHED);
  expect(await cluster.run('recover', 'apply', 'node2')).toMatchObject(UNFINISHED);
  expect(await raft(recover)).toMatchObject({ code: 0 });
  await cluster.do('cluster start');
  expect([await cluster.get('key'), await cluster.get('other')]).toEqual(['saved', 'newer']);
  for (const name of ['node1', 'node2']) expect(listLeftovers(join(cluster.dir, name))).toEqual(['before-rejoin-1']);
});

it('a local recovery is void once another node has run, or its survivor is lost or damaged', async () => {
  await using cluster = await TestCluster.up(2);
  await cluster.do('cluster down');
  await killAfterRenameTo('node1/prepared.json', ['recover', 'apply', 'node1', '--dir', cluster.dir]);
  const isBinding = async () => (await findUnfinishedRecovery(await cluster.read())) !== undefined;

  renameSync(join(cluster.dir, 'node1'), join(cluster.dir, 'lost'));
  expect(await isBinding()).toBe(false);
  renameSync(join(cluster.dir, 'lost'), join(cluster.dir, 'node1'));
  expect(await isBinding()).toBe(true);
  await finishRecovery('node1', join(cluster.dir, 'node1'));
  renameSync(join(cluster.dir, 'node1/log'), join(cluster.dir, 'lost'));
  expect(await isBinding()).toBe(false);
  renameSync(join(cluster.dir, 'lost'), join(cluster.dir, 'node1/log'));
  expect(await isBinding()).toBe(true);
  await (await startNode({ dataDir: join(cluster.dir, 'node2') })).stop();
  expect(await isBinding()).toBe(false);
  expect(JSON.parse((await cluster.run('recover', 'apply', 'node2', '--json')).stdout)).toMatchObject({
    startFrom: 'node2',
  });
});

it('snapshot restore leaves a directory alone that only has the name of its own', async () => {
  const output = temporaryDirectory();
  mkdirSync(join(output, 'node-1/prepared/mine'), { recursive: true });
  const args = ['snapshot', 'restore', getSnapshot(), '-o', output, '--peers', `1=${await unusedUrl()}`];
  expect(await raft(args)).toMatchObject({ code: 73 });
});

it('snapshot restore finishes with one cluster ID, and only for the same members', async () => {
  const output = temporaryDirectory();
  const [first, second] = [join(output, 'node-1'), join(output, 'node-2')];
  const peers = `1=${await unusedUrl()},2=${await unusedUrl()}`;
  const restore = (members: string) => ['snapshot', 'restore', getSnapshot(), '-o', output, '--peers', members];
  await killAfterRenameTo('node-1/node.json', restore(peers));

  expect(await raft(['log', 'verify', second])).toMatchObject(PENDING);
  for (const mode of [[], ['--auto-join']])
    expect(await raft(['node', 'run', '--data-dir', second, '--id', '2', '--peers', peers, ...mode])).toMatchObject(
      PENDING,
    );
  expect(await raft(restore(`1=${await unusedUrl()},2=${await unusedUrl()}`))).toMatchObject({ code: 73 });

  expect(await raft(restore(peers))).toMatchObject({ code: 0 });
  expect(await readNodeIdentity(second)).toMatchObject({ clusterId: (await readNodeIdentity(first))?.clusterId });
  expect([first, second].flatMap(listLeftovers)).toEqual([]);
  expect(await raft(restore(peers))).toMatchObject({ code: 73 });
});

it("node rejoin and a node's own rebuild finish after a kill", async () => {
  const cluster = await RealCluster.start(3);
  const node = requirePresent(cluster.nodes[2], 'a node');
  await cluster.stop(node);
  for (const [command, folder] of [
    ['rejoin', 'before-rejoin-1'],
    ['run', 'before-rejoin-2'],
  ] as const) {
    await cluster.leader();
    writeFileSync(join(node.dataDir, 'state'), 'damaged');
    const args = ['node', command, '--data-dir', node.dataDir];
    await killAfterRenameTo(`${folder}/node.json`, args);

    const repeated = startInTest(args);
    await repeated.line(/this node is now a voter/);
    repeated.child.kill('SIGTERM');
    await repeated.ended;
    expect(listLeftovers(node.dataDir).at(-1)).toBe(folder);
    expect(readdirSync(join(node.dataDir, folder))).toEqual(expect.arrayContaining(['log', 'node.json', 'state']));
  }
});

it('a log without node.json is reported as damage under --auto-join, while the peers are down', async () => {
  const dataDir = copySource();
  rmSync(join(dataDir, 'node.json'));
  const { id, url } = getSourceNode();
  const flags = ['--data-dir', dataDir, '--peers', `${id}=${url},2=${await unusedUrl()}`, '--auto-join'];

  const ended = await raft(['node', 'run', ...flags, '--keep-damaged']);
  expect(ended).toMatchObject({ code: 65, stderr: expect.stringContaining('contains a log, but no node.json') });
  await startInTest(['node', 'run', ...flags]).line(/its data is damaged/);
});
