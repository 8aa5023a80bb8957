import { expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { buildObservation, type ProbeFailure, type ProbeResult } from '../../../src/operate/health/observation.ts';
import { ClusterEventHistory } from '../../../src/operate/monitor/event-history.ts';
import type { Role } from '../../../src/raft/core/effects.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import type { ServiceEvent, ServiceStats } from '../../../src/raft/stats.ts';
import { member, statusOf } from '../../cli/statuses.ts';
import { latency, statsWith, threeNodes } from './reports.ts';

const OLD_URL = 'http://127.0.0.1:9';
const REMOVED = { stats: { removals: [{ index: logIndex(5), id: '9', url: OLD_URL }] } };

function poll(results: readonly ProbeResult[]) {
  return buildOverview(buildObservation(results, { knownNodes: [] }, 10), { isLocal: false });
}

function listAdvice(results: readonly ProbeResult[]) {
  return poll(results).steps?.flatMap(({ problem, suggestions }) => (problem === undefined ? suggestions : []));
}

const refuse = (url: string): ProbeResult => ({ url, response: { type: 'refused', reason: 'nothing listens' } });

it.each([OLD_URL, 'http://localhost:9'])(
  'the recorded removal at %s takes one line, even while a member is down',
  (url) => {
    const expected = [`${url.slice('http://'.length)} was removed. Drop it from your list of servers.`];
    expect(listAdvice([...threeNodes({ 2: REMOVED }), refuse(url)])).toEqual(expected);
    expect(listAdvice([...threeNodes({ 2: REMOVED, 3: null }), refuse(url)])).toEqual(expected);
  },
);

it('an address without that record, or from before a recovery, may still have writes', () => {
  const recoveredFrom = {
    clusterId: 'old',
    successorId: 'new',
    lastIndex: 1,
    lastTerm: 1,
    members: [{ id: '9', url: OLD_URL }],
  };
  const recovered = threeNodes({ 2: REMOVED }).map((each) =>
    each.response.type === 'report'
      ? { ...each, response: { ...each.response, report: { ...each.response.report, recoveredFrom } } }
      : each,
  );
  const warning = expect.stringContaining('may have writes');
  expect(listAdvice([...threeNodes({ 2: REMOVED }), refuse('http://127.0.0.1:8')])).toContainEqual(warning);
  expect(listAdvice([...recovered, refuse(OLD_URL)])).toContainEqual(warning);
});

it('an outdated record does not call a member removed', () => {
  const outdated = { stats: { removals: [{ index: logIndex(5), id: '3', url: OLD_URL }] } };
  expect(listAdvice([...threeNodes({ 2: outdated }), refuse(OLD_URL)])?.join()).not.toContain('was removed');
});

it('another cluster at a retired address is reported as at any other', () => {
  const report = { status: statusOf('7', { clusterId: 'other' }), stats: statsWith() };
  const other: ProbeResult = { url: OLD_URL, response: { type: 'report', report } };
  const { problems } = poll([...threeNodes({ 2: REMOVED }), other]);
  expect(problems.map(({ code }) => code)).toContain('other-cluster');
  expect(problems).toEqual(poll([...threeNodes(), other]).problems);
});

const elect = (id: string, number: number) =>
  ({ atMs: number, type: 'leader', leaderId: nodeId(id), term: term(number) }) as const;
const configure = (voters: string, oldVoters?: string) =>
  ({
    atMs: 1,
    type: 'configuration',
    index: logIndex(5),
    voters: [...voters].map(nodeId),
    oldVoters: oldVoters ? [...oldVoters].map(nodeId) : null,
    learners: [],
  }) as const;

it.each([
  ['a requested transfer', 999, [], '1', true],
  ['a requested transfer', 1_000, [], '1', undefined],
  ['a requested transfer', null, [], '1', undefined],
  ['a transfer to another node', 100, [], '3', undefined],
  ['the removal of the leader', 100, [configure('13')], undefined, true],
  ['the unfinished removal of the leader', 100, [configure('13', '123')], undefined, undefined],
  ['the removal of a follower', 100, [configure('12')], undefined, undefined],
  ['nothing', 100, [], undefined, undefined],
])('after %s, a gap of %s ms is judged', (_, lengthMs, changes, target, isHandOver) => {
  const electionsWon = [{ term: term(2), votes: [], gap: { lengthMs, toMs: 2 } }];
  const winner = {
    stats: { electionTimeoutMs: 1_000, electionsWon, events: [elect('2', 1), ...changes, elect('1', 2)] },
  };
  const oldLeader = { stats: { transfers: target === undefined ? [] : [{ term: term(2), target: nodeId(target) }] } };
  const history = new ClusterEventHistory();

  history.update(poll(threeNodes({ 1: winner, 2: oldLeader })));
  const events = history.update(poll(threeNodes({ 1: winner })));

  expect(events.find((event) => event.term === 2)?.isHandOver).toBe(isHandOver);
});

const STARTED = { atMs: 0, type: 'started' } as const;
const changeRole = (atMs: number, number: number, previous: Role, role: Role) =>
  ({ atMs, type: 'role', term: term(number), previous, role, reason: 'why' }) as const;
const LED = [STARTED, changeRole(1, 1, 'candidate', 'leader'), elect('2', 1)];
const STEPPED_DOWN = changeRole(1.5, 1, 'leader', 'follower');

/** Polls after node1 has succeeded node2. `oldLeader` is the events of node2, or why it gives no report. */
function pollSuccession(
  oldLeader: readonly ServiceEvent[] | ProbeFailure,
  previous: Role = 'follower',
  lengthMs = 200,
) {
  const electionsWon = [{ term: term(2), votes: [], gap: { lengthMs, toMs: 2 } }];
  const events = [elect('2', 1), changeRole(2, 2, previous, 'candidate'), elect('1', 2)];
  const results = threeNodes({
    1: { stats: { electionTimeoutMs: 1_000, electionsWon, events } },
    2: 'type' in oldLeader ? null : { stats: { events: oldLeader } },
  });
  return poll(results.map((each, i) => (i === 1 && 'type' in oldLeader ? { ...each, response: oldLeader } : each)));
}

const EXITED = { type: 'refused', reason: 'nothing listens' } as const;
const SILENT = { type: 'silent', reason: 'no answer' } as const;

it.each([
  ['has exited', [pollSuccession(EXITED)], true],
  ['has restarted', [pollSuccession([STARTED, elect('1', 2)])], true],
  ['has restarted, and led again', [pollSuccession([STARTED, changeRole(3, 3, 'candidate', 'leader')])], true],
  ['was silent before its exit', [pollSuccession(LED), pollSuccession(SILENT), pollSuccession(EXITED)], true],
  ['has exited a timeout before', [pollSuccession(EXITED, 'follower', 1_000)], undefined],
  ['has crashed', [pollSuccession(EXITED, 'pre-candidate')], undefined],
  ['is silent', [pollSuccession(SILENT)], undefined],
  ['was sick', [pollSuccession([...LED, STEPPED_DOWN])], undefined],
  ['was sick, and has dropped its oldest events', [pollSuccession([elect('1', 2)])], undefined],
  ['was sick, and exited later', [pollSuccession([...LED, STEPPED_DOWN]), pollSuccession(EXITED)], undefined],
])('judges the gap after a leader that %s', (_, overviews, isHandOver) => {
  const history = new ClusterEventHistory();

  const events = overviews.map((overview) => history.update(overview)).at(-1);

  const election = events?.find((event) => event.term === 2);
  expect(election?.gap).toBeDefined();
  expect(election?.isHandOver).toBe(isHandOver);
});

it.each([
  ['has crashed', [pollSuccession(EXITED, 'pre-candidate', 45)], true],
  ['has crashed and restarted', [pollSuccession([STARTED, elect('1', 2)], 'pre-candidate', 45)], true],
  ['has crashed, like its successor', [pollSuccession(EXITED, 'pre-candidate', 45), poll(threeNodes())], true],
  ['is paused', [pollSuccession(SILENT, 'pre-candidate', 1_200)], true],
  ['was sick', [pollSuccession([...LED, STEPPED_DOWN], 'follower', 45)], true],
  ['was stopped cleanly', [pollSuccession(EXITED, 'follower', 45)], undefined],
  ['is being stopped cleanly', [pollSuccession(SILENT, 'follower', 45)], undefined],
])('knows whether a failure ended the term of a leader that %s', (_, overviews, isUnplanned) => {
  const history = new ClusterEventHistory();

  const events = overviews.map((overview) => history.update(overview)).at(-1);

  expect(events?.find((event) => event.term === 2)?.isUnplanned).toBe(isUnplanned);
});

it('a node that still runs raises no alarm once its removal is committed', () => {
  const peer = { id: nodeId('3'), lastContactMs: 5, roundTrip: latency(1).recent, lagMs: null, snapshotBytes: null };
  const lostContact = {
    atMs: 2,
    type: 'role',
    role: 'pre-candidate',
    previous: 'follower',
    term: term(1),
    reason: '',
  } as const;
  const listAlarms = (removals: ServiceStats['removals']) => {
    const members = ['1', '2'].map((id) => member(id));
    const { problems, events } = poll(
      threeNodes({
        1: { status: { lastIndex: 5_009, members }, stats: { peers: [peer], removals, events: [configure('12')] } },
        2: { status: { lastIndex: 5_009, members } },
        3: { status: { members }, stats: { events: [elect('1', 1), lostContact] } },
      }),
    );
    return [...problems, ...events].flatMap(({ message }) => /gets no entries|lost contact/.exec(message) ?? []);
  };

  expect(listAlarms([])).toEqual(['gets no entries', 'lost contact']);
  expect(listAlarms([{ index: logIndex(5), id: '3', url: 'http://node-3' }])).toEqual([]);
});
