import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { Server } from '../../../src/raft/server.ts';
import { HashFile } from '../../../src/raft/storage/hash-file.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

type State = { count: number; total: number };
type Add = (state: State, amount: number) => unknown;

function defineCounter(add: Add) {
  const queries = { total: (state: State) => state.total };
  return { name: 'counter', version: 1, state: () => ({ count: 0, total: 0 }), commands: { add }, queries };
}

/** Only the text of `add` counts as a command's text, so a test can change `helper` unnoticed. */
function defineWithHelper(helper = (amount: number) => amount) {
  return defineCounter((state, amount) => {
    state.total += helper(amount);
    return ++state.count;
  });
}

function defineRebuilt(helper = (amount: number) => amount) {
  return defineCounter((s, a) => {
    s.total += helper(a);
    return ++s.count;
  });
}

const ORIGINAL = defineWithHelper();
const OTHER_RESULT = defineCounter((state, amount) => {
  state.total += amount;
  return { count: ++state.count };
});
const OTHER_STATE = defineCounter((state, amount) => {
  state.total += 2 * amount;
  return ++state.count;
});

const STARTED = 'started';
const REFUSED = expect.stringMatching(/^A replay of entries .* gave different results/);

/** Starts a cluster that has added 5. */
async function startCounter({ size = 3, define = (): object => ORIGINAL, snapshotLogBytesMin = 2 ** 24 } = {}) {
  const starts = vi.spyOn(Server.prototype, 'start');
  onTestFinished(() => void vi.restoreAllMocks());
  const lines: string[] = [];
  const codes = new Map<string, object>();
  const cluster = new SimCluster({
    seed: 1,
    size,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 0,
    limits: { segmentBytesMax: 1_024, segmentFillBytes: 1_024 },
    snapshotLogBytesMin,
    log: (_node, text) => lines.push(text),
    skipsStateHash: true,
    createMachine: (_release, { id }) => toDefinedType(codes.get(id) ?? define()).create(),
  });
  const wait = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const add = async (amount: number) => {
    const leader = serverOf(await nextLeader(cluster));
    expect(await outcomeOf(cluster, leader.command(encodeUtf8(`add ${amount}`)))).toHaveProperty('index');
    await wait(200);
  };
  const stop = async (node: SimNode) => {
    await outcomeOf(cluster, serverOf(node).stop());
    cluster.kill(node);
  };
  /** Returns `STARTED`, or the message with which `Server.start` rejects. */
  const start = (node: SimNode, next: object) => {
    codes.set(node.id, next);
    cluster.start(node);
    const starting: Promise<void> = starts.mock.results.at(-1)?.value;
    return outcomeOf(
      cluster,
      starting.then(
        () => STARTED,
        ({ message }) => message,
      ),
    );
  };
  for (const node of cluster.nodes) cluster.start(node);
  await wait(2_000);
  await add(5);
  return {
    cluster,
    node: requirePresent(cluster.nodes[0], 'a node'),
    wait,
    add,
    stop,
    start,
    deploy: (node: SimNode, next: object) => stop(node).then(() => start(node, next)),
    readTotal: (node: SimNode) =>
      outcomeOf(cluster, serverOf(node).query(encodeUtf8('total'), 'stale').then(decodeResponse)),
    listChecks: () => lines.filter((line) => /text of the commands|check is incomplete/.test(line)),
  };
}

describe('after a clean stop', () => {
  it.each([
    ['result', OTHER_RESULT],
    ['state', OTHER_STATE],
  ])('refuses an edit of the %s each time, and starts the previous code', async (_name, edited) => {
    const { node, deploy, readTotal } = await startCounter();
    expect(await deploy(node, edited)).toEqual(REFUSED);
    expect(await deploy(node, edited)).toEqual(REFUSED);
    expect(await deploy(node, ORIGINAL)).toBe(STARTED);
    expect(await readTotal(node)).toBe(5);
  });

  it('refuses an edit after the log has been compacted', async () => {
    const { node, add, deploy } = await startCounter({ snapshotLogBytesMin: 1_000 });
    for (let count = 0; count < 100; count++) await add(1);
    expect(await deploy(node, OTHER_RESULT)).toEqual(REFUSED);
  });

  it('replays nothing for unchanged text', async () => {
    const { node, deploy } = await startCounter();
    const helper = vi.fn((amount: number) => amount);
    expect(await deploy(node, defineWithHelper(helper))).toBe(STARTED);
    expect(helper).not.toHaveBeenCalled();
  });

  it.each([
    ['a new build', defineRebuilt()],
    ['a new version', { ...OTHER_RESULT, version: 2, previous: ORIGINAL }],
  ])('deploys %s to every node, and then still refuses an edit', async (_name, next) => {
    const { cluster, node, add, deploy, readTotal, listChecks } = await startCounter();
    for (const each of cluster.nodes) {
      expect(await deploy(each, next)).toBe(STARTED);
      await add(1);
    }
    expect(listChecks()).toHaveLength(3);
    expect(await readTotal(node)).toBe(8);
    expect(await deploy(node, OTHER_STATE)).toEqual(REFUSED);
  });

  it('refuses a new version that comes with an edit of the previous one', async () => {
    const { node, deploy } = await startCounter();
    expect(await deploy(node, { ...ORIGINAL, version: 2, previous: OTHER_RESULT })).toEqual(REFUSED);
  });

  it('keeps the replayed state, whose objects the module may have cached', async () => {
    const { node, add, deploy, readTotal } = await startCounter();
    let cached: State | undefined;
    const caching = defineCounter((state, amount) => {
      cached ??= state;
      cached.total += amount;
      return ++cached.count;
    });
    await deploy(node, caching);
    await add(1);
    expect(await readTotal(node)).toBe(6);
  });

  it('starts without the version that the replay would need', async () => {
    const second = { ...ORIGINAL, version: 2 };
    const { cluster, node, deploy, wait, readTotal, listChecks } = await startCounter();
    for (const each of cluster.nodes) await deploy(each, { ...second, previous: ORIGINAL });
    await wait(3_000);
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).finishUpgrade());
    await wait(1_000);
    expect(await deploy(node, second)).toBe(STARTED);
    expect(listChecks().at(-1)).toContain('incomplete');
    expect(await readTotal(node)).toBe(5);
  });

  it('gives up a slow check', async () => {
    const { cluster, node, add, deploy, readTotal, listChecks } = await startCounter();
    for (let count = 0; count < 4; count++) await add(1);
    let workMs = 0;
    const createClock = cluster.createNodeClock.bind(cluster);
    cluster.createNodeClock = (each) => {
      const clock = createClock(each);
      return { ...clock, nowMs: () => clock.nowMs() + workMs };
    };
    const slow = defineRebuilt((amount) => {
      workMs += 6_000;
      return amount;
    });
    const discard = vi.spyOn(DefinedMachine.prototype, 'discardState');
    const restore = vi.spyOn(DefinedMachine.prototype, 'restore');
    expect(await deploy(node, slow)).toBe(STARTED);
    expect(discard).toHaveBeenCalledBefore(restore);
    expect([workMs, await readTotal(node)]).toEqual([12_000, 9]);
    expect(listChecks().at(-1)).toContain('takes more than');
  });

  it.each([
    ['a sole node', 1, 1],
    ['a machine without a version', 3, undefined],
  ])('lets %s keep its past under edited code', async (_name, size, version) => {
    const { node, deploy, readTotal } = await startCounter({ size, define: () => ({ ...ORIGINAL, version }) });
    expect(await deploy(node, { ...OTHER_STATE, version })).toBe(STARTED);
    expect(await readTotal(node)).toBe(5);
  });

  it('starts on the data of 0.14.0, and checks the next deployment', async () => {
    const save = HashFile.prototype.saveStateKeys;
    const withoutText = vi.spyOn(HashFile.prototype, 'saveStateKeys');
    withoutText.mockImplementation(function (this: HashFile, keys) {
      return save.call(this, { ...keys, text: undefined });
    });
    const { node, add, stop, start, deploy, listChecks } = await startCounter();
    await stop(node);
    withoutText.mockRestore();
    expect(await start(node, defineRebuilt())).toBe(STARTED);
    expect(listChecks()).toEqual([]);
    await add(1);
    await add(1);
    expect(await deploy(node, OTHER_RESULT)).toEqual(REFUSED);
  });
});

describe('after a difference', () => {
  /** The command depends on the process, so no node reproduces the state of another, or of its own last run. */
  async function startDiffering() {
    let processCount = 0;
    const createHelper = () => {
      const factor = ++processCount;
      return (amount: number) => factor * amount;
    };
    const counter = await startCounter({ define: () => defineWithHelper(createHelper()) });
    await counter.wait(5_000);
    return { ...counter, createHelper };
  }

  it.each([
    ['unchanged code', defineWithHelper],
    ['a new build', defineRebuilt],
  ])('starts %s on every node', async (_name, define) => {
    const { cluster, deploy, createHelper } = await startDiffering();
    for (const node of cluster.nodes) expect(await deploy(node, define(createHelper()))).toBe(STARTED);
  });

  it('does not hold results from before a restart against a new build', async () => {
    const { cluster, node, wait, stop, start, deploy, createHelper } = await startDiffering();
    for (const each of cluster.nodes) await stop(each);
    await start(node, defineWithHelper(createHelper()));
    await wait(2_000);
    expect(await deploy(node, defineRebuilt(createHelper()))).toBe(STARTED);
  });

  it('rolls back an edit that passed the check', async () => {
    const { cluster, node, add, wait, deploy } = await startCounter();
    const second = requirePresent(cluster.nodes[1], 'a node');
    // This leaves no call for the check of the first node.
    await deploy(node, ORIGINAL);
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).transferLeadership(null));
    await wait(1_000);
    expect(await deploy(node, OTHER_RESULT)).toBe(STARTED);
    await add(1);
    await wait(5_000);
    expect(await deploy(second, OTHER_RESULT)).toBe(STARTED);
    for (const each of [second, node]) expect(await deploy(each, ORIGINAL)).toBe(STARTED);
  });
});

describe('after a crash', () => {
  it('fails the start if the replay differs, and otherwise ends it without a quorum', async () => {
    const { cluster, node, add, start } = await startCounter();
    await add(1);
    for (const each of cluster.nodes) cluster.kill(each);
    const doubling = defineWithHelper((amount) => 2 * amount);
    expect(await start(node, doubling)).toEqual(REFUSED);
    cluster.kill(node);
    const helper = vi.fn((amount: number) => amount);
    expect(await start(node, defineWithHelper(helper))).toBe(STARTED);
    expect(helper.mock.calls).toEqual([[5], [1]]);
  });
});
