import { expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { formatNodeRole } from '../../../src/operate/health/describe-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { ClusterEventHistory } from '../../../src/operate/monitor/event-history.ts';
import { OverviewDecoder, OverviewEncoder } from '../../../src/operate/recording/format.ts';
import { nodeId, term } from '../../../src/raft/model/brands.ts';
import { member } from '../../cli/statuses.ts';
import { threeNodes } from './reports.ts';

const events = [{ atMs: 5, type: 'leader', leaderId: nodeId('1'), term: term(2) }] as const;

function poll(...changes: Parameters<typeof threeNodes>): ClusterOverview {
  return buildOverview(buildObservation(threeNodes(...changes), { knownNodes: [] }, 10), { isLocal: true });
}

function listVotes(overview: ClusterOverview | undefined) {
  return overview?.events.map(({ votes }) => votes?.map(({ name }) => name));
}

it('an election has the votes that the winner counted in that term, and those that came later', () => {
  const electionsWon = [
    { term: term(1), votes: ['1', '3'].map(nodeId) },
    { term: term(2), votes: ['1', '2'].map(nodeId) },
  ];
  const winner = { stats: { events, electionsWon }, status: { votedFor: '1' } };
  expect(listVotes(poll({ 1: winner }))).toEqual([['node1', 'node2']]);
  expect(listVotes(poll({ 1: winner, 3: { status: { votedFor: '1' } } }))).toEqual([['node1', 'node2', 'node3']]);
});

it.each([{ votedFor: null }, { votedFor: '3' }, { votedFor: '1', term: 1 }, { votedFor: '1', term: 3 }])(
  'a follower with %o is not said to have voted for the winner',
  (status) => expect(listVotes(poll({ 2: { status, stats: { events } } }))).toEqual([undefined]),
);

it('a recording keeps the votes that the nodes have forgotten, and lists the election once', () => {
  const [history, encoder, decoder] = [new ClusterEventHistory(), new OverviewEncoder(), new OverviewDecoder()];
  const replayed = ['2', '3'].map((id) => {
    const overview = poll({ [id]: { status: { votedFor: '1' }, stats: { events } } });
    return decoder.decode(JSON.parse(encoder.encode({ ...overview, events: history.update(overview) })));
  });
  expect(replayed.map(listVotes)).toEqual([[['node2']], [['node2', 'node3']]]);
});

it('a node that asks for pre-votes is told apart from a candidate', () => {
  const { nodes } = poll({ 2: { status: { role: 'pre-candidate' } }, 3: { status: { role: 'candidate' } } });
  expect(nodes.slice(1).map((node) => formatNodeRole(node, null))).toEqual(['pre-vote', 'candidate']);
});

it.each([
  { role: 'leader', term: 1, leaderId: '3' },
  { role: 'pre-candidate', term: 1, leaderId: null },
  { role: 'follower', term: 2 },
] as const)('a $role with a stale tail is behind, unlike a follower that awaits the commit index', (status) => {
  const { nodes } = poll({
    1: { status: { members: [member('1'), member('2'), member('3', { matchIndex: 0 })] } },
    2: { status: { commitIndex: 7 } },
    3: { status: { ...status, lastIndex: 12, commitIndex: 7 } },
  });
  expect(nodes.map(({ lagEntries }) => lagEntries)).toEqual([0, 0, 2]);
});
