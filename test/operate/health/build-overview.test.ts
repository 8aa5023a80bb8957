import { describe, expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { latency, statsWith, threeNodes } from './reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

function overviewOf(...changes: Parameters<typeof threeNodes>): ClusterOverview {
  return buildOverview(buildObservation(threeNodes(...changes), { knownNodes: KNOWN }, 0), { isLocal: true });
}

describe('the overview of a cluster', () => {
  it('counts the writes of every node that led in the last minute', () => {
    const before = { commandsPerSecond: [30, 30, 0, 0], commitP99Ms: [4, 6, null, null] };
    const now = { commandsPerSecond: [0, 20, 31], commitP99Ms: [null, 5, 7] };
    const none = { commandsPerSecond: [0, 0, 0], commitP99Ms: [null, null, null] };
    const { history } = overviewOf({
      1: { stats: { history: now } },
      2: { stats: { history: before } },
      3: { stats: { history: none } },
    });

    expect(history).toEqual({ writesPerSecond: [30, 30, 20, 31], commitP99Ms: [4, 6, 5, 7] });
  });

  it('says how many more nodes can fail', () => {
    expect(overviewOf()).toMatchObject({ canWrite: true, toleratedFailures: 1 });
    expect(overviewOf({ 3: null })).toMatchObject({ canWrite: true, toleratedFailures: 0 });
  });

  it('says that no writes are possible if most disks are almost full', () => {
    const full = { stats: { disk: { logBytes: 1, freeBytes: 1, isAlmostFull: true } } };

    expect(overviewOf({ 1: full })).toMatchObject({ canWrite: true });
    expect(overviewOf({ 1: full, 3: full })).toMatchObject({ canWrite: false });
  });

  it('does not promise writes while the disks of a majority do not finish one', () => {
    const waiting = (writingForMs: number) => ({ stats: { writingForMs } });

    expect(overviewOf({ 2: waiting(1_100) })).toMatchObject({ writes: 'accepted' });
    expect(overviewOf({ 2: waiting(1_100), 3: waiting(1_100) })).toMatchObject({ writes: 'unknown' });
    expect(overviewOf({ 2: waiting(9_000), 3: waiting(9_000) })).toMatchObject({ writes: 'refused' });
  });

  it('does not promise writes while a majority lacks what the leader has had for a while', () => {
    const peersBehind = (lagMs: number) =>
      ['2', '3'].map((id) => ({
        id: nodeId(id),
        lastContactMs: 5,
        roundTrip: latency(1).recent,
        lagMs,
        snapshotBytes: null,
      }));
    const told = (lagMs: number) => overviewOf({ 1: { stats: { peers: peersBehind(lagMs) } } }).writes;

    expect([100, 3_000, 6_000].map(told)).toEqual(['accepted', 'unknown', 'refused']);
  });

  it('promises writes after many elections only if the new leader has committed something', () => {
    const events = [2, 3, 4, 5, 6].map(
      (each) => ({ atMs: 1_800_000_000_000, type: 'leader', leaderId: nodeId('1'), term: term(each) }) as const,
    );
    const told = (commitIndex: number) =>
      overviewOf({ 1: { status: { commitIndex, lastIndex: 9 }, stats: { events, leaderForMs: 200 } } }).writes;

    expect([8, 9].map(told)).toEqual(['unknown', 'accepted']);
  });

  it('does not promise writes if most disks refuse them', () => {
    const failing = {
      stats: { disk: { logBytes: 1, freeBytes: 1, isAlmostFull: false, failure: 'read-only' } },
    };
    const told = overviewOf({ 2: failing, 3: failing });

    expect(told).toMatchObject({ writes: 'refused' });
    expect(told.problems[0]).toMatchObject({
      code: 'disk-fails',
      message: 'The disk of node2 refuses writes: read-only.',
    });
  });

  it('does not promise writes if no follower has confirmed an entry of the leader', () => {
    const peer = { lastContactMs: 5, roundTrip: latency(1).recent, lagMs: null, snapshotBytes: null };
    const peers = ['2', '3'].map((id) => ({ ...peer, id: nodeId(id) }));
    const leader = { status: { lastIndex: 5_009 }, stats: { peers } };
    const told = overviewOf({ 1: leader });

    expect(told).toMatchObject({ writes: 'refused' });
    expect(told.problems[0]?.message).toMatch(/^node1, the leader, cannot commit: node2 and node3 get its heartbeats/);
    expect(overviewOf({ 1: { ...leader, stats: { peers, leaderForMs: 100 } } })).toMatchObject({
      writes: 'accepted',
    });
  });

  it('does not blame the link for a node that has just stopped answering', () => {
    const peer = { id: nodeId('3'), lastContactMs: 5, roundTrip: latency(1).recent, lagMs: null, snapshotBytes: null };
    const listMessages = (isLate: boolean) => {
      const results = threeNodes({ 1: { status: { lastIndex: 5_009 }, stats: { peers: [peer] } } });
      const polled = results.map((each, i) => (i === 2 ? { ...each, isLate } : each));
      const { problems } = buildOverview(buildObservation(polled, { knownNodes: KNOWN }, 0), { isLocal: true });
      return problems.map(({ message }) => message).join();
    };

    expect(listMessages(false)).toContain('node3 gets no entries');
    expect(listMessages(true)).not.toContain('node3 gets no entries');
  });

  it.each([
    [
      { ...latency(2), recent: { count: 35, p50Ms: 2, p99Ms: 3_100, maxMs: 4_200 } },
      /^node2 stalled for 4.*s: it was paused, or is short of CPU\.$/,
    ],
    [latency(300, 4_200), /^node2 is short of CPU/],
  ])('distinguishes one long stall from timers that are always late', (loopDelay, message) => {
    const latencies = { ...statsWith().latencies, loopDelay };

    expect(overviewOf({ 2: { stats: { latencies } } }).problems).toMatchObject([
      { code: 'starved', message: expect.stringMatching(message) },
    ]);
  });

  it('says that no writes are possible if the state of the leader is full', () => {
    const full = { stats: { state: { bytes: 11, bytesMax: 10 } } };

    expect(overviewOf({ 2: full, 3: full })).toMatchObject({ canWrite: true, writes: 'accepted' });
    expect(overviewOf({ 1: full })).toMatchObject({ canWrite: false, writes: 'refused' });
  });

  it('lists a new leader once, though every node reports it', () => {
    const events = [{ atMs: 5, type: 'leader', leaderId: nodeId('1'), term: term(2) }] as const;
    const told = overviewOf({ 1: { stats: { events } }, 2: { stats: { events } }, 3: { stats: { events } } });

    expect(told.events).toEqual([
      { atMs: 5, node: 'node1', type: 'role', message: 'became leader in term 2', term: 2 },
    ]);
  });
});

it('tells how long a node was away before it started, and then had no leader', () => {
  const { atMs } = statsWith();
  const events = [
    { atMs: atMs - 5_000, type: 'started' },
    { atMs: atMs - 4_000, type: 'leader', leaderId: nodeId('1'), term: term(2) },
  ] as const;
  const startSeen = (lastMs: number, lastAwayMs: number) => {
    const restarts = { count: 1, withinMs: lastMs + lastAwayMs, lastMs, lastAwayMs };
    const roundTrip = { count: 0, p50Ms: null, p99Ms: null, maxMs: null };
    const peer = { id: nodeId('3'), lastContactMs: 5, roundTrip, lagMs: 0, snapshotBytes: null, restarts };
    return { stats: { peers: [peer] } };
  };
  const startedWith = (lastMs: number) =>
    overviewOf({ 1: startSeen(lastMs, 10_000), 3: { stats: { events } } }).events.at(-1);

  expect(startedWith(4_500)).toMatchObject({ type: 'started', awayMs: 9_500, leaderlessMs: 1_000 });
  // Nobody has heard the new process yet: what they know is about the one before.
  expect(startedWith(60_000)).not.toHaveProperty('awayMs');

  const startedAfterRemoval = (agoMs: number) => {
    const members = { voters: ['1', '2'].map(nodeId), oldVoters: null, learners: [] };
    const removal = { atMs: atMs - agoMs, type: 'configuration', index: logIndex(4), ...members } as const;
    const overview = overviewOf({
      1: startSeen(4_500, 10_000),
      2: { stats: { events: [removal] } },
      3: { stats: { events } },
    });
    return overview.events.find(({ type }) => type === 'started');
  };
  // A removal is not an outage, unless the node was already down.
  expect(startedAfterRemoval(15_000)).not.toHaveProperty('awayMs');
  expect(startedAfterRemoval(8_000)).toHaveProperty('awayMs');
});
