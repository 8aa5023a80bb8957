import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { DEFAULT_TIMING } from '../../../src/raft/model/timing.ts';
import * as messageJson from '../../../src/raft/transport/message-json.ts';
import type { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { seeds } from '../../support/scale.ts';
import { calmCluster, nextLeader, serverOf } from '../../support/sim-scenario.ts';

const { electionTimeoutMsMin, electionTimeoutMsMax } = DEFAULT_TIMING;
const HOUR_MS = 3_600_000;

interface Scene {
  readonly cluster: SimCluster;
  /** The leader comes first. */
  readonly nodes: readonly [SimNode, SimNode, SimNode, ...SimNode[]];
  run(ms: number): Promise<unknown>;
  /** Marks the moment from which no leader has a majority. */
  begin(): void;
  isolate(...nodes: readonly SimNode[]): void;
}

/** Returns the last leader's report, and the true time from `begin` to its first commit. */
async function measure(size: number, seed: number, play: (scene: Scene) => Promise<void>) {
  const { cluster, leader } = await calmCluster(size, { seed });
  const { clock } = cluster;
  const run = (ms: number) => clock.run(clock.nowMs() + ms);
  for (const node of cluster.nodes) node.wallOffsetMs = HOUR_MS;
  await run(500 + seed);
  let [startMs, startTerm, startIndex] = [0, 0, 0];
  await play({
    cluster,
    nodes: [leader, ...cluster.nodes.filter((node) => node !== leader)] as never,
    run,
    begin: () => {
      startMs = clock.nowMs();
      startTerm = Math.max(...cluster.nodes.map((node) => getNodeStatus(node)?.term ?? 0));
      startIndex = serverOf(leader).status().lastIndex;
      for (const [i, node] of cluster.nodes.entries()) node.wallOffsetMs = (i % 2) * 2 * HOUR_MS;
    },
    isolate: (...nodes) => {
      cluster.isLinkBlocked = (from, to) => nodes.includes(from) !== nodes.includes(to);
    },
  });
  let winner: SimNode | undefined;
  const hasCommitted = (node: SimNode) => {
    const status = getNodeStatus(node);
    return status?.role === 'leader' && status.term > startTerm && status.commitIndex > startIndex;
  };
  await clock.run(clock.nowMs() + 30_000, () => {
    winner ??= cluster.nodes.find(hasCommitted);
    return winner !== undefined;
  });
  const trueMs = clock.nowMs() - startMs;
  await run(20);
  return { trueMs, reportedMs: serverOf(requirePresent(winner, 'winner')).stats().electionsWon?.at(-1)?.gap?.lengthMs };
}

type Scenario = readonly [name: string, size: number, play: (scene: Scene) => Promise<void>];

const EXACT: readonly Scenario[] = [
  [
    'the leader crashes',
    3,
    async ({ cluster, nodes, begin }) => {
      begin();
      cluster.kill(nodes[0]);
    },
  ],
  [
    'the leader is cut off with a follower',
    5,
    async ({ nodes, begin, isolate }) => {
      begin();
      isolate(nodes[0], nodes[1]);
    },
  ],
  [
    'every node is cut off for a while',
    3,
    async ({ cluster, run, begin }) => {
      begin();
      cluster.isLinkBlocked = () => true;
      await run(3_000);
      cluster.isLinkBlocked = () => false;
    },
  ],
  [
    'both followers crash, and one returns',
    3,
    async ({ cluster, nodes, run, begin }) => {
      begin();
      for (const node of nodes.slice(1)) cluster.kill(node);
      await run(3_000);
      cluster.start(nodes[1]);
    },
  ],
  [
    'the leader and a follower crash, and the follower returns',
    3,
    async ({ cluster, nodes, run, begin }) => {
      begin();
      for (const node of nodes.slice(0, 2)) cluster.kill(node);
      await run(3_000);
      cluster.start(nodes[1]);
    },
  ],
  [
    'a follower returns from a long partition as the leader crashes',
    3,
    async ({ cluster, nodes, run, begin, isolate }) => {
      isolate(nodes[1]);
      await run(3_000);
      begin();
      cluster.kill(nodes[0]);
      isolate();
    },
  ],
  [
    'a paused follower finds old heartbeats',
    3,
    async ({ cluster, nodes, run, begin, isolate }) => {
      cluster.pause(nodes[1]);
      await run(100);
      begin();
      isolate(nodes[0]);
      await run(1_000);
      cluster.resume(nodes[1]);
    },
  ],
  [
    'both followers are paused for a while',
    3,
    async ({ cluster, nodes, run, begin }) => {
      begin();
      for (const node of nodes.slice(1)) cluster.pause(node);
      await run(1_500);
      for (const node of nodes.slice(1)) cluster.resume(node);
    },
  ],
];

/** No voter that remembers a leader can vouch that it was the last. */
const UNKNOWN: readonly Scenario[] = [
  [
    'all nodes restart',
    3,
    async ({ cluster, nodes, run, begin }) => {
      begin();
      for (const node of nodes) cluster.kill(node);
      await run(3_000);
      for (const node of nodes) cluster.start(node);
    },
  ],
  [
    'the only node that did not restart had missed writes',
    3,
    async ({ cluster, nodes, run, begin, isolate }) => {
      isolate(nodes[2]);
      await run(3_000);
      await Promise.all([serverOf(nodes[0]).command(encodeUtf8('put a b')), run(100)]);
      begin();
      for (const node of nodes.slice(0, 2)) cluster.kill(node);
      isolate();
      cluster.start(nodes[1]);
    },
  ],
];

/** Some node stays in contact with the old leader after that has lost its majority, or stopped committing. */
const SHORTER: readonly Scenario[] = [
  [
    'the leader can only send',
    3,
    async ({ cluster, nodes, begin }) => {
      begin();
      cluster.isLinkBlocked = (_, to) => to === nodes[0];
    },
  ],
  [
    'four nodes split in half for a while',
    4,
    async ({ nodes, run, begin, isolate }) => {
      begin();
      isolate(nodes[0], nodes[1]);
      await run(3_000);
      isolate();
    },
  ],
];

describe.each(seeds(3, 100))('the gap that a new leader reports, although the clocks jump, with seed %i', (seed) => {
  it.each(EXACT)('is right if %s', async (_, size, play) => {
    const { trueMs, reportedMs } = await measure(size, seed, play);
    expect(Math.abs(requirePresent(reportedMs, 'length') - trueMs)).toBeLessThan(electionTimeoutMsMin / 2);
  });

  it.each(UNKNOWN)('is unknown if %s', async (_, size, play) => {
    expect((await measure(size, seed, play)).reportedMs).toBeNull();
  });

  it.each(SHORTER)('is short by at most the longest election timeout if %s', async (_, size, play) => {
    const { trueMs, reportedMs } = await measure(size, seed, play);
    expect(reportedMs).toBeLessThan(trueMs + electionTimeoutMsMin / 2);
    expect(reportedMs).toBeGreaterThanOrEqual(trueMs - electionTimeoutMsMax - DEFAULT_TIMING.heartbeatMs);
  });
});

it('the first leader of a cluster reports no gap', async () => {
  const { cluster, leader } = await calmCluster(3);
  await cluster.clock.run(cluster.clock.nowMs() + 500);
  expect(serverOf(leader).stats().electionsWon).toEqual([{ term: expect.any(Number), votes: expect.any(Array) }]);
});

describe('with a voter of an earlier release, which reports no contact', () => {
  async function start() {
    const timing = { electionTimeoutMsMin: 4_000, electionTimeoutMsMax: 8_000, heartbeatMs: 400 };
    const { cluster, leader } = await calmCluster(3, { timing });
    await cluster.clock.run(cluster.clock.nowMs() + 1_100);
    const { decodeResponse } = messageJson;
    const decoder = vi.spyOn(messageJson, 'decodeResponse').mockImplementation((type, body) => {
      const response = decodeResponse(type, body);
      if (response?.type !== 'requestVoteResponse') return response;
      return { type: response.type, term: response.term, voteGranted: response.voteGranted };
    });
    onTestFinished(() => decoder.mockRestore());
    const getGapMs = async () => {
      const winner = await nextLeader(cluster, leader);
      await cluster.clock.run(cluster.clock.nowMs() + 100);
      return serverOf(winner).stats().electionsWon?.at(-1)?.gap?.lengthMs;
    };
    return { cluster, leader, getGapMs };
  }

  it('the gap after a crash is unknown', async () => {
    const { cluster, leader, getGapMs } = await start();
    cluster.kill(leader);
    expect(await getGapMs()).toBeNull();
  });

  it('a transfer is no outage, however long ago the last heartbeat was', async () => {
    const { leader, getGapMs } = await start();
    void serverOf(leader).transferLeadership(null);
    expect((await getGapMs()) ?? Number.NaN).toBeLessThan(50);
  });
});
