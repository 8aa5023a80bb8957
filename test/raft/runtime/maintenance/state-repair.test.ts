import { afterEach, describe, expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { decodeSnapshot } from '../../../../src/logfmt/snapshot.ts';
import { DefinedMachine } from '../../../../src/machines/defined/defined-machine.ts';
import { decodeDefinedSnapshot } from '../../../../src/machines/defined/defined-snapshot.ts';
import { decodeResponse } from '../../../../src/machines/defined/protocol.ts';
import { logIndex, parseSessionId, term } from '../../../../src/raft/model/brands.ts';
import { Applier } from '../../../../src/raft/runtime/applier.ts';
import { ConflictGuard } from '../../../../src/raft/runtime/maintenance/conflict-guard.ts';
import { LOCAL, PAUSE, SENDER } from '../../../../src/raft/service.ts';
import { decodeSessionSnapshot } from '../../../../src/raft/sessions/session-snapshot.ts';
import { SnapshotFiles } from '../../../../src/raft/storage/snapshots.ts';
import type { SimNode } from '../../../../src/testing/sim/node.ts';
import { startTills } from '../../../support/differing-cluster.ts';
import { nextLeader, outcomeOf, pause, runUntil, serverOf } from '../../../support/sim-scenario.ts';

type Tills = Awaited<ReturnType<typeof startTills>>;

const KEPT = /^before-repair/;
const REVENUE = encodeUtf8('revenue');

afterEach(() => void vi.restoreAllMocks());

function readKeptState({ listFiles }: Tills, node: SimNode): unknown {
  const file = node.disk.copyFiles().get(listFiles(node, KEPT)[0] ?? '') ?? expect.unreachable();
  const { state } = decodeSnapshot(file) ?? expect.unreachable();
  return decodeDefinedSnapshot(decodeSessionSnapshot(state).machineSnapshot).state;
}

/** Runs until the third node has released its state, and has only begun to load the leader's. */
async function startUntilLoading() {
  const tills = await startTills();
  const { cluster, third } = tills;
  const createClock = cluster.createNodeClock.bind(cluster);
  const discard = vi.spyOn(DefinedMachine.prototype, 'discardState');
  const load = vi.spyOn(DefinedMachine.prototype, 'load');
  const isLoading = () => discard.mock.calls.length > load.mock.calls.length;
  // A turn of the simulated event loop takes no time otherwise.
  cluster.createNodeClock = (node) => {
    const clock = createClock(node);
    return { ...clock, soon: (callback) => (isLoading() ? void clock.after(50, callback) : clock.soon(callback)) };
  };
  await tills.start(third);
  await tills.send('fill 2000');
  await tills.differOnce([third]);
  await runUntil(cluster, 20_000, isLoading);
  return { ...tills, isLoading };
}

/** Makes each download of a snapshot take about `ms`, and records when the leader was asked for one. */
function slowDownloads({ cluster, first }: Tills, ms: number): number[] {
  const times: number[] = [];
  const snapshot = serverOf(first).snapshot.bind(serverOf(first));
  serverOf(first).snapshot = async (options) => {
    times.push(cluster.clock.nowMs());
    const result = await snapshot(options);
    await pause(cluster, ms);
    return result;
  };
  return times;
}

describe('a follower that differs', () => {
  it.each([
    ['state and response', 'sell', 10],
    ['state', 'sellSilently', 10],
    ['response', 'quote', 0],
  ])("in its %s takes the leader's state, and all nodes forget the difference", async (_name, command, revenue) => {
    const tills = await startTills();
    const { third } = tills;
    await tills.differOnce([third], command);
    await tills.waitForRepairs(third);
    await tills.wait(10_000);
    expect(await tills.readAll()).toEqual([revenue, revenue, revenue]);
    expect(tills.listDifferences()).toEqual([]);
    expect(tills.cluster.nodes.map((node) => tills.getRepairs(node).count)).toEqual([0, 0, 1]);
  });

  it('gives way even if all followers agree with each other, so that the next leader keeps the result', async () => {
    const tills = await startTills();
    await tills.differOnce([tills.second, tills.third]);
    await tills.wait(5_000);
    tills.cluster.kill(tills.first);
    expect(await tills.read(await nextLeader(tills.cluster))).toBe(10);
  });

  it('keeps its log through repeated repairs, and starts from the last one after a power loss', async () => {
    const tills = await startTills();
    const { cluster, third } = tills;
    for (let count = 1; count <= 3; count++) {
      for (let sent = 0; sent < 100; sent++) await tills.send('quote');
      await tills.differOnce([third]);
      await tills.waitForRepairs(third, count);
    }
    await tills.send('sell');
    await tills.wait(500);
    cluster.powerLoss(third);
    await tills.start(third);
    await tills.wait(1_000);
    expect(await tills.read(third)).toBe(40);
    expect(await outcomeOf(cluster, serverOf(third).readLog(logIndex(1)))).toHaveProperty('entries');
  });

  it('still compacts its log, although each repair comes before a snapshot is due', async () => {
    const tills = await startTills({ snapshotLogBytesMin: 4_000 });
    const { cluster, third } = tills;
    for (let count = 1; count <= 8; count++) {
      for (let sent = 0; sent < 40; sent++) await tills.send('quote');
      await tills.differOnce([third]);
      await tills.waitForRepairs(third, count);
    }
    expect(serverOf(third).stats().snapshotIndex).toBeGreaterThan(0);
    expect(await outcomeOf(cluster, serverOf(third).readLog(logIndex(1)))).not.toHaveProperty('entries.0.index', 1);
  });

  it('replaces its own snapshot of the same index', async () => {
    const tills = await startTills();
    const { cluster, third } = tills;
    await tills.differOnce([third]);
    await outcomeOf(cluster, serverOf(third).stop());
    await tills.start(third);
    await tills.waitForRepairs(third);
    cluster.powerLoss(third);
    await tills.start(third);
    expect(await tills.read(third)).toBe(10);
  });

  it("answers a retried command with the leader's response, and does not apply it again", async () => {
    const tills = await startTills();
    const { cluster, first, third } = tills;
    const place = {
      session: parseSessionId('a'.repeat(32)) ?? expect.unreachable(),
      openedAt: 0,
      sequence: 1,
      acknowledgedBelow: 1,
    };
    const sell = (node: SimNode) => outcomeOf(cluster, serverOf(node).command(encodeUtf8('sell'), { place }));
    tills.prices.set(third, 11);
    const result = await sell(first);
    await tills.waitForRepairs(third);
    await tills.lead(third);
    expect(result).toHaveProperty('response');
    expect(await sell(third)).toEqual(result);
  });

  it("updates its program's watches, although no entry follows", async () => {
    const tills = await startTills();
    const { cluster, third } = tills;
    await tills.differOnce([third]);
    const opening = serverOf(third)[LOCAL].watch(REVENUE, {});
    await outcomeOf(cluster, opening);
    const watch = await opening;
    const wrong = (await watch.next(undefined)) ?? expect.unreachable();
    const next = watch.next(wrong).then((bytes) => bytes && decodeResponse(bytes));
    expect([decodeResponse(wrong), await outcomeOf(cluster, next)]).toEqual([11, 10]);
  });

  it("keeps its program's watches through a long repair", async () => {
    const tills = await startTills();
    const { cluster, third } = tills;
    const { saveFile } = SnapshotFiles.prototype;
    vi.spyOn(SnapshotFiles.prototype, 'saveFile').mockImplementation(async function (this: SnapshotFiles, ...args) {
      await serverOf(tills.first).command(encodeUtf8('quote'));
      await pause(cluster, 15_000);
      return await saveFile.apply(this, args);
    });
    await tills.differOnce([third]);
    const opening = serverOf(third)[LOCAL].watch(REVENUE, {});
    await outcomeOf(cluster, opening);
    const watch = await opening;
    const next = watch.next(await watch.next(undefined)).then((bytes) => bytes && decodeResponse(bytes));
    next.catch(() => {});
    await tills.waitForRepairs(third);
    expect(await outcomeOf(cluster, next)).toBe(10);
  });

  it('is not repaired during a log conflict', async () => {
    const tills = await startTills();
    vi.spyOn(ConflictGuard.prototype, 'conflict', 'get').mockReturnValue({ leaderId: tills.first.id, term: term(1) });
    await tills.differOnce([tills.third]);
    await tills.wait(10_000);
    expect(tills.getRepairs(tills.third)).toEqual({ count: 0, obstacle: expect.stringContaining('log conflict') });
  });

  it('refuses a snapshot whose last entry is not the one in its log', async () => {
    const tills = await startTills();
    const leader = serverOf(tills.first);
    const snapshot = leader.snapshot.bind(leader);
    leader.snapshot = async (options) => {
      const { info, state } = await snapshot(options);
      return { info: { ...info, term: term(99) }, state };
    };
    await tills.differOnce([tills.third]);
    await tills.wait(5_000);
    expect(tills.getRepairs(tills.third)).toMatchObject({ count: 0, obstacle: expect.stringContaining('not match') });
  });

  it('saves no snapshot that is ahead of its log', async () => {
    const tills = await startTills();
    const { cluster, first, third } = tills;
    const save = vi.spyOn(SnapshotFiles.prototype, 'saveFile');
    const leader = serverOf(first);
    const snapshot = leader.snapshot.bind(leader);
    leader.snapshot = async (options) => {
      third.syncMs = 3_000;
      await leader.command(encodeUtf8('sell'));
      return await snapshot(options);
    };
    await tills.differOnce([third]);
    await runUntil(cluster, 10_000, () => third.syncMs > 0);
    await tills.wait(2_000);
    expect(save).not.toHaveBeenCalled();
    third.syncMs = 0;
    await tills.waitForRepairs(third);
    expect(await tills.read(third)).toBe(20);
  });
});

describe('the state from before the first repair', () => {
  it('stays, and is reported with its range across a restart, until it is deleted', async () => {
    const tills = await startTills();
    const { cluster, first, third } = tills;
    await tills.wait(5_000);
    const after = serverOf(first).status().lastIndex;
    for (const count of [1, 2]) {
      await tills.differOnce([third]);
      await tills.waitForRepairs(third, count);
      expect(tills.getRepairs(third).kept).toMatchObject({ after });
    }
    const file = `before-repair-${after + 1}-${after + 1}.snapshot`;
    expect(tills.lines.join('\n')).toContain(
      `3: This node's results differed from the leader's between entries ${after + 1} and ${after + 1}, so it took`,
    );
    cluster.powerLoss(third);
    await tills.start(third);
    await tills.wait(100);
    expect(tills.getRepairs(third)).toEqual({ count: 0, kept: { file, after, through: after + 1 } });
    expect(tills.listFiles(third, KEPT)).toEqual([file]);
    expect(readKeptState(tills, third)).toMatchObject({ revenue: 11 });

    await outcomeOf(cluster, third.disk.mount().unlink(file));
    await tills.wait(2_000);
    expect(tills.getRepairs(third)).toEqual({ count: 0 });
  });

  it('must be written first, and the node forwards its reads and applies entries until it can be', async () => {
    const tills = await startTills();
    const { cluster, third } = tills;
    await tills.send('fill 10');
    third.disk.limitSpace(1024 * 1024);
    await tills.differOnce([third]);
    await tills.wait(20_000);
    await tills.send('sell');
    await tills.wait(500);
    expect(tills.getRepairs(third)).toEqual({ count: 0, obstacle: expect.stringContaining('could not keep a copy') });
    expect(tills.lines.filter((line) => line.includes('could not keep a copy'))).toHaveLength(1);
    expect(tills.listFiles(third, KEPT)).toEqual([]);
    expect(await tills.read(third)).toBe(21);
    expect(await outcomeOf(cluster, serverOf(third)[LOCAL].query(REVENUE, {}).then(decodeResponse))).toBe(20);

    third.disk.limitSpace(Number.POSITIVE_INFINITY);
    await tills.waitForRepairs(third);
    expect(tills.getRepairs(third).obstacle).toBeUndefined();
  });
});

describe("a node that is loading the leader's state", () => {
  it('acknowledges entries, forwards reads, and lets stale reads wait', async () => {
    const { cluster, second, third, send, read, isLoading, lines } = await startUntilLoading();
    cluster.kill(second);
    expect(await send('sell')).toHaveProperty('index');
    expect(await outcomeOf(cluster, serverOf(third)[LOCAL].query(REVENUE, {}).then(decodeResponse))).toBe(20);
    expect(isLoading()).toBe(true);
    expect(await read(third)).toBe(10);
    expect(lines.filter((line) => line.includes('cannot be saved'))).toEqual([]);
  });

  it('hashes no missing state', async () => {
    const { cluster, third, isLoading } = await startUntilLoading();
    const hash = vi.spyOn(DefinedMachine.prototype, 'hashValues');
    expect(await outcomeOf(cluster, serverOf(third).readLog(logIndex(1)))).toHaveProperty('valueHash', undefined);
    await runUntil(cluster, 10_000, () => !isLoading());
    expect(hash.mock.contexts.filter((machine) => Object(machine).state === undefined)).toEqual([]);
  });

  it('serves that state if it becomes the leader meanwhile', async () => {
    const { cluster, first, second, third, send, isLoading } = await startUntilLoading();
    // The only other candidate lacks an entry.
    cluster.isLinkBlocked = (from, to) => from === first && to === second;
    await send('quote');
    cluster.isLinkBlocked = () => false;
    cluster.kill(first);
    expect(await nextLeader(cluster)).toBe(third);
    expect(isLoading()).toBe(true);
    const result = serverOf(third).command(encodeUtf8('sell'));
    expect(
      await outcomeOf(
        cluster,
        result.then(({ response }) => decodeResponse(response)),
      ),
    ).toBe(20);
  });

  it('stops cleanly, and starts with that state', async () => {
    const { cluster, third, start, read } = await startUntilLoading();
    expect(await outcomeOf(cluster, serverOf(third).stop())).toBeUndefined();
    expect(third.failure).toBeUndefined();
    await start(third);
    expect(await read(third)).toBe(10);
  });
});

describe('repairs', () => {
  it('are served one at a time', async () => {
    const { cluster, first } = await startTills();
    const request = () => serverOf(first).snapshot({ forwarded: true, [SENDER]: {} });
    const served = request();
    await outcomeOf(cluster, served);
    expect(await outcomeOf(cluster, request())).toBe('too-many');
    (await served)[PAUSE]?.resume();
    expect(await outcomeOf(cluster, request())).toHaveProperty('info');
  });

  it('wait for that of another follower', async () => {
    const tills = await startTills();
    const times = slowDownloads(tills, 6_000);
    await tills.differOnce([tills.second]);
    await runUntil(tills.cluster, 20_000, () => times.length > 0);
    await tills.differOnce([tills.third]);
    await tills.waitForRepairs(tills.second);
    expect(times).toHaveLength(1);
    await tills.waitForRepairs(tills.third);
  });

  it('back off while they repeat, and start over after a quiet minute', async () => {
    const tills = await startTills();
    const { cluster, third } = tills;
    const repairAgain = async () => {
      const [startMs, { count }] = [cluster.clock.nowMs(), tills.getRepairs(third)];
      await tills.differOnce([third]);
      await tills.waitForRepairs(third, count + 1);
      return (cluster.clock.nowMs() - startMs) / 1_000;
    };
    for (let count = 0; count < 4; count++) await repairAgain();
    for (const seconds of [8, 16, 32, 60]) expect((await repairAgain()) - seconds).toSatisfy((s) => s > -1 && s < 2);
    await tills.wait(120_000);
    await repairAgain();
    expect(await repairAgain()).toBeLessThan(5);
  });

  it('back off while they fail', async () => {
    const tills = await startTills();
    const keep = vi.spyOn(SnapshotFiles.prototype, 'keepState').mockRejectedValue(new Error('No room.'));
    await tills.differOnce([tills.third]);
    await tills.wait(30_000);
    expect(keep.mock.calls.length).toSatisfy((count) => count > 2 && count < 7);
  });

  it('pause for twenty downloads', async () => {
    const tills = await startTills();
    const times = slowDownloads(tills, 1_000);
    for (const count of [1, 2]) {
      await tills.differOnce([tills.third]);
      await tills.waitForRepairs(tills.third, count);
    }
    expect((times[1] ?? 0) - (times[0] ?? 0)).toSatisfy((ms) => ms > 20_000 && ms < 30_000);
  });

  it('end when their node is elected, so that it serves at once', async () => {
    const tills = await startTills();
    const { cluster, third } = tills;
    const times = slowDownloads(tills, 10_000);
    const reload = vi.spyOn(Applier.prototype, 'reload');
    await tills.differOnce([third]);
    await runUntil(cluster, 10_000, () => times.length > 0);
    await tills.lead(third);
    expect(await tills.send('quote')).toHaveProperty('index');
    expect(reload).not.toHaveBeenCalled();
    expect(tills.getRepairs(third).obstacle).toBeUndefined();
  });
});

describe('a change of leader', () => {
  async function startWithUnrepaired(name: 'second' | 'third') {
    const tills = await startTills();
    const keep = vi.spyOn(SnapshotFiles.prototype, 'keepState').mockRejectedValue(new Error('No room.'));
    await tills.differOnce([tills[name]]);
    await tills.wait(4_000);
    keep.mockRestore();
    return tills;
  }

  it.each([
    ['second', '3'],
    ['third', '2'],
  ] as const)('avoids the %s node if that differs, which then takes the state of node %s', async (name, id) => {
    const tills = await startWithUnrepaired(name);
    await outcomeOf(tills.cluster, serverOf(tills.first).stop());
    expect((await nextLeader(tills.cluster)).id).toBe(id);
    await tills.waitForRepairs(tills[name]);
    expect(await tills.read(tills[name])).toBe(10);
  });
});
