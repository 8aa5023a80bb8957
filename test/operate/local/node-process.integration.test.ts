import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import type { Cluster, ClusterNode } from '../../../src/operate/local/cluster-format.ts';
import { createTopActions, signalAndWait } from '../../../src/operate/local/node-actions.ts';
import {
  findNodeProcess,
  type ProcessLookup,
  signalNode,
  waitForProcessState,
} from '../../../src/operate/local/node-process.ts';
import { stopNodes } from '../../../src/operate/local/stop-nodes.ts';
import { readStopCause } from '../../../src/operate/local/stop-record.ts';
import { createSystemProcessTable } from '../../../src/raft/processes.ts';
import { readLock } from '../../../src/raft/storage/lock.ts';
import { reservePorts } from '../../support/reserve-ports.ts';

const processes = createSystemProcessTable();
const source: ProcessLookup = { readLock, find: (pid) => processes.find(pid) };

let directory: string;
let cluster: Cluster;
let node: ClusterNode;
let child: ChildProcess;

/** A process in place of a node. */
async function startChild(script: string): Promise<ChildProcess> {
  const started = spawn(process.execPath, ['-e', `${script}; setInterval(() => {}, 1e6); console.log('up')`]);
  await once(started.stdout, 'data');
  return started;
}

async function lockFor(pid: number, change: object = {}): Promise<void> {
  const identity = requirePresent(processes.find(pid), 'the child');
  await mkdir(node.dataDir, { recursive: true });
  const { dev, ino } = await stat(node.dataDir, { bigint: true });
  const place = { dev: String(dev), ino: String(ino) };
  await writeFile(
    join(node.dataDir, 'lock'),
    JSON.stringify({ ...identity, ...place, id: node.id, url: node.url, token: 'token', ...change }),
  );
}

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raft-node-process-'));
  cluster = await createCluster(join(directory, 'cluster'), { machine: 'kv', ports: await reservePorts(1) });
  node = requirePresent(cluster.nodes[0], 'node1');
  child = await startChild('');
});

afterEach(async () => {
  child.kill('SIGKILL');
  await rm(directory, { recursive: true, force: true });
});

describe('the process of a node', () => {
  it('is the one that holds its lock', async () => {
    const pid = requirePresent(child.pid, 'pid');
    expect(await findNodeProcess(node, source)).toEqual({ state: 'stopped' });

    await lockFor(pid);

    expect(await findNodeProcess(node, source)).toMatchObject({ state: 'running', identity: { pid } });
  });

  it.each([
    ['start time', { startTime: '1' }],
    ['boot', { bootId: 'another' }],
    ['id', { id: '1' }],
  ])('is never one whose %s is not that of the lock, and gets no signal', async (_what, change) => {
    await lockFor(requirePresent(child.pid, 'pid'), change);

    expect(await findNodeProcess(node, source)).toEqual({ state: 'stopped' });
    expect(await signalNode(node, 'SIGKILL', source)).toBeUndefined();
    expect(child.exitCode ?? child.signalCode).toBeNull();
  });

  it('gets no signal if another node answers at its address', async () => {
    const stranger = await listen(Number(new URL(node.url).port), '4711');
    await lockFor(requirePresent(child.pid, 'pid'));

    await expect(signalNode(node, 'SIGKILL', source)).rejects.toMatchObject({ code: 'not-permitted' });

    stranger.close();
    expect(child.exitCode ?? child.signalCode).toBeNull();
  });

  it('is asked at its current address, even if another node has its old one', async () => {
    const [port = 0] = await reservePorts(1);
    const own = await listen(port, node.id);
    const stranger = await listen(Number(new URL(node.url).port), '4711');
    await lockFor(requirePresent(child.pid, 'pid'), { url: `http://127.0.0.1:${port}` });

    expect(await signalNode(node, 'SIGSTOP', source)).toMatchObject({ pid: child.pid });

    for (const server of [own, stranger]) server.close();
  });

  it('gets a signal if it answers with its id, or does not answer', async () => {
    const own = await listen(Number(new URL(node.url).port), node.id);
    await lockFor(requirePresent(child.pid, 'pid'));

    expect(await signalNode(node, 'SIGSTOP', source)).toMatchObject({ pid: child.pid });
    expect(await waitForProcessState(node, 'paused', 5_000, source)).toBe(true);
    own.close();
    expect(await signalNode(node, 'SIGCONT', source)).toMatchObject({ pid: child.pid });
    expect(await waitForProcessState(node, 'running', 5_000, source)).toBe(true);
  });
});

describe('stopping nodes', () => {
  it('lets a process stop cleanly', async () => {
    await lockFor(requirePresent(child.pid, 'pid'));

    expect(await stopNodes([node], { graceMs: 60_000, processLookup: source })).toEqual(['stopped']);
    expect(await stopNodes([node], { graceMs: 60_000, processLookup: source })).toEqual(['was-stopped']);
  });

  it('resumes a paused process, so that it can stop cleanly', async () => {
    await lockFor(requirePresent(child.pid, 'pid'));
    await signalNode(node, 'SIGSTOP', source);
    await waitForProcessState(node, 'paused', 5_000, source);

    expect(await stopNodes([node], { graceMs: 60_000, processLookup: source })).toEqual(['stopped']);
  });

  it('kills a process that does not stop in time', async () => {
    const deaf = await startChild("process.on('SIGTERM', () => {})");
    await lockFor(requirePresent(deaf.pid, 'pid'));

    expect(await stopNodes([node], { graceMs: 50, processLookup: source })).toEqual(['killed']);
    expect(await findNodeProcess(node, source)).toEqual({ state: 'stopped' });
  });
});

describe('a stop and a kill of one node', () => {
  it('do not both claim the exit', async () => {
    const slow = await startChild("process.on('SIGTERM', () => console.log('stopping'))");
    onTestFinished(() => void slow.kill('SIGKILL'));
    await lockFor(requirePresent(slow.pid, 'pid'));
    const actions = createTopActions(cluster);

    const stop = actions.stop(node.name);
    await once(requirePresent(slow.stdout, 'stdout'), 'data');

    expect(await actions.kill(node.name)).toBe('node1 was killed with raft top.');
    expect(await stop).toMatch(/^node1 (is down|was killed with raft top)\.$/);
    expect(await readStopCause(node)).toBe('was killed with raft top');
  });

  it('record no kill if the node exited first', async () => {
    await signalAndWait([node], 'SIGKILL', 'raft top');

    expect(await readStopCause(node)).toBeUndefined();
  });
});

async function listen(port: number, id: string): Promise<Server> {
  const server = createServer((_request, response) => void response.end(id));
  server.listen(port, '127.0.0.1');
  await once(server, 'listening');
  return server;
}
