import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { LOCAL } from '../../../src/raft/service.ts';
import { HashFile } from '../../../src/raft/storage/hash-file.ts';
import { SnapshotFiles } from '../../../src/raft/storage/snapshots.ts';
import { toMembershipRequest } from '../../../src/testing/sim/clients/operator.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { defineShop } from '../../support/shop-machine.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

type Code = Parameters<typeof defineShop>[0];

/** Starts a node for each of `codes`. `node` is the first, on which the returned functions act. */
async function startShop(codes: Code[] = [{}], { snapshotLogBytesMin = 2 ** 24, startedCount = codes.length } = {}) {
  const lines: string[] = [];
  const cluster: SimCluster = new SimCluster({
    seed: 1,
    size: codes.length,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 0,
    limits: { segmentBytesMax: 1_024, segmentFillBytes: 1_024 },
    snapshotLogBytesMin,
    log: (_node, text) => lines.push(text),
    skipsStateHash: true,
    createMachine: (_release, { id }) => toDefinedType(defineShop(codes[Number(id) - 1])).create(),
  });
  const node = requirePresent(cluster.nodes[0], 'a node');
  let workMs = 0;
  const createClock = cluster.createNodeClock.bind(cluster);
  cluster.createNodeClock = (each: SimNode) => {
    const clock = createClock(each);
    return { ...clock, nowMs: () => clock.nowMs() + workMs };
  };
  for (const each of cluster.nodes.slice(0, startedCount)) cluster.start(each);
  const wait = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const readRevenue = async () =>
    await outcomeOf(cluster, serverOf(node).query(encodeUtf8('revenue'), 'stale').then(decodeResponse));
  /** Returns the first stale read. */
  const start = async (code: Code = {}) => {
    codes[0] = code;
    cluster.start(node);
    await cluster.clock.run(cluster.clock.nowMs() + 1_000, () => serverOf(node).isRunning);
    return await readRevenue();
  };
  const stop = async () => {
    expect(await outcomeOf(cluster, serverOf(node).stop())).toBeUndefined();
    cluster.kill(node);
  };
  await wait(2_000);
  return {
    cluster,
    node,
    lines,
    wait,
    start,
    stop,
    readRevenue,
    /** Lists the items whose tier is still the module's constant, not a copy. */
    listStandard: () => outcomeOf(cluster, serverOf(node).query(encodeUtf8('standard'), 'stale').then(decodeResponse)),
    work(ms: number) {
      workMs += ms;
    },
    async send(command: string, count = 1) {
      const leader = serverOf(await nextLeader(cluster));
      const results = Array.from({ length: count }, () => leader.command(encodeUtf8(command)));
      expect(await outcomeOf(cluster, Promise.all(results))).toBeInstanceOf(Array);
    },
    restart: (code?: Code) => stop().then(() => start(code)),
    crash(code?: Code) {
      cluster.kill(node);
      return start(code);
    },
    /** Returns why the node stops. */
    async crashAndFail(code: Code) {
      cluster.kill(node);
      codes[0] = code;
      cluster.start(node);
      return await outcomeOf(
        cluster,
        serverOf(node).stopped.then((reason) => reason?.message),
      );
    },
    getStats: () => serverOf(node).stats(),
    countSnapshots: () => [...node.disk.copyFiles().keys()].filter((path) => path.endsWith('.snapshot')).length,
    hasFirstEntry: async () => (await outcomeOf(cluster, serverOf(node).readLog(logIndex(1)))) !== 'compacted',
  };
}

/** Restarts two members cleanly with other code, and then starts the third for the first time. */
async function addMemberAfterRestart(before: Code, after: Code, lateCode: Code) {
  const codes = [before, before, lateCode];
  const shop = await startShop(codes, { startedCount: 2 });
  const [, second, late] = shop.cluster.nodes as [SimNode, SimNode, SimNode];
  await shop.send('buy 5');
  await shop.wait(500);
  await shop.restart(after);
  await outcomeOf(shop.cluster, serverOf(second).stop());
  codes[1] = after;
  for (const node of [second, late]) shop.cluster.start(node);
  await shop.wait(5_000);
  return { shop, late };
}

/** Makes a difference last, because no node can keep its state before a repair. */
function preventRepairs(): void {
  const keep = vi.spyOn(SnapshotFiles.prototype, 'keepState').mockRejectedValue(new Error('No room.'));
  onTestFinished(() => keep.mockRestore());
}

describe('a machine without a version', () => {
  it('keeps its constants across stops and crashes, also if only its responses have changed', async () => {
    const shop = await startShop();
    await shop.send('open "a"');
    await shop.send('buy 1');
    await shop.restart();
    await shop.send('open "b"');
    await shop.crash();
    await shop.restart({ receipt: 'thanks' });
    expect(await shop.listStandard()).toEqual(['a', 'b']);
  });

  it('keeps the constants that it has stored since the last regular snapshot', async () => {
    const shop = await startShop([{}], { snapshotLogBytesMin: 4_000 });
    while (await shop.hasFirstEntry()) await shop.send('buy 1', 20).then(() => shop.wait(100));
    await shop.send('open "a"');
    await shop.restart();
    expect(await shop.listStandard()).toEqual(['a']);
  });

  it('gives up a slow replay, and says how to skip it', async () => {
    const shop = await startShop();
    await shop.send('buy 1', 600);
    let runs = 0;
    const onBuy = () => {
      runs++;
      shop.work(1_000);
    };
    expect(await shop.restart({ onBuy })).toBe(6_000);
    expect(runs).toBeLessThan(600);
    expect(shop.lines.join()).toContain('Add "version: 1"');
  });

  it.each([
    [900, 0],
    [1_100, 1],
  ])('completes a replay of %i ms, with %i hints to add one', async (ms, count) => {
    const shop = await startShop();
    await shop.send('open "a"');
    await shop.send('buy 1');
    await shop.restart({ onBuy: () => shop.work(ms) });
    expect(await shop.listStandard()).toEqual(['a']);
    expect(shop.lines.filter((line) => line.includes('Add "version: 1"'))).toHaveLength(count);
  });

  it('replays nothing once it states one', async () => {
    const shop = await startShop();
    await shop.send('buy 1');
    let runs = 0;
    expect(await shop.restart({ statesVersion: true, onBuy: () => void runs++ })).toBe(10);
    expect(runs).toBe(0);
  });
});

describe('a new field in state()', () => {
  const listWarnings = (lines: readonly string[]) => lines.filter((line) => line.includes('lacks the field'));

  it.each([false, true])('stops the node (with a version: %s)', async (statesVersion) => {
    const shop = await startShop([{ statesVersion }]);
    await shop.send('buy 1');
    await shop.restart({ statesVersion, fields: { note: undefined } });
    expect(listWarnings(shop.lines)).toEqual([]);
    await shop.stop();
    expect(await shop.crashAndFail({ statesVersion, fields: { credit: 0 } })).toContain('other top-level keys');
    expect(await shop.crash({ statesVersion })).toBe(10);
  });

  it('costs one write of the keys, however many commands follow', async () => {
    const save = vi.spyOn(HashFile.prototype, 'saveStateKeys');
    onTestFinished(() => save.mockRestore());
    const shop = await startShop();
    await shop.send('buy 1');
    await shop.send('buy 1');
    await shop.wait(5_000);
    expect(save).toHaveBeenCalledOnce();
  });

  it("is named when a leader's snapshot lacks it", async () => {
    const code = { statesVersion: true };
    const { shop } = await addMemberAfterRestart(code, code, { ...code, fields: { credit: 0 } });
    expect(listWarnings(shop.lines)).toHaveLength(1);
  });
});

describe('a clean stop', () => {
  it('keeps the past from changed code', async () => {
    const shop = await startShop();
    await shop.send('buy 5');
    expect(await shop.restart({ limit: 4 })).toBe(50);
  });

  it('keeps the past from code that now fails on it', async () => {
    const shop = await startShop();
    await shop.send('buy 5');
    const overflow = (): void => overflow();
    expect(await shop.restart({ onBuy: overflow })).toBe(50);
  });

  it.each([
    ['only its code has changed', {}, {}],
    ['the code of all has changed', {}, { limit: 4 }],
  ])('keeps the past from a member with an empty log, if %s', async (_name, before, after) => {
    const { shop, late } = await addMemberAfterRestart(before, after, { ...after, limit: 4 });
    expect(
      await outcomeOf(shop.cluster, serverOf(late).query(encodeUtf8('revenue'), 'stale').then(decodeResponse)),
    ).toBe(50);
  });

  it('keeps the preceding snapshot, in case the new one gets damaged', async () => {
    const shop = await startShop();
    await shop.send('buy 5');
    await shop.restart({ limit: 4 });
    await shop.send('buy 1');
    await shop.stop();
    const files = new Map(shop.node.disk.copyFiles());
    const newest = [...files.keys()].sort().findLast((path) => path.endsWith('.snapshot'));
    shop.cluster.replaceDiskFiles(shop.node, files.set(requirePresent(newest, 'a snapshot'), encodeUtf8('damaged')));
    expect(await shop.start({ limit: 4 })).toBe(60);
  });

  it('saves nothing before the log has chosen a version', async () => {
    const shop = await startShop([{}], { startedCount: 0 });
    await shop.start();
    await shop.wait(500);
    expect(serverOf(shop.node).status().lastApplied).toBeGreaterThan(0);
    await shop.stop();
    expect(shop.countSnapshots()).toBe(0);
  });

  it.each([0, 4])('keeps how each learner became one, after %i regular snapshots', async (count) => {
    const shop = await startShop([{}, {}, {}], { snapshotLogBytesMin: 4_000, startedCount: 2 });
    await shop.send('buy 1');
    for (let round = 0; round < count; round++) await shop.send('buy 1', 100).then(() => shop.wait(2_000));
    const members = serverOf(shop.node)
      .status()
      .members.map(({ id, url }) => ({ id, url: String(url) }));
    for (const learners of [members.slice(1, 2), members.slice(1)]) {
      const change = { voters: members.slice(0, 1), learners, expectIndex: null, isForced: true };
      const leader = serverOf(await nextLeader(shop.cluster));
      expect(await outcomeOf(shop.cluster, leader.changeConfiguration(change).catch(String))).toHaveProperty('index');
      await shop.wait(2_000);
    }
    await shop.restart();
    expect(await shop.hasFirstEntry()).toBe(count === 0);
    expect(serverOf(shop.node).status().members).toMatchObject([{}, { origin: 'demoted' }, { origin: 'added' }]);
  });

  it('makes compaction come neither sooner nor later', async () => {
    const shop = await startShop([{}], { snapshotLogBytesMin: 8_000 });
    const runRounds = async () => {
      for (let round = 0; round < 5; round++) {
        await shop.send('buy 1', 50);
        await shop.wait(100);
        await shop.restart();
      }
    };
    await runRounds();
    expect([shop.countSnapshots(), await shop.hasFirstEntry()]).toEqual([2, true]);
    await runRounds();
    expect([shop.countSnapshots(), await shop.hasFirstEntry()]).toEqual([4, false]);
  });
});

describe('a replay after a crash', () => {
  it('stops the node if it answers differently, and leaves the data to the old code', async () => {
    const shop = await startShop([{}], { snapshotLogBytesMin: 2_000 });
    await shop.send('buy 1');
    await shop.restart();
    await shop.send('buy 5');
    for (let attempt = 0; attempt < 2; attempt++) {
      expect(await shop.crashAndFail({ limit: 4 })).toMatch(/^A replay of entries .* random values/);
      expect(shop.countSnapshots()).toBe(1);
    }
    expect(await shop.crash()).toBe(60);
  });

  it.each([
    ['a small state, at once', 'open "a"', 0],
    ['a large state, after a pause', 'fill', 3_000],
  ])('stops the node if only the state differs: %s', async (_name, command, pauseMs) => {
    const shop = await startShop();
    await shop.send(command);
    await shop.send('buy 5');
    await shop.wait(pauseMs);
    expect(await shop.crashAndFail({ price: 11 })).toContain('different results');
    expect(await shop.crash()).toBe(50);
  });

  it('accepts the results that 0.13.0 has served after a mismatch, and checks them from then on', async () => {
    const shop = await startShop();
    await shop.send('buy 5');
    shop.cluster.kill(shop.node);
    // That release copied the window that had failed into the first slot.
    const files = new Map(shop.node.disk.copyFiles());
    const hashes = Uint8Array.from(requirePresent(files.get('hashes'), 'the hashes'));
    shop.cluster.replaceDiskFiles(shop.node, files.set('hashes', hashes.copyWithin(0, 64, 96)));

    expect(await shop.start({ limit: 4 })).toBe(0);
    await shop.send('buy 1');
    expect(await shop.crashAndFail({})).toContain('different results');
    expect(await shop.crash({ limit: 4 })).toBe(10);
  });

  it('ignores the texts of errors, and ends before a stale read', async () => {
    const shop = await startShop();
    await shop.send('buy 7');
    await shop.send('buy 1', 600);
    expect(await shop.crash({ refusal: 'too many seats' })).toBe(6_000);
  });

  it('starts from a snapshot after seconds of apply time, and checks the entries after it', async () => {
    const shop = await startShop([{ onBuy: (): void => shop.work(100) }]);
    await shop.send('buy 1', 31);
    await shop.wait(100);
    expect(shop.countSnapshots()).toBe(1);
    await shop.send('buy 5');
    expect(await shop.crashAndFail({ limit: 4 })).toMatch(/entries 3\d to/);
  });

  it('lets other work run between slow commands', async () => {
    const shop = await startShop();
    await shop.send('buy 1', 3);
    const events: string[] = [];
    const onBuy = () => {
      shop.work(50);
      events.push('command');
      shop.cluster.clock.soon(() => events.push('other'));
    };
    await shop.crash({ onBuy });
    expect(events.slice(0, 4)).toEqual(['command', 'other', 'command', 'other']);
  });
});

describe('replicas', () => {
  it('notice one different response', async () => {
    preventRepairs();
    const shop = await startShop([{}, {}, { receipt: 'thanks' }]);
    await shop.send('buy 1');
    await shop.wait(4_000);
    expect(shop.getStats().differences).toMatchObject([{ id: '3', isResponseOnly: true }]);
  });

  it('read locally again once the node with a different response is removed', async () => {
    preventRepairs();
    const { cluster, send, wait } = await startShop([{}, {}, { receipt: 'thanks' }]);
    const [leader, follower] = cluster.nodes as [SimNode, SimNode];
    await outcomeOf(cluster, serverOf(leader).transferLeadership(leader.id));
    const forwarded = vi.spyOn(serverOf(leader), 'query');
    const read = () => outcomeOf(cluster, serverOf(follower)[LOCAL].query(encodeUtf8('revenue'), {}));
    await send('buy 1');
    await wait(4_000);
    const response = await read();
    expect(forwarded).toHaveBeenCalledOnce();

    const request = toMembershipRequest({ voters: [leader, follower], learners: [] }, null);
    await outcomeOf(cluster, serverOf(leader).changeConfiguration(request));
    await wait(10_000);
    expect(await read()).toEqual(response);
    expect(forwarded).toHaveBeenCalledOnce();
  });

  it.each([
    ['an idle', 1],
    ['a busy', 20],
  ])('notice a difference in a large state, in %s log', async (_name, count) => {
    preventRepairs();
    const shop = await startShop([{}, { price: 11 }]);
    await shop.send('fill');
    for (let sent = 0; sent < count; sent++) {
      await shop.send('buy 1');
      await shop.wait(6_000 / count);
    }
    expect(shop.getStats().differences).toMatchObject([{ id: '2' }]);
  });

  it("raise no alarm over a constant, a leader's snapshot or a power loss", async () => {
    const shop = await startShop([{}, {}, {}], { snapshotLogBytesMin: 1_000 });
    await shop.send('open "a"');
    await shop.stop();
    for (let round = 0; round < 5; round++) await shop.send('buy 1', 40).then(() => shop.wait(300));
    await shop.start();
    await shop.wait(2_000);
    expect(shop.cluster.applied.filter(({ node }) => node === '1').length).toBeLessThan(100);
    await shop.send('open "b"');
    await shop.wait(4_000);
    shop.cluster.powerLoss(shop.node);
    await shop.start();
    await shop.wait(4_000);
    expect(await shop.readRevenue()).toBe(2_000);
    expect(shop.lines.filter((line) => /differ/.test(line))).toEqual([]);
  });
});

it('a value that cannot be saved is named until it is gone, and does not fail a stop', async () => {
  const shop = await startShop();
  await shop.send('buy 1');
  await shop.send('spoil "a"');
  expect(await shop.restart()).toBe(10);
  await shop.wait(3_000);
  expect(shop.getStats().unsavableState?.reason).toMatch(/^state\.items\.get\("a"\)\.tier: .*RegExp/);
  await shop.send('open "a"');
  await shop.wait(4_000);
  expect(shop.getStats().unsavableState).toBeUndefined();
});
