// What a node does with each state of its volume, in each mode, with and without its peers.

import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, type TestContext } from 'vitest';
import { parsePeers } from '../../src/client/addresses.ts';
import { createLightClient } from '../../src/client/http-client.ts';
import { getExitCode } from '../../src/lib/errors.ts';
import { resolveAutoJoinSettings, resolveNodeSettings } from '../../src/node/node-settings.ts';
import { runNode } from '../../src/node/run-node.ts';
import { readStartupSettings } from '../../src/node/startup-settings.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import { readLock } from '../../src/raft/storage/lock.ts';
import { eventually } from '../support/eventually.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

/** All but `--join` include `--peers`. */
const MODES = ['--peers', '--join', '--established', '--keep-damaged', '--auto-join', '--auto-join --keep-damaged'];

/** The node's exit code, its role once it is ready, or why it is not ready. Then what has become of the old data. */
type Outcome = readonly [does: `exit ${number}` | 'voter' | RegExp, data: 'none' | 'created' | 'kept' | 'moved aside'];

/** The outcome in each mode that begins with the key. The last match counts. */
type Outcomes = Readonly<Record<string, Outcome>> & { readonly '--': Outcome };

const NO_LEADER: Outcomes = { '--': [/no leader/i, 'kept'] };

const TABLE = {
  empty: {
    alone: {
      '--': [/needs a leader or all initial members: node 1 at .*; node 2 at/, 'none'],
      '--join': ['exit 69', 'none'],
      '--established': ['exit 65', 'none'],
    },
    withPeers: {
      '--': ['voter', 'created'],
      '--join': ['exit 78', 'created'],
      '--established': ['exit 65', 'none'],
    },
  },
  intact: { alone: NO_LEADER, withPeers: { '--': ['voter', 'kept'] } },
  damaged: {
    alone: {
      '--': ['exit 65', 'kept'],
      '--auto-join': [/its data is damaged, and it finds no leader and no other running member/, 'kept'],
      '--auto-join --keep-damaged': ['exit 65', 'kept'],
    },
    withPeers: {
      '--': ['voter', 'moved aside'],
      '--keep-damaged': ['exit 65', 'kept'],
      '--auto-join --keep-damaged': ['exit 65', 'kept'],
    },
  },
  outdated: {
    alone: NO_LEADER,
    withPeers: { '--': [/has lost data/, 'kept'], '--auto-join': ['voter', 'moved aside'] },
  },
  'half joined': { alone: NO_LEADER, withPeers: { '--': ['voter', 'kept'] } },
  removed: { alone: NO_LEADER, withPeers: { '--': ['exit 0', 'kept'], '--auto-join': [/it was removed/, 'kept'] } },
  'of another cluster': {
    alone: NO_LEADER,
    withPeers: { ...NO_LEADER, '--auto-join': [/leads another cluster/, 'kept'] },
  },
  'damaged, and of another cluster': {
    alone: {
      '--': ['exit 65', 'kept'],
      '--auto-join': [/its data is damaged, and it finds no leader and no other running member/, 'kept'],
      '--auto-join --keep-damaged': ['exit 65', 'kept'],
    },
    withPeers: {
      '--': ['exit 65', 'kept'],
      '--auto-join': [/leads another cluster/, 'kept'],
      '--auto-join --keep-damaged': ['exit 65', 'kept'],
    },
  },
} as const satisfies Record<string, { alone: Outcomes; withPeers: Outcomes }>;

type State = keyof typeof TABLE;

interface Start {
  readonly mode?: string;
  readonly dataDir?: string;
  readonly port?: number | undefined;
  readonly stopsAt?: RegExp;
}

function copyDirectory(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  if (existsSync(from)) cpSync(from, to, { recursive: true });
}

function readIdentity(dataDir: string): string | undefined {
  const path = join(dataDir, 'node.json');
  return existsSync(path) ? readFileSync(path, 'utf8') : undefined;
}

/** Three initial members. Node 3 is the one under test. */
async function createCluster({ onTestFinished }: TestContext) {
  const directory = temporaryDirectory(onTestFinished);
  const ports = await reservePorts(3);
  const urls = ports.map((port) => `http://127.0.0.1:${port}`);
  const peers = parsePeers(urls.map((url, position) => `${position + 1}=${url}`).join());
  const servers = urls.slice(0, 2);
  // A client never switches to another cluster, so each use gets a new one.
  const connect = () => createLightClient({ servers, timeoutMs: 60_000 });
  const getDataDir = (id: number) => join(directory, 'nodes', String(id));

  /** Runs a node as `raft node run` does. */
  async function start(id: number, { mode = '', dataDir = getDataDir(id), port, stopsAt }: Start = {}) {
    const listen = { host: '127.0.0.1', port: port ?? ports[id - 1] ?? 0 };
    const membership = mode === '--join' ? { join: { servers, part: 'voter' as const } } : { peers };
    const flags = { id: nodeId(String(id)), listen, advertise: urls[id - 1], electionTimeoutMs: 500, ...membership };
    const saved = await readStartupSettings(dataDir);
    const isAuto = mode.includes('--auto-join');
    const stopController = new AbortController();
    const log = (line: string) => stopsAt?.test(line) && stopController.abort();
    const options = {
      ...(isAuto ? resolveAutoJoinSettings : resolveNodeSettings)(
        { ...flags, isEstablished: mode === '--established' },
        saved,
        dataDir,
      ),
      dataDir,
      clusterId: undefined,
      logger: { info: log, warn: log },
      blankDirectory: mode === '--established' && saved?.join === undefined ? 'refuse' : 'initialize',
    } as const;
    const keepsDamagedData = mode.includes('--keep-damaged');
    const runOptions = { signal: stopController.signal, keepsDamagedData, onStarted: () => {} };
    const running = runNode(options, { ...runOptions, seeds: isAuto ? { peers, services: [] } : undefined });
    let exit: string | undefined;
    const ended = running.then((error) => {
      exit = `exit ${error === null || error.code === 'removed' ? 0 : getExitCode(error.code)}`;
    });
    const stop = () => {
      stopController.abort();
      return ended;
    };
    onTestFinished(stop);
    const observe = async () => {
      if (exit !== undefined) return exit;
      const response = await fetch(`http://127.0.0.1:${listen.port}/readyz`);
      const text = await response.text();
      if (!response.ok) return text;
      using client = connect();
      const { members } = await client.status((await client.leader()).url);
      return members.find((member) => member.id === String(id))?.part;
    };
    const waitUntil = async (expected: Outcome[0]) => {
      let seen: string | undefined;
      const isExpected = () => (typeof expected === 'string' ? seen === expected : expected.test(seen ?? ''));
      const isSettled = async () => {
        seen = await observe();
        // The polls of many nodes would keep the process busy.
        await new Promise((resolve) => setTimeout(resolve, 250));
        return isExpected() || seen?.startsWith('exit') || undefined;
      };
      await eventually('the node settles', isSettled, WAIT_MS).catch(() => {});
      return isExpected() ? expected : seen;
    };
    return { ended, stop, waitUntil };
  }

  async function startPeers() {
    const nodes = await Promise.all([start(1), start(2)]);
    expect(await Promise.all(nodes.map((node) => node.waitUntil('voter')))).toEqual(['voter', 'voter']);
    return () => Promise.all(nodes.map((node) => node.stop()));
  }

  async function removeNode() {
    using client = connect();
    const request = { voters: peers.slice(0, 2), learners: [], expectIndex: null, isForced: false };
    await eventually('node 3 is removed', () => client.changeConfiguration(request));
  }

  return { directory, dataDir: getDataDir(3), start, startPeers, removeNode };
}

/** Only ends a test that hangs. A node without `--auto-join` waits 30 s for peers to copy from. */
const WAIT_MS = 120_000;

/** Runs the cluster, brings the volume of node 3 into `state`, and stops all nodes. */
async function prepareVolume(cluster: Awaited<ReturnType<typeof createCluster>>, state: State): Promise<void> {
  const { directory, dataDir, start } = cluster;
  const runAsVoter = async (options?: Start) => {
    const node = await start(3, options);
    expect(await node.waitUntil('voter')).toBe('voter');
    await node.stop();
  };
  const isForeign = state.includes('another');
  const [stopPeers] = await Promise.all([cluster.startPeers(), runAsVoter()]);
  if (state === 'outdated') {
    copyDirectory(dataDir, join(directory, 'older'));
    await runAsVoter();
    copyDirectory(join(directory, 'older'), dataDir);
  }
  if (state === 'removed' || state === 'half joined') await cluster.removeNode();
  if (state === 'empty' || state === 'half joined') rmSync(dataDir, { recursive: true });
  if (state === 'half joined') await (await start(3, { mode: '--join', stopsAt: /and learners 3/ })).ended;
  await stopPeers();
  // The peers then bootstrap a new cluster at the same addresses.
  if (isForeign) {
    for (const id of ['1', '2']) rmSync(join(dataDir, '..', id), { recursive: true });
    const [stopOthers] = await Promise.all([cluster.startPeers(), runAsVoter({ dataDir: join(directory, 'other') })]);
    await stopOthers();
  }
  if (state.includes('damaged')) writeFileSync(join(dataDir, 'state'), 'damaged');
}

/** Prepares a cluster with a volume in `state`, and returns the checks of all modes on it. */
async function prepareChecks(test: TestContext, state: State) {
  const { alone, withPeers } = TABLE[state];
  const cluster = await createCluster(test);
  await prepareVolume(cluster, state);
  const [nodes, prepared] = [join(cluster.directory, 'nodes'), join(cluster.directory, 'prepared')];
  copyDirectory(nodes, prepared);
  const identity = readIdentity(cluster.dataDir);

  const check = async (situation: string, outcomes: Outcomes, mode: string, dataDir: string, port?: number) => {
    const expected = Object.entries(outcomes).findLast(([key]) => mode.startsWith(key))?.[1] ?? outcomes['--'];
    copyDirectory(join(prepared, '3'), dataDir);
    const node = await cluster.start(3, { mode, dataDir, port });
    const does = await node.waitUntil(expected[0]);
    await node.stop();
    const [current, old] = [dataDir, join(dataDir, 'before-rejoin-1')].map(readIdentity);
    const fates = {
      none: identity === undefined && current === undefined,
      created: identity === undefined && current !== undefined,
      kept: current === identity && old === undefined,
      'moved aside': old === identity,
    };
    const data = Object.entries(fates).find(([, applies]) => applies)?.[0] ?? 'lost';
    test.expect.soft([does, data], `${mode}, ${situation}`).toEqual(expected);
  };
  /** Runs the modes side by side, each on a port and a copy of its own. */
  const checkAtOnce = async (situation: string, outcomes: Outcomes) => {
    const ports = await reservePorts(MODES.length);
    const getCopy = (position: number) => join(cluster.directory, `copy-${position}`);
    await Promise.all(MODES.map((mode, each) => check(situation, outcomes, mode, getCopy(each), ports[each])));
  };

  const runWithPeers = async (run: () => Promise<void>) => {
    copyDirectory(prepared, nodes);
    const stopPeers = await cluster.startPeers();
    await run();
    await stopPeers();
  };
  const checkWithPeers = async () => {
    // The peers refuse every node of another cluster, so these cannot affect each other.
    if (state.includes('another')) await runWithPeers(() => checkAtOnce('with peers', withPeers));
    else for (const mode of MODES) await runWithPeers(() => check('with peers', withPeers, mode, cluster.dataDir));
  };
  return { checkAlone: () => checkAtOnce('alone', alone), checkWithPeers };
}

for (const state of Object.keys(TABLE) as State[])
  it.concurrent(`a volume that is ${state}`, async (test) => {
    const { checkAlone, checkWithPeers } = await prepareChecks(test, state);
    if (state.includes('damaged')) {
      // A damaged node waits 30 s for its peers. Meanwhile, the other checks run on a second cluster.
      const second = await prepareChecks(test, state);
      await Promise.all([checkAlone(), second.checkWithPeers()]);
    } else {
      await checkAlone();
      await checkWithPeers();
    }
  });

// Not concurrent, because the peers must elect a leader before the node gives up.
it('a damaged node without --auto-join says why it waits, at its port and in its lock', async (test) => {
  const cluster = await createCluster(test);
  await prepareVolume(cluster, 'damaged');

  const node = await cluster.start(3);

  test.expect(await node.waitUntil(/it cannot join yet/)).toEqual(/it cannot join yet/);
  test.expect((await readLock(cluster.dataDir))?.waits).toMatch(/its log is damaged/);
  await cluster.startPeers();
  test.expect(await node.waitUntil('voter')).toBe('voter');
  test.expect(await readLock(cluster.dataDir)).not.toHaveProperty('waits');
});
