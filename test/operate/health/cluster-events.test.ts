import { expect, it } from 'vitest';
import { mergeNodeEvents } from '../../../src/operate/health/cluster-events.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { logIndex, nodeId } from '../../../src/raft/model/brands.ts';
import type { ServiceEvent, ServiceStats } from '../../../src/raft/stats.ts';
import { statusOf } from '../../cli/statuses.ts';
import { threeNodes } from './reports.ts';

const toIds = (digits: string) => [...digits].map((id) => nodeId(id));

/** Each digit of `voters`, `learners` and `oldVoters` is a node id. */
function configuration(index: number, voters: string, learners = '', oldVoters?: string): ServiceEvent {
  const members = { voters: toIds(voters), learners: toIds(learners), oldVoters: oldVoters ? toIds(oldVoters) : null };
  return { type: 'configuration', atMs: index, index: logIndex(index), ...members };
}

function listEvents(...events: readonly ServiceEvent[]): readonly string[] {
  return listEventsAfter({}, events);
}

/** Node 1 reports `events`, and node 2 a little later. Node 4 is known by name, but is no longer polled. */
function listEventsAfter(stats: Partial<ServiceStats>, events: readonly ServiceEvent[]): readonly string[] {
  const later = events.map((event) => ({ ...event, atMs: event.atMs + 100 }));
  const results = threeNodes({ 1: { stats: { ...stats, events } }, 2: { stats: { ...stats, events: later } } });
  const knownNodes = [{ id: '4', name: 'node4', url: 'http://127.0.0.1:4' }];
  return mergeNodeEvents(buildObservation(results, { knownNodes }, 1_000))
    .map(({ node, message }) => `${node}|${message}`)
    .reverse();
}

it('names the member that changed, even if the members are the same as earlier', () => {
  expect(
    listEvents(
      configuration(1, '123'),
      configuration(2, '123', '4'),
      configuration(3, '1234', '', '123'),
      configuration(4, '1234'),
      configuration(5, '123', '', '1234'),
      configuration(6, '123'),
      { type: 'removed', atMs: 7, index: logIndex(6) },
    ),
  ).toEqual([
    '|members are now node1, node2, node3',
    'node4|was added as a learner',
    'node4|is becoming a voter',
    'node4|became a voter',
    'node4|is leaving the voters',
    'node4|was removed',
  ]);
});

it('names a demotion and a move', () => {
  const events = [
    configuration(1, '123'),
    configuration(2, '12', '3', '123'),
    configuration(3, '12', '3'),
    configuration(4, '12', '3'),
  ];
  const moves = [{ index: logIndex(4), id: '2', url: 'http://b:2' }];
  const listed = mergeNodeEvents(
    buildObservation(threeNodes({ 1: { stats: { events, moves } } }), { knownNodes: [] }, 1_000),
  );
  expect(listed.slice(0, 3).map(({ node, message }) => `${node} ${message}`)).toEqual([
    'node2 moved to http://b:2',
    'node3 became a learner',
    'node3 is leaving the voters',
  ]);
});

it('names the member of the first change since the nodes started', () => {
  const first = (event: ServiceEvent, voters: string, learners = '') => {
    const membersBeforeEvents = { voters: toIds(voters), oldVoters: null, learners: toIds(learners) };
    return listEventsAfter({ membersBeforeEvents }, [event]);
  };

  expect(first(configuration(2, '123', '4'), '123')).toEqual(['node4|was added as a learner']);
  expect(first(configuration(2, '123'), '123', '4')).toEqual(['node4|was removed']);
  // A node that joins has no configuration before its first.
  expect(first(configuration(2, '123'), '')).toEqual(['|members are now node1, node2, node3']);
});

it('ignores the earlier members of a node that started after the first change', () => {
  const membersBeforeEvents = { voters: toIds('123'), oldVoters: null, learners: toIds('45') };
  const [first, second] = [configuration(2, '123', '45'), configuration(3, '123', '4')];
  const results = threeNodes({
    1: { stats: { events: [second], membersBeforeEvents } },
    2: { stats: { events: [first, second], membersBeforeEvents: { ...membersBeforeEvents, learners: toIds('4') } } },
  });

  const events = mergeNodeEvents(buildObservation(results, { knownNodes: [] }, 1_000));

  expect(events.map(({ message }) => message)).toEqual(['was removed', 'was added as a learner']);
});

it('names every member of a change of several', () => {
  expect(listEvents(configuration(1, '124', '3', '123'), configuration(2, '124', '3'))).toEqual([
    'node4|is becoming a voter; node3 is leaving the voters',
    'node4|became a voter; node3 became a learner',
  ]);
});

it('drops a change that was rolled back, and shows the one that took its index', () => {
  const at = (atMs: number, event: ServiceEvent) => ({ ...event, atMs });
  const events = listEvents(
    configuration(5, '123', '4'),
    configuration(9, '123'),
    at(10, configuration(5, '123', '4')),
    at(11, configuration(9, '1234', '', '123')),
  );

  expect(events.filter((event) => event.startsWith('node4'))).toEqual([
    'node4|was added as a learner',
    'node4|is becoming a voter',
  ]);
  expect(events).toContain('node1|rolled back a membership change');
});

it.each([
  [3_600_000, [-3_600_000]],
  [null, []],
])('dates an election that only a new node still lists by its winner, who has led for %s ms', (leaderForMs, dates) => {
  const atMs = 5_000_000;
  const old = { stats: { atMs, leaderForMs, events: [configuration(atMs - 9_000, '123')] } };
  const events = [
    { type: 'started', atMs: atMs - 2_000 },
    { type: 'leader', atMs: atMs - 1_000, leaderId: nodeId('1'), term: statusOf('1').term },
  ] as ServiceEvent[];
  const results = threeNodes({ 1: old, 2: old, 3: { stats: { atMs, events } } });
  const elections = mergeNodeEvents(buildObservation(results, { knownNodes: [] }, atMs)).filter(({ message }) =>
    message.startsWith('became leader'),
  );
  expect(elections.map((event) => event.atMs - atMs)).toEqual(dates);
});

it('keeps the date of an election that a node with all of its events has not seen', () => {
  const started = { type: 'started', atMs: 1_000 } as ServiceEvent;
  const elected = { type: 'leader', atMs: 2_000, leaderId: nodeId('1'), term: statusOf('1').term } as ServiceEvent;
  const results = threeNodes({
    1: null,
    2: { stats: { events: [started] } },
    3: { stats: { events: [started, elected] } },
  });
  const events = mergeNodeEvents(buildObservation(results, { knownNodes: [] }, 3_000));
  expect(events.find(({ message }) => message.startsWith('became leader'))?.atMs).toBe(2_000);
});
