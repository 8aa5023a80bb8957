// A node is no successor until it has shown its leader's results.

import { afterEach, describe, expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { PROOF_MS_MAX } from '../../../src/raft/core/extensions/transfer.ts';
import { Applier } from '../../../src/raft/runtime/applier.ts';
import { SnapshotFiles } from '../../../src/raft/storage/snapshots.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { startTills } from '../../support/differing-cluster.ts';
import { nextLeader, outcomeOf, pause, runUntil, serverOf } from '../../support/sim-scenario.ts';

type Tills = Awaited<ReturnType<typeof startTills>>;

afterEach(() => void vi.restoreAllMocks());

const preventRepairs = () => vi.spyOn(SnapshotFiles.prototype, 'keepState').mockRejectedValue(new Error('No room.'));

async function measureMs({ cluster }: Tills, work: () => Promise<unknown>): Promise<number> {
  const startMs = cluster.clock.nowMs();
  await work();
  return cluster.clock.nowMs() - startMs;
}

function listVoters({ cluster }: Tills): readonly string[] {
  const { members } = serverOf(cluster.findLeader() ?? expect.unreachable()).status();
  return members.filter(({ part }) => part === 'voter').map(({ id }) => id);
}

describe("after the leader's death", () => {
  it.each([
    ['second', 'kill'],
    ['third', 'kill'],
    ['second', 'powerLoss'],
    ['third', 'powerLoss'],
  ] as const)('the %s node does not take over if it differs (%s)', async (name, death) => {
    const tills = await startTills();
    preventRepairs();
    await tills.differOnce([tills[name]]);
    await tills.wait(4_000);
    tills.cluster[death](tills.first);
    expect(await tills.read(await nextLeader(tills.cluster))).toBe(10);
  });

  it('a node that differs is still unproven after its restart', async () => {
    const tills = await startTills();
    const { cluster, first, second } = tills;
    preventRepairs();
    await tills.differOnce([second]);
    await tills.wait(4_000);
    await outcomeOf(cluster, serverOf(second).stop());
    await tills.start(second);
    await runUntil(cluster, 5_000, () => serverOf(second).status().leaderId === first.id);
    cluster.kill(first);
    expect(await tills.read(await nextLeader(cluster))).toBe(10);
  });

  it('a repaired node ranks like any other', async () => {
    const tills = await startTills();
    await tills.differOnce([tills.second]);
    await tills.waitForRepairs(tills.second);
    await tills.wait(500);
    tills.cluster.kill(tills.first);
    expect(await nextLeader(tills.cluster)).toBe(tills.second);
  });

  it('nodes that are all unproven elect one at once', async () => {
    const tills = await startTills();
    preventRepairs();
    await tills.differOnce([tills.second, tills.third]);
    await tills.wait(4_000);
    tills.cluster.kill(tills.first);
    expect(await measureMs(tills, () => nextLeader(tills.cluster))).toBeLessThan(100);
  });
});

describe('a planned hand-over', () => {
  const handOvers = {
    transfer: (tills: Tills) => tills.lead(tills.third),
    stop: ({ cluster, first }: Tills) => outcomeOf(cluster, serverOf(first).stop()),
    removal: (tills: Tills) => outcomeOf(tills.cluster, tills.setVoters([tills.second, tills.third])),
  };

  describe.each(Object.entries(handOvers))('by a %s', (_, handOver) => {
    it.each(['sell', 'sellSilently'])('repairs a target that has only just differed in %s', async (command) => {
      const tills = await startTills();
      await tills.differOnce([tills.second, tills.third], command);
      const successor = handOver(tills).then(() => nextLeader(tills.cluster, tills.first));
      expect(await measureMs(tills, () => successor)).toBeLessThan(1_000);
      expect(await tills.read(await successor)).toBe(10);
      expect(tills.lines.join()).not.toContain('may contradict');
    });

    it('proceeds after four seconds if its target cannot be repaired', async () => {
      const tills = await startTills();
      preventRepairs();
      await tills.differOnce([tills.second, tills.third]);
      const ms = await measureMs(tills, () => handOver(tills).then(() => nextLeader(tills.cluster, tills.first)));
      expect(ms - PROOF_MS_MAX).toSatisfy((overMs) => overMs >= 0 && overMs < 500);
      expect(tills.lines.filter((line) => line.includes('may contradict'))).toHaveLength(1);
    });

    it('takes a few round trips between equal nodes', async () => {
      const tills = await startTills();
      await tills.send('sell');
      const ms = await measureMs(tills, () => handOver(tills).then(() => nextLeader(tills.cluster, tills.first)));
      expect(ms).toBeLessThan(100);
    });
  });

  it('does not wait for the pause between repairs', async () => {
    const tills = await startTills();
    for (const count of [1, 2, 3, 4]) {
      await tills.differOnce([tills.third]);
      await tills.waitForRepairs(tills.third, count);
    }
    await tills.differOnce([tills.third]);
    expect(await measureMs(tills, () => tills.lead(tills.third))).toBeLessThan(500);
    expect(await tills.read(tills.third)).toBe(50);
  });

  it('compares the responses of a large state, and does not hash that', async () => {
    const tills = await startTills();
    await tills.send('fill 20000');
    await tills.wait(10_000);
    const hash = vi.spyOn(DefinedMachine.prototype, 'hashValues');
    await tills.lead(tills.second);
    expect(hash).not.toHaveBeenCalled();
    await tills.differOnce([tills.third]);
    await tills.lead(tills.third);
    expect(await tills.read(tills.third)).toBe(10);
  });

  it('does not make a restarted target hash a large state', async () => {
    const tills = await startTills();
    await tills.send('fill 20000');
    await tills.wait(10_000);
    await outcomeOf(tills.cluster, serverOf(tills.second).stop());
    await tills.start(tills.second);
    await tills.wait(500);
    const read = vi.spyOn(Applier.prototype, 'readInSteps');
    await tills.lead(tills.second);
    expect(read).not.toHaveBeenCalled();
  });

  it('holds writes no longer than before if its target has died', async () => {
    const tills = await startTills();
    const { cluster, first, third } = tills;
    cluster.powerLoss(third);
    const transfer = serverOf(first).transferLeadership(third.id);
    expect(await measureMs(tills, () => outcomeOf(cluster, transfer))).toBeLessThan(1_500);
    expect(cluster.findLeader()).toBe(first);
  });
});

describe('a new member', () => {
  /** The third node has yet to be added. */
  async function startPair(...commands: readonly string[]) {
    const tills = await startTills({ initialSize: 2 });
    for (const command of commands) await tills.send(command);
    return tills;
  }

  function keepSelling({ cluster }: Tills, node: SimNode, pauseMs = 5): void {
    const sell = async (): Promise<void> => {
      await serverOf(node).command(encodeUtf8('sell'));
      await pause(cluster, pauseMs);
      void sell();
    };
    void sell();
  }

  it.each([0, 20_000])('with equal code is promoted at once, with %d rows', async (rows) => {
    const tills = await startPair('sell', `fill ${rows}`);
    await tills.wait(10_000);
    keepSelling(tills, tills.first);
    expect(await measureMs(tills, () => outcomeOf(tills.cluster, tills.setVoters(tills.cluster.nodes)))).toBeLessThan(
      500,
    );
    expect(listVoters(tills)).toHaveLength(3);
    expect(tills.getRepairs(tills.third).count).toBe(0);
  });

  it('makes no other node hash a large state', async () => {
    const tills = await startPair('fill 20000');
    await tills.wait(10_000);
    const read = vi.spyOn(Applier.prototype, 'readInSteps');
    await outcomeOf(tills.cluster, tills.setVoters(tills.cluster.nodes));
    expect(read).toHaveBeenCalledOnce();
  });

  it.each([0, 20_000])('is promoted at once by the next leader, with %d rows', async (rows) => {
    const tills = await startPair(`fill ${rows}`);
    const { cluster, first, second, third } = tills;
    await tills.wait(10_000);
    await outcomeOf(cluster, tills.setVoters([first, second], false, [third]));
    await tills.lead(second);
    await tills.wait(100);
    keepSelling(tills, second);
    expect(await measureMs(tills, () => outcomeOf(cluster, tills.setVoters(cluster.nodes)))).toBeLessThan(500);
    expect(listVoters(tills)).toHaveLength(3);
  });

  it.each([
    ['sell', 0],
    ['sellSilently', 0],
    ['sellSilently', 20_000],
  ])("whose %s differs takes the leader's state before its vote, with %d rows", async (command, rows) => {
    const tills = await startPair();
    await tills.wait(3_000);
    await tills.send(command);
    if (rows > 0) await tills.send(`fill ${rows}`).then(() => tills.wait(10_000));
    tills.prices.set(tills.third, 11);
    expect(await outcomeOf(tills.cluster, tills.setVoters(tills.cluster.nodes))).toHaveProperty('index');
    expect(await tills.read(tills.third)).toBe(10);
  });

  it('is promoted after a repair, although it differs again under steady writes', async () => {
    const tills = await startPair('sell');
    tills.prices.set(tills.third, 11);
    const { cluster, first, second, third } = tills;
    keepSelling(tills, first, 100);
    await outcomeOf(cluster, tills.setVoters([first, second], false, [third]));
    // The next repair is then eight seconds away.
    await tills.waitForRepairs(third, 4);
    await tills.wait(3_000);
    expect(await measureMs(tills, () => outcomeOf(cluster, tills.setVoters(cluster.nodes)))).toBeLessThan(500);
    expect(listVoters(tills)).toHaveLength(3);
  });

  it('that cannot be repaired gets no vote, and the change says why until it fails', async () => {
    const tills = await startPair('sell');
    preventRepairs();
    tills.prices.set(tills.third, 11);
    const change = tills.setVoters(tills.cluster.nodes).catch((error: Error) => error.message);
    await tills.wait(10_000);
    expect(serverOf(tills.first).status().configuration).toMatchObject({ waitsFor: ['3'], unproven: ['3'] });
    await tills.wait(115_000);
    expect(await outcomeOf(tills.cluster, change)).toContain("the leader's results");
    expect(listVoters(tills)).toEqual(['1', '2']);
  });

  it('that cannot be repaired is promoted by force', async () => {
    const tills = await startPair('sell');
    preventRepairs();
    tills.prices.set(tills.third, 11);
    expect(await outcomeOf(tills.cluster, tills.setVoters(tills.cluster.nodes, true))).toHaveProperty('index');
  });

  it('is promoted if the state cannot be compared at all', async () => {
    const tills = await startPair('spoil');
    await tills.wait(5_000);
    expect(await outcomeOf(tills.cluster, tills.setVoters(tills.cluster.nodes))).toHaveProperty('index');
  });
});
