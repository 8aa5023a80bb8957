import { expect, it } from 'vitest';
import { buildOverview } from '../../../src/operate/health/build-overview.ts';
import { findVerdictError } from '../../../src/operate/health/describe-overview.ts';
import { buildObservation } from '../../../src/operate/health/observation.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { member } from '../../cli/statuses.ts';
import { latency, statsWith, threeNodes } from './reports.ts';

const KNOWN = ['1', '2', '3'].map((id) => ({ id, name: `node${id}`, url: `http://node-${id}` }));
const FULL = { stats: { disk: { ...statsWith().disk, isAlmostFull: true } } };

function overviewOf(answers: ReturnType<typeof threeNodes>) {
  return buildOverview(buildObservation(answers, { knownNodes: KNOWN }, 0), { isLocal: true });
}

/** The leader's stats if node 2 lacks entries of this age. */
function withLag(lagMs: number) {
  const peer = { lastContactMs: 5, roundTrip: latency(1).recent, snapshotBytes: null };
  return {
    stats: {
      peers: [
        { ...peer, id: nodeId('2'), lagMs },
        { ...peer, id: nodeId('3'), lagMs: 0 },
      ],
    },
  };
}

it('a full disk counts as a failure, because its node confirms no writes', () => {
  expect(overviewOf(threeNodes({ 2: FULL }))).toMatchObject({ writes: 'accepted', toleratedFailures: 0 });
  expect(overviewOf(threeNodes({ 2: FULL, 3: null }))).toMatchObject({ writes: 'refused', canWrite: false });
});

it('so does a node that lacks more than clients wait for', () => {
  const behind = { 1: withLag(13_000), 2: { status: { lastIndex: 0 } } };
  expect(overviewOf(threeNodes(behind))).toMatchObject({ writes: 'accepted', toleratedFailures: 0 });

  const alone = overviewOf(threeNodes({ ...behind, 3: null }));
  expect(alone).toMatchObject({ writes: 'refused', canWrite: false });
  expect(alone.problems.map(({ message }) => message)).toContainEqual(
    expect.stringMatching(/^node2 is \d+ entries behind \(13 s\)\. Writes are waiting for it\.$/),
  );

  expect(overviewOf(threeNodes({ 1: withLag(3_000) }))).toMatchObject({ toleratedFailures: 1 });
});

it.each<[string | undefined, string, Parameters<typeof threeNodes>[0]]>([
  [undefined, 'a minority is down', { 3: null }],
  [undefined, 'a minority has a full disk', { 2: FULL }],
  [undefined, 'the store is nearly full', { 1: { stats: { state: { bytes: 99, bytesMax: 100 } } } }],
  ['state-full', 'the store is full', { 1: { stats: { state: { bytes: 101, bytesMax: 100 } } } }],
  ['disk-full', 'a majority has a full disk or is down', { 2: FULL, 3: null }],
  ['no-leader', 'a majority is far behind or down', { 1: withLag(13_000), 2: { status: { lastIndex: 0 } }, 3: null }],
])('under a leader, the verdict is the error %s if %s', (code, _, changes) => {
  const overview = overviewOf(threeNodes(changes));
  expect([overview.leader, findVerdictError(overview)]).toEqual(['1', code]);
});

it('a node whose certificate is refused is not there when another one fails', () => {
  const answers = threeNodes().map((each) =>
    each.url === 'http://node-2'
      ? { url: each.url, response: { type: 'forbidden', reason: 'its certificate has expired' } as const }
      : each,
  );
  expect(overviewOf(answers)).toMatchObject({ writes: 'accepted', toleratedFailures: 0 });
});

/** The overview if the leader says that it hears nobody. Node 3 follows none. */
function overviewUnheard(leaderForMs: number, lastContactMs: number) {
  const members = ['1', '2', '3'].map((id) => member(id, { isHeard: id === '1' }));
  const peer = { lastContactMs, roundTrip: latency(1).recent, snapshotBytes: null, lagMs: 0 };
  const peers = ['2', '3'].map((id) => ({ ...peer, id: nodeId(id) }));
  const leader = { status: { members }, stats: { leaderForMs, peers } };
  return overviewOf(threeNodes({ 1: leader, 3: { status: { leaderId: null } } }));
}

it('a new leader has the votes of a majority, although it has not heard from the others yet', () => {
  expect(overviewUnheard(500, 5_000)).toMatchObject({ writes: 'accepted', problems: [] });
  expect(overviewUnheard(5_000, 5_000)).toMatchObject({ writes: 'refused' });
});

it('a leader that is short of CPU may not have read yet what a follower has sent', () => {
  expect(overviewUnheard(60_000, 400)).toMatchObject({ writes: 'accepted' });
});

it('does not blame followers for the entries that a cut-off leader cannot send them', () => {
  const answers = threeNodes({ 1: withLag(2_100), 2: { status: { lastIndex: 0 } } });
  const userCuts = ['2', '3'].map((id) => ({ from: 'http://node-1', to: `http://node-${id}` }));
  const { problems } = buildOverview(buildObservation(answers, { knownNodes: KNOWN, userCuts }, 0), { isLocal: true });
  expect(problems).toMatchObject([{ code: 'partition', nodes: ['node1'] }]);
});
