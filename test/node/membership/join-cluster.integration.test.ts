import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFailed, onTestFinished } from 'vitest';
import { parsePeers } from '../../../src/client/addresses.ts';
import { createLightClient } from '../../../src/client/http-client.ts';
import { moveDataAside } from '../../../src/node/membership/move-data-aside.ts';
import { resolveAutoJoinSettings, resolveNodeSettings } from '../../../src/node/node-settings.ts';
import { runNode } from '../../../src/node/run-node.ts';
import { readStartupSettings } from '../../../src/node/startup-settings.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

type Mode = '--join' | '--auto-join';

/** Starts nodes 1 and 2, and returns the means to run node 3, always with the same flags. */
async function startCluster(mode: Mode) {
  const directory = temporaryDirectory();
  const urls = (await reservePorts(3)).map((port) => `http://127.0.0.1:${port}`);
  const servers = urls.slice(0, 2);
  const peers = parsePeers(servers.map((url, position) => `${position + 1}=${url}`).join());
  const client = createLightClient({ servers, timeoutMs: 60_000 });
  onTestFinished(() => client.close());
  const fetchLeader = async () => client.status((await client.leader()).url);

  async function start(id = 3, stopsAt: (line: string) => boolean = () => false, keepsDamagedData = false) {
    const dataDir = join(directory, String(id));
    const stopController = new AbortController();
    const lines: string[] = [];
    const log = (line: string) => {
      lines.push(line);
      if (stopsAt(line)) stopController.abort();
    };
    const isAuto = mode === '--auto-join';
    const membership = isAuto || id < 3 ? { peers } : { join: { servers, part: 'voter' as const } };
    const flags = { id: nodeId(String(id)), advertise: urls[id - 1], electionTimeoutMs: 500, ...membership };
    const settings = (isAuto ? resolveAutoJoinSettings : resolveNodeSettings)(
      flags,
      await readStartupSettings(dataDir),
      dataDir,
    );
    const options = { ...settings, dataDir, clusterId: undefined, logger: { info: log, warn: log } };
    const runOptions = { signal: stopController.signal, keepsDamagedData, onStarted: () => log('started') };
    const ended = runNode(options, { ...runOptions, seeds: isAuto ? { peers, services: [] } : undefined });
    const stop = async () => {
      stopController.abort();
      await ended;
    };
    onTestFinished(stop);
    onTestFailed(() => void process.stderr.write(`node ${id}:\n${lines.join('\n')}\n`));
    const waitForLine = (pattern: RegExp) =>
      eventually(`it logs ${pattern}`, () => lines.find((line) => pattern.test(line)));
    return { ended, stop, waitForLine };
  }

  const fetchPart = async () => (await fetchLeader()).members.find(({ id }) => id === '3')?.part;
  const fetchReadiness = () => fetch(`${urls[2]}/readyz`);

  /** Returns the role that node 3 has when it first reports ready. */
  async function waitUntilReady() {
    await eventually('node 3 is ready', async () => (await fetchReadiness()).ok || undefined);
    return await fetchPart();
  }

  /** Stops node 3 as soon as it has received a new configuration that matches. */
  async function interruptJoin(pattern = /and learners 3/) {
    const { lastIndex } = await fetchLeader();
    const isNew = (line: string) => Number(/configuration at index (\d+)/.exec(line)?.[1]) > lastIndex;
    const node = await start(3, (line) => isNew(line) && pattern.test(line));
    expect(await node.ended).toBeNull();
  }

  async function setLearners(learners: typeof peers, voters = peers) {
    const request = { voters, learners, expectIndex: null, isForced: false };
    await eventually('the members change', () => client.changeConfiguration(request));
  }

  await Promise.all([start(1), start(2)]);
  await eventually('there is a leader', fetchLeader);
  const dataDir = join(directory, '3');
  const damage = () => writeFileSync(join(dataDir, 'state'), 'damaged');
  const demote = () => setLearners([{ id: nodeId('3'), url: urls[2] }]);
  const remove = () => setLearners([]);
  const joinAndStop = async () => {
    const node = await start();
    expect(await waitUntilReady()).toBe('voter');
    await node.stop();
  };
  return {
    dataDir,
    start,
    joinAndStop,
    interruptJoin,
    waitUntilReady,
    fetchPart,
    fetchReadiness,
    damage,
    demote,
    remove,
    servers,
    add: () => setLearners([], [...peers, { id: nodeId('3'), url: urls[2] }]),
    fetchStale: () => fetch(`${urls[2]}/kv/key?consistency=stale`),
  };
}

describe.each(['--join', '--auto-join'] as const)('with %s, a node', (mode) => {
  it('votes once it is ready, and keeps its first data, however often its rejoin is interrupted', async () => {
    const cluster = await startCluster(mode);
    await cluster.joinAndStop();
    const identity = readFileSync(join(cluster.dataDir, 'node.json'), 'utf8');
    for (let attempt = 0; attempt < 4; attempt++) {
      cluster.damage();
      await cluster.interruptJoin();
      expect(await cluster.fetchPart()).toBe('learner');
    }

    await cluster.start();

    expect(await cluster.waitUntilReady()).toBe('voter');
    expect(readFileSync(join(cluster.dataDir, 'before-rejoin-1/node.json'), 'utf8')).toBe(identity);
    expect(readdirSync(cluster.dataDir).filter((name) => name.startsWith('before-rejoin'))).toHaveLength(2);
  });

  it('exits with --keep-damaged, and leaves its damaged data and its vote as they are', async () => {
    const cluster = await startCluster(mode);
    await cluster.joinAndStop();
    cluster.damage();

    const node = await cluster.start(3, (line) => line.includes('will copy the data'), true);

    expect(await node.ended).toMatchObject({ code: 'damaged' });
    expect(readFileSync(join(cluster.dataDir, 'state'), 'utf8')).toBe('damaged');
    expect(await cluster.fetchPart()).toBe('voter');
  });

  it('stays demoted, even if it had not seen its join finish, and after restarts and damage', async () => {
    const cluster = await startCluster(mode);
    // The joint configuration is not logged if it arrives together with the final one.
    await cluster.interruptJoin(/1, 2, 3$/);
    await cluster.demote();
    const interruptRejoin = async () => {
      cluster.damage();
      await cluster.interruptJoin();
    };

    for (const prepare of [() => {}, () => {}, interruptRejoin]) {
      await prepare();
      const node = await cluster.start();
      expect(await cluster.waitUntilReady()).toBe('learner');
      await node.stop();
    }
  });
});

it('with --join, a node that was removed during an interrupted join stays out', async () => {
  const cluster = await startCluster('--join');
  await cluster.interruptJoin();
  await cluster.remove();

  expect(await (await cluster.start()).ended).toMatchObject({ code: 'removed' });
  expect(await cluster.fetchPart()).toBeUndefined();
});

it('with --join, data counts as an attempt even if the node stopped before it was added', async () => {
  const cluster = await startCluster('--join');
  for (let attempt = 0; attempt < 2; attempt++) {
    await (await cluster.start(3, (line) => line === 'started')).ended;
    await moveDataAside(cluster.dataDir, '3');
  }

  expect(readdirSync(cluster.dataDir).filter((name) => name.startsWith('before-rejoin'))).toEqual(['before-rejoin-2']);
});

describe('with --auto-join,', () => {
  it('an empty volume votes in place of an unfinished join, but not in place of a demoted node', async () => {
    const cluster = await startCluster('--auto-join');
    await cluster.interruptJoin();
    rmSync(cluster.dataDir, { recursive: true });
    await cluster.joinAndStop();
    await cluster.demote();

    for (let loss = 0; loss < 2; loss++) {
      rmSync(cluster.dataDir, { recursive: true });
      const node = await cluster.start();
      expect(await cluster.waitUntilReady()).toBe('learner');
      await node.stop();
    }
  });

  it('no bootstrap token outlasts the start of an initial member, or a join', async () => {
    const cluster = await startCluster('--auto-join');
    await cluster.joinAndStop();

    // An empty file marks a used token.
    const readToken = (id: string) => readFileSync(join(cluster.dataDir, '..', id, 'bootstrap-token'), 'utf8');
    expect(['1', '2', '3'].map(readToken)).toEqual(['', '', '']);
  });

  it('an older copy of a volume rejoins', async () => {
    const cluster = await startCluster('--auto-join');
    const copy = `${cluster.dataDir}-copy`;
    await cluster.joinAndStop();
    cpSync(cluster.dataDir, copy, { recursive: true });
    await cluster.joinAndStop();
    rmSync(cluster.dataDir, { recursive: true });
    cpSync(copy, cluster.dataDir, { recursive: true });

    await (await cluster.start()).waitForLine(/the old data is in/);

    expect(await cluster.waitUntilReady()).toBe('voter');
  });

  it.each(['joined', 'restarted'])('a node that has %s and is removed stays out until it is added', async (how) => {
    const cluster = await startCluster('--auto-join');
    if (how === 'restarted') await cluster.joinAndStop();
    const node = await cluster.start();
    await cluster.waitUntilReady();

    await cluster.remove();

    await node.waitForLine(/not ready: it was removed from the cluster/);
    // A removed node replaces its HTTP server, which closes the connection that `fetch` has kept.
    expect((await eventually('it answers', cluster.fetchReadiness)).status).toBe(503);
    expect(await cluster.fetchPart()).toBeUndefined();
    await node.stop();
    await (await cluster.start()).waitForLine(/not ready: it was removed.* raft config add 3=http/);
    await eventually('it refuses stale reads', async () => (await cluster.fetchStale()).status === 503 || undefined);
    expect(await cluster.fetchPart()).toBeUndefined();

    await cluster.add();

    expect(await cluster.waitUntilReady()).toBe('voter');
    expect((await cluster.fetchStale()).status).toBe(404);
    expect(readdirSync(cluster.dataDir)).not.toContain('before-rejoin-1');
  });

  it.each(['finished', 'interrupted'])('a damaged node that was removed after its %s join stays out', async (how) => {
    const cluster = await startCluster('--auto-join');
    await (how === 'finished' ? cluster.joinAndStop() : cluster.interruptJoin());
    await cluster.remove();
    cluster.damage();

    await (await cluster.start()).waitForLine(/not ready: it was removed.* raft node rejoin/);

    expect(await cluster.fetchPart()).toBeUndefined();
  });

  it.each(['finished', 'interrupted'])('a rejoin after a %s join resumes if the node has only left', async (how) => {
    const cluster = await startCluster('--auto-join');
    await (how === 'finished' ? cluster.joinAndStop() : cluster.interruptJoin());
    const saved = await readStartupSettings(cluster.dataDir);
    const startup = saved && { ...saved, join: { servers: cluster.servers, part: 'voter' as const } };
    const beforeMoving = () => cluster.remove().then(() => Promise.reject(new Error('crash')));
    await expect(moveDataAside(cluster.dataDir, '3', { startup, beforeMoving })).rejects.toThrow('crash');

    await cluster.start();

    expect(await cluster.waitUntilReady()).toBe('voter');
  });
});
