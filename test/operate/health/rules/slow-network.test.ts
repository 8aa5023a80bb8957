import { expect, it } from 'vitest';
import type { NodeStatus } from '../../../../src/client/protocol/schema.ts';
import { buildOverview } from '../../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../../src/operate/health/observation.ts';
import { nodeId } from '../../../../src/raft/model/brands.ts';
import { findProblems, latency, statsWith, threeNodes } from '../reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));

/** The problems when node 2 is this far from the others. */
function problems(roundTripMs: number, electionTimeoutMs: number | undefined, status: Partial<NodeStatus> = {}) {
  const peer = { lastContactMs: 5, lagMs: 0, snapshotBytes: null };
  const peers = [
    { ...peer, id: nodeId('2'), roundTrip: latency(roundTripMs).recent },
    { ...peer, id: nodeId('3'), roundTrip: latency(1).recent },
  ];
  const timeout = electionTimeoutMs === undefined ? {} : { electionTimeoutMs };
  const other = { status, stats: timeout };
  const answers = threeNodes({ 1: { status, stats: { peers, ...timeout } }, 2: other, 3: other });
  return findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true });
}

it('a long way asks for a longer election timeout', () => {
  expect(problems(64, 250)).toEqual([
    {
      code: 'slow-network',
      nodes: ['node2'],
      message:
        'A round trip between node1 and node2 takes 64 ms, which is long for an election timeout of 250 ms: they are far apart, or packets are being dropped.',
      suggestions: [
        'ping -c 20 node-2   # on node1: shows latency and packet loss',
        'If they are that far apart, start all nodes with --election-timeout-ms 700, one at a time.',
      ],
    },
  ]);
  // Older releases do not name their timeout.
  expect(problems(64, undefined).map(({ code }) => code)).toEqual(['slow-network']);
});

it('no node can fail for certain while a long way may keep the others from electing a leader', () => {
  const peers = ['2', '3'].map((id) => ({
    id: nodeId(id),
    lastContactMs: 5,
    lagMs: 0,
    snapshotBytes: null,
    roundTrip: latency(300).recent,
  }));
  const toleratedWith = (electionTimeoutMs: number) => {
    const stats = { electionTimeoutMs };
    const answers = threeNodes({ 1: { stats: { peers, ...stats } }, 2: { stats }, 3: { stats } });
    return buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true }).toleratedFailures;
  };
  expect([toleratedWith(250), toleratedWith(3_000)]).toEqual([0, 1]);
});

it('a long way is no problem with a timeout that fits', () => {
  expect(problems(40, 250)).toEqual([]);
  expect(problems(64, 700)).toEqual([]);
});

it('a few late answers, which a cut has held back, are no long way', () => {
  const roundTrip = { ...latency(633).recent, count: 4 };
  const peers = [{ id: nodeId('2'), lastContactMs: 5, lagMs: 0, snapshotBytes: null, roundTrip }];
  const answers = threeNodes({ 1: { stats: { peers } } });
  expect(findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true })).toEqual([]);
});

it('without a leader, a long way is named as the cause', () => {
  const found = problems(300, 250, { role: 'follower', leaderId: null });

  expect(found.map(({ code }) => code)).toEqual(['slow-network', 'no-leader']);
  expect(found[0]?.message).toContain('A round trip between node1 and node2 takes 300 ms');
});

it('a slow disk explains a long way: a vote is answered when it is written', () => {
  const status = { role: 'candidate', leaderId: null } as const;
  const { disk, ...others } = statsWith().latencies;
  const slow = { ...disk, recent: { count: 2, p50Ms: 400, p99Ms: 400, maxMs: 400 } };
  const peer = { lastContactMs: 5, lagMs: 0, snapshotBytes: null, roundTrip: latency(800).recent };
  const peersOf = (id: string) =>
    ['1', '2', '3'].filter((each) => each !== id).map((each) => ({ ...peer, id: nodeId(each) }));
  const change = (id: string) => ({
    status,
    stats: { latencies: { disk: slow, ...others }, peers: peersOf(id) },
  });
  const answers = threeNodes({ 1: change('1'), 2: change('2'), 3: change('3') });
  const codes = findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true }).map(
    ({ code }) => code,
  );
  expect(codes).toEqual(['slow-disk', 'slow-disk', 'slow-disk']);
});

it('a write that takes long in a process that is often late may only have waited for the processor', () => {
  const { loopDelay, ...others } = statsWith().latencies;
  const late = { ...loopDelay, recent: { count: 100, p50Ms: 1, p99Ms: 95, maxMs: 390 } };
  const stats = { writingForMs: 2_500, latencies: { loopDelay: late, ...others } };
  const [problem] = findProblems(buildObservation(threeNodes({ 2: { stats } }), { knownNodes: KNOWN }, 0), {
    isLocal: true,
  });
  expect(problem?.message).toBe(
    'fsync on node2 has been running for 3 s: its disk is slow or hung, or it is short of CPU.',
  );
});

it('one response that a partition held up is no slow network', () => {
  const roundTrip = { ...latency(6_250).recent, count: 1 };
  const peers = [{ id: nodeId('2'), lastContactMs: 5, lagMs: 0, snapshotBytes: null, roundTrip }];
  const stats = { electionTimeoutMs: 5_000 };
  const answers = threeNodes({ 1: { stats: { peers, ...stats } }, 2: { stats }, 3: { stats } });

  expect(findProblems(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true })).toEqual([]);
});
