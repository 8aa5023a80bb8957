import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { DEFAULT_TIMING } from '../../../src/raft/model/timing.ts';
import { SimCluster } from '../../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, serverOf } from '../../support/sim-scenario.ts';

const TIMEOUT_MS = DEFAULT_TIMING.electionTimeoutMsMax;
const SEEDS = Array.from({ length: 15 }, (_, seed) => seed + 1);

interface Layout {
  readonly size?: number;
  readonly far?: number;
  readonly farMs?: number;
}

/** Node 1 leads. `avoiding` lists the nodes with the setting, and node `far` is `farMs` away. */
async function start(seed: number, avoiding: string, { size = 3, far = size, farMs = 40 }: Layout = {}) {
  const network = { delayMsMin: 0, delayMsMax: 1, lossProbability: 0 };
  const cluster = new SimCluster({
    seed,
    size,
    network,
    diskMsMax: 1,
    limits: {},
    createMachine: () => new KvMachine(),
  });
  const node = (number: number) => requirePresent(cluster.nodes[number - 1], 'node');
  const idle = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  node(far).linkDelayMs = farMs;
  for (const each of cluster.nodes) {
    each.avoidsLeading = avoiding.includes(each.id);
    cluster.start(each);
  }
  const first = await nextLeader(cluster);
  await idle(300);
  await outcomeOf(cluster, serverOf(first).transferLeadership(node(1).id));
  await idle(300 + 7 * seed);
  const failOver = async (fault: 'kill' | 'powerLoss' = 'kill') => {
    const startMs = cluster.clock.nowMs();
    cluster[fault](node(1));
    const { id } = await nextLeader(cluster, node(1));
    return { id, tookMs: cluster.clock.nowMs() - startMs };
  };
  /** Commits an entry that never reaches `lagging`. */
  const writeWithout = async (lagging: SimNode) => {
    lagging.packetBytesMax = 500;
    await outcomeOf(cluster, serverOf(node(1)).command(encodeUtf8(`put a ${'x'.repeat(1_000)}`)));
  };
  return { cluster, node, idle, writeWithout, failOver };
}

function computeMedianMs(failovers: readonly { tookMs: number }[]): number {
  return requirePresent(failovers.map(({ tookMs }) => tookMs).sort((a, b) => a - b)[failovers.length >> 1], 'median');
}

describe('a failover', () => {
  // After a kill the lower id wins, so the far node has it here. After a power loss the winner is random.
  it.each([
    { fault: 'kill', far: 2, seeds: SEEDS.slice(0, 3) },
    { fault: 'powerLoss', far: 3, seeds: SEEDS },
  ] as const)(
    'after a $fault goes to a near node, and takes at most a quarter longer',
    async ({ fault, far, seeds }) => {
      const farId = String(far);
      const before = [];
      const after = [];
      for (const seed of seeds) {
        before.push(await (await start(seed, '', { far })).failOver(fault));
        after.push(await (await start(seed, farId, { far })).failOver(fault));
      }
      expect(before.map(({ id }) => id)).toContain(farId);
      expect(after.map(({ id }) => id)).not.toContain(farId);
      expect(computeMedianMs(after)).toBeLessThanOrEqual(1.25 * computeMedianMs(before));
    },
  );

  it.each(SEEDS.slice(0, 5))(
    'goes to the far node without the wait if only that is up to date, seed %i',
    async (seed) => {
      const measure = async (avoiding: string) => {
        const { node, writeWithout, failOver } = await start(seed, avoiding);
        await writeWithout(node(2));
        return await failOver();
      };
      const [before, after] = [await measure(''), await measure('3')];
      expect([before.id, after.id]).toEqual(['3', '3']);
      expect(after.tookMs).toBeLessThanOrEqual(before.tookMs + TIMEOUT_MS);
    },
  );

  it('goes to a near node that returns long after the leader has died', async () => {
    const { cluster, node, idle } = await start(1, '3');
    for (const near of [node(1), node(2)]) cluster.kill(near);
    await idle(10 * TIMEOUT_MS);
    cluster.start(node(2));
    expect((await nextLeader(cluster)).id).toBe('2');
  });

  it.each(SEEDS.slice(0, 5))('is not hastened by a lagging node that avoids leading too, seed %i', async (seed) => {
    const { cluster, node, idle, writeWithout, failOver } = await start(seed, '345', { size: 5, farMs: 0 });
    node(2).timing = { ...DEFAULT_TIMING, electionTimeoutMsMin: 700, electionTimeoutMsMax: 700 };
    cluster.kill(node(2));
    cluster.start(node(2));
    await idle(2_000);
    await writeWithout(node(5));
    await idle(100);
    expect((await failOver()).id).toBe('2');
  });

  it('takes two more timeouts if all nodes avoid leading, each time', async () => {
    const { tookMs } = await (await start(1, '123', { farMs: 0 })).failOver();
    expect(tookMs).toBeGreaterThan(2 * TIMEOUT_MS);
    expect(tookMs).toBeLessThan(3 * TIMEOUT_MS + 50);
  });

  it('is noticed as soon as without the setting', async () => {
    const { cluster, node, idle } = await start(1, '123', { farMs: 0 });
    cluster.kill(node(1));
    await idle(TIMEOUT_MS + 20);
    expect([node(2), node(3)].map((each) => serverOf(each).status().leaderId)).toEqual([null, null]);
  });
});

it('a sole voter does not wait', async () => {
  const { cluster, node } = await start(1, '1', { size: 1, farMs: 0 });
  cluster.kill(node(1));
  const startMs = cluster.clock.nowMs();
  cluster.start(node(1));
  await nextLeader(cluster);
  expect(cluster.clock.nowMs() - startMs).toBeLessThan(2 * TIMEOUT_MS);
});

describe('a leader that avoids leading', () => {
  type Scene = Awaited<ReturnType<typeof start>>;
  const getLead = ({ cluster }: Scene) => {
    const { id, term } = serverOf(requirePresent(cluster.findLeader(), 'a leader')).status();
    return { id, term };
  };

  /** Node 3 takes over, because node 2 lacks an entry, and keeps missing it. */
  async function standIn(takeOver: (scene: Scene) => Promise<unknown>, avoiding = '3') {
    const scene = await start(1, avoiding);
    await scene.writeWithout(scene.node(2));
    await takeOver(scene);
    await scene.idle(10_000);
    expect(getLead(scene).id).toBe('3');
    const catchUp = async () => {
      scene.node(2).packetBytesMax = Number.POSITIVE_INFINITY;
      await scene.idle(6_000);
    };
    return { ...scene, catchUp };
  }

  const crash = ({ failOver }: Scene) => failOver();
  const stop = async ({ cluster, node }: Scene) => {
    await outcomeOf(cluster, serverOf(node(1)).stop());
    cluster.kill(node(1));
  };

  it.each([
    ['a crash', crash],
    ['a clean stop', stop],
  ])('hands back once, when a voter has caught up after %s', async (_, takeOver) => {
    const scene = await standIn(takeOver);
    const { term } = getLead(scene);
    await scene.catchUp();
    expect(getLead(scene)).toEqual({ id: '2', term: term + 1 });
    expect(serverOf(scene.node(3)).stats().transfers).toMatchObject([{ target: '2' }]);
    await scene.idle(30_000);
    expect(getLead(scene)).toEqual({ id: '2', term: term + 1 });
  });

  it('hands back under writes, and fails none', async () => {
    const scene = await standIn(crash);
    scene.node(2).packetBytesMax = Number.POSITIVE_INFINITY;
    const writes = [];
    for (let i = 0; i < 300; i++) {
      writes.push(serverOf(scene.node(3)).command(encodeUtf8('put a 1')));
      await scene.idle(20);
    }
    expect(await outcomeOf(scene.cluster, Promise.all(writes))).toHaveLength(300);
    expect(getLead(scene).id).toBe('2');
  });

  it('leads on while the two other sites cannot reach each other', async () => {
    const scene = await standIn(crash);
    scene.cluster.isLinkBlocked = (from, to) => from.id !== to.id && from.id !== '3' && to.id !== '3';
    scene.cluster.start(scene.node(1));
    await scene.idle(3_000);
    const lead = getLead(scene);
    await scene.catchUp();
    await scene.idle(20_000);
    expect(getLead(scene)).toEqual({ ...lead, id: '3' });
    scene.cluster.isLinkBlocked = () => false;
    await scene.idle(6_000);
    expect(getLead(scene)).toEqual({ id: expect.not.stringMatching('3'), term: lead.term + 1 });
  });

  it('does not hand over to a node that avoids leading too', async () => {
    const scene = await standIn(crash, '23');
    await scene.catchUp();
    expect(getLead(scene).id).toBe('3');
  });

  it('leads on once an operator has named it, although it led already', async () => {
    const scene = await standIn(crash);
    await outcomeOf(scene.cluster, serverOf(scene.node(3)).transferLeadership(scene.node(3).id));
    await scene.catchUp();
    expect(getLead(scene).id).toBe('3');
  });

  it('does not hand back to a leader whose entries got lost', async () => {
    const scene = await start(1, '23', { farMs: 0 });
    const { term } = getLead(scene);
    scene.node(1).packetBytesMax = 500;
    serverOf(scene.node(1))
      .command(encodeUtf8(`put a ${'x'.repeat(1_000)}`))
      .catch(() => {});
    await scene.idle(60_000);
    expect(getLead(scene)).toEqual({ id: expect.not.stringMatching('1'), term: term + 1 });
  });
});

describe('a transfer', () => {
  const transfer = ({ cluster, node }: Awaited<ReturnType<typeof start>>, target: SimNode | null = null) =>
    outcomeOf(cluster, serverOf(node(1)).transferLeadership(target?.id ?? null));

  it.each([
    ['2', '3'],
    ['3', '2'],
  ])('passes over node %s, which avoids leading', async (avoiding, leaderId) => {
    expect(await transfer(await start(1, avoiding, { farMs: 0 }))).toMatchObject({ leaderId });
  });

  it('takes that node if it is named, and it stays the leader', async () => {
    const scene = await start(1, '3');
    expect(await transfer(scene, scene.node(3))).toMatchObject({ leaderId: '3' });
    await scene.idle(10_000);
    expect(scene.cluster.findLeader()?.id).toBe('3');
  });

  it('takes that node if the other lacks entries', async () => {
    const scene = await start(1, '3');
    await scene.writeWithout(scene.node(2));
    expect(await transfer(scene)).toMatchObject({ leaderId: '3' });
  });

  it('follows a restart that moves the setting to another node', async () => {
    const scene = await start(1, '2', { farMs: 0 });
    for (const number of [2, 3]) {
      scene.cluster.kill(scene.node(number));
      scene.node(number).avoidsLeading = number === 3;
      scene.cluster.start(scene.node(number));
      await scene.idle(2_000);
    }
    expect(await transfer(scene)).toMatchObject({ leaderId: '2' });
  });
});
