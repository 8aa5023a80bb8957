// What the running nodes know about nodes that died or left before anyone watched.

import { expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { findNodeStateSinceMs } from '../../../src/operate/monitor/timeline/phase.ts';
import { reconstructPeriods } from '../../../src/operate/monitor/timeline/timeline.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import type { Contact, ServiceEvent, ServiceStats } from '../../../src/raft/stats.ts';
import { latency, statsWith, threeNodes } from './reports.ts';

const NOW_MS = statsWith().atMs;

const toMs = (second: number) => NOW_MS + 1000 * second;

function contact(id: string, name: string, from: number, to: number): Contact {
  return { id: nodeId(id), name, fromMs: toMs(from), toMs: toMs(to) };
}

function overviewOf(changes: Parameters<typeof threeNodes>[0]) {
  return buildOverview(buildObservation(threeNodes(changes), { knownNodes: [] }, NOW_MS), { isLocal: false });
}

function listFollowerPeriods(overview: ReturnType<typeof overviewOf>, id: string) {
  return overview.nodes
    .flatMap((node) => (node.id === id ? reconstructPeriods(node, overview) : []))
    .filter(({ phase }) => phase === 'follower')
    .map((period) => [(period.fromMs - NOW_MS) / 1000, (period.toMs - NOW_MS) / 1000]);
}

it('a dead node has the latest name that any node heard, or else its address', () => {
  const getName = (changes: Parameters<typeof threeNodes>[0]) =>
    overviewOf({ ...changes, 3: null }).nodes.find(({ id }) => id === '3')?.name;
  const earlier = { stats: { contacts: [contact('3', 'old', -50, -40)] } };

  expect(getName({ 1: earlier, 2: { stats: { contacts: [contact('3', 'new', -30, -20)] } } })).toBe('new');
  expect(getName({ 1: { stats: { contacts: [contact('3', '', -30, -20)] } } })).toBe('node-3');
});

it('a dead node does not keep a name that would select its running replacement', () => {
  const { nodes } = overviewOf({ 1: { stats: { contacts: [contact('3', 'node2', -30, -20)] } }, 3: null });

  expect(nodes.filter(({ name }) => name === 'node2')).toMatchObject([{ id: '2' }]);
});

it('a removed node has its name in the events', () => {
  const members = { voters: ['1', '2', '3'].map((id) => nodeId(id)), oldVoters: null, learners: [] };
  const membersBeforeEvents = { ...members, learners: [nodeId('4')] };
  const events: ServiceEvent[] = [{ type: 'configuration', atMs: toMs(-9), index: logIndex(7), ...members }];

  const overview = overviewOf({
    1: { stats: { events, membersBeforeEvents, contacts: [contact('4', 'node4', -50, -9)] } },
  });

  expect(overview.events).toMatchObject([{ node: 'node4', message: 'was removed' }]);
});

it('a node that died or restarted was a follower while the leader heard from it', () => {
  const contacts = [
    contact('2', 'node2', -90, -30),
    contact('3', 'node3', -50, -40),
    contact('3', 'node3', -35, -20),
    contact('2', 'node2', -10, 0),
  ];
  const events: ServiceEvent[] = [{ type: 'started', atMs: toMs(-10) }];

  const overview = overviewOf({
    1: { stats: { contacts, leaderForMs: 60_000, peers: [] } },
    2: {
      stats: {
        uptimeMs: 10_000,
        events: [...events, { type: 'leader', atMs: toMs(-10), leaderId: nodeId('1'), term: term(1) }],
      },
    },
    3: null,
  });

  expect(listFollowerPeriods(overview, '2')).toEqual([
    [-60, -30],
    [-10, 0],
  ]);
  expect(listFollowerPeriods(overview, '3')).toEqual([
    [-50, -40],
    [-35, -20],
  ]);
});

it('a dead node was last heard from at the latest time that any peer knows', () => {
  const peer = { id: nodeId('3'), roundTrip: latency(1).recent, lagMs: null, snapshotBytes: null };
  const findSinceMs = (followerStats: Partial<ServiceStats>) => {
    const leaderStats = { peers: [{ ...peer, lastContactMs: 90_000 }] };
    const overview = overviewOf({ 1: { stats: leaderStats }, 2: { stats: followerStats }, 3: null });
    return overview.nodes.flatMap((node) => (node.id === '3' ? findNodeStateSinceMs(node, overview) : []))[0];
  };

  expect(findSinceMs({ peers: [], contacts: [contact('3', 'node3', -90, -7)] })).toBe(toMs(-7));
  expect(findSinceMs({ peers: [{ ...peer, lastContactMs: 4_000 }] })).toBe(toMs(-4));
});
