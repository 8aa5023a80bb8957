import { expect, it } from 'vitest';
import {
  buildEtcdObservation,
  type DataHash,
  type EtcdMember,
  type MemberPollResult,
} from '../../../../src/foreign/etcd/live/observation.ts';
import { buildEtcdOverview } from '../../../../src/foreign/etcd/live/overview.ts';
import { pollMember } from '../../../../src/foreign/etcd/live/poll-member.ts';
import { ETCD_REQUESTS } from '../../../../src/foreign/etcd/live/requests.ts';
import { encodeUtf8 } from '../../../../src/lib/bytes.ts';
import { findVerdictError } from '../../../../src/operate/health/describe-overview.ts';
import { CONTEXT } from './rule-context.ts';

const NAMES = ['m1', 'm2', 'm3'];

/** Builds the overview of a cluster with an alarm. The members with a hash are running, and the last of them is the leader. */
function observeAlarm(hashes: readonly DataHash[], error = 'alarm:CORRUPT ', size = hashes.length, learner = '') {
  const members = NAMES.slice(0, size).map((name, i) => {
    return { id: String(i + 1), name, peerUrls: [], clientUrls: [`http://${name}:2379`], isLearner: name === learner };
  });
  const answers = members.map(({ id, name }, i) => {
    const index = { term: 2, revision: 62, commitIndex: 9, appliedIndex: 9 };
    const rest = { isLearner: false, dbBytes: 0, dbBytesInUse: 0, errors: [error] };
    const status = { id, clusterId: 'c', version: '3.5.30', leaderId: String(hashes.length), ...index, ...rest };
    const result = { url: `http://${name}:2379`, readings: [] };
    return i < hashes.length ? { ...result, status, members, hash: hashes[i] } : result;
  });
  const etcdctl = (targets: readonly EtcdMember[], command: string) => `${targets.map(({ name }) => name)}: ${command}`;
  const history = { leaderForMs: null, events: [] };
  return buildEtcdOverview(buildEtcdObservation(answers, 0), history, { ...CONTEXT, etcdctl });
}

function diagnoseAlarm(...args: Parameters<typeof observeAlarm>) {
  return observeAlarm(...args).problems.find(({ code }) => code === 'states-differ' || code === 'state-full');
}

it.each([
  ['of the same round and revision', { generation: 1, revision: '62' }, "m1's data differs from the other members'"],
  ['of an earlier round', { generation: 0, revision: '62' }, 'the data differs between members'],
  ['at another revision', { generation: 1, revision: '61' }, 'the data differs between members'],
])('a hash %s', (_, first, said) => {
  const other = { generation: 1, revision: '62', value: 7 };
  expect(diagnoseAlarm([{ ...first, value: 8 }, other, other])?.message).toBe(`Reads and writes are refused: ${said}.`);
});

const HASH = { generation: 1, revision: '62', value: 7 };

it.each([
  ['CORRUPT', 'damaged'],
  ['NOSPACE', 'state-full'],
])('with a %s alarm, the verdict is the error %s', (alarm, code) => {
  expect(findVerdictError(observeAlarm([HASH, HASH, HASH], `memberID:1 alarm:${alarm} `))).toBe(code);
});

it.each([
  ['its only member', [HASH], 'memberID:1 alarm:CORRUPT ', 'm1'],
  ['a removed member, if the others agree', [HASH, HASH, HASH], 'memberID:9 alarm:CORRUPT ', 'm3'],
])('replaces no member for the alarm of %s', (_, hashes, error, leader) => {
  expect(diagnoseAlarm(hashes, error)?.suggestions.slice(1)).toEqual([`${leader}: alarm disarm`]);
});

it("does not just clear a removed member's alarm while another member cannot be checked", () => {
  expect(diagnoseAlarm([HASH, HASH], 'memberID:9 alarm:CORRUPT ', 3)?.message).toContain('the data differs');
  expect(diagnoseAlarm([HASH, HASH], 'memberID:9 alarm:NOSPACE ', 3)?.message).toContain('has reached its quota');
});

it('sends the replacement of the only running member to another one', () => {
  expect(diagnoseAlarm([HASH], 'memberID:1 alarm:CORRUPT ', 3)?.suggestions).toContain('m3: member remove 1');
});

it('sends no command to a full learner, and defragments it offline before the alarm is cleared', () => {
  expect(diagnoseAlarm([HASH, HASH, HASH], 'memberID:1 alarm:NOSPACE ', 3, 'm1')?.suggestions.slice(0, 5)).toEqual([
    expect.stringMatching(/^m3: snapshot save .* && m3: compact /),
    'm2,m3: defrag',
    expect.stringMatching(/^On m1, a learner, stop etcd.* etcdutl defrag --data-dir DIR$/),
    'On m1, start etcd again.',
    'm3: alarm disarm',
  ]);
});

it('replaces a corrupt leader through a voter, although a learner is listed after it', () => {
  expect(diagnoseAlarm([HASH, HASH, HASH], 'memberID:3 alarm:CORRUPT ', 3, 'm2')?.suggestions).toEqual(
    expect.arrayContaining(['m1: member remove 3', expect.stringMatching(/^m1,m3: endpoint hashkv/)]),
  );
});

it('a hash is asked for again in the next round, and forgotten with the alarm', async () => {
  let hash = 0;
  let errors = ['alarm:CORRUPT '];
  const client: Parameters<typeof pollMember>[0] = {
    getCertificateValidity: () => undefined,
    send: async (_, { path }) => {
      const header = { member_id: '1', cluster_id: '2', revision: '62' };
      const body = path === ETCD_REQUESTS.hash.path ? { header, hash: ++hash } : { header, version: '3.5.30', errors };
      return { type: 'answered', status: 200, headers: {}, body: encodeUtf8(JSON.stringify(body)) };
    },
  };
  const ask = (before: Parameters<typeof pollMember>[2], hashRound: number) =>
    pollMember(client, 'http://m1', before, {
      timeoutMs: 1_000,
      metricsMaxAgeMs: 0,
      hashGeneration: hashRound,
    });
  const first = await ask(undefined, 1);
  expect(first.hash).toEqual({ generation: 1, revision: '62', value: 1 });
  expect((await ask(first, 1)).hash).toEqual(first.hash);
  expect((await ask(first, 2)).hash).toEqual({ generation: 2, revision: '62', value: 2 });
  errors = [];
  expect((await ask(first, 1)).hash).toBeUndefined();
});

type Progress = readonly [commitIndex: number, appliedIndex: number, revision: number, leader?: string];

/** Polls a member once for each item of `progress`. No alarm is active. */
async function pollRepeatedly(id: string, progress: readonly Progress[]): Promise<MemberPollResult> {
  const url = `http://m${id}`;
  const members = NAMES.map((name, i) => ({ ID: String(i + 1), name, clientURLs: [`http://${name}`] }));
  let result: MemberPollResult = { url, readings: [] };
  for (const [raftIndex, raftAppliedIndex, revision, leader = '1'] of progress) {
    const header = { member_id: id, cluster_id: '2', revision };
    const raftTerm = leader === '1' ? 3 : 2;
    const json = { header, version: '3.5.30', leader, raftTerm, raftIndex, raftAppliedIndex, members };
    const response = { type: 'answered', status: 200, headers: {}, body: encodeUtf8(JSON.stringify(json)) } as const;
    const client = { getCertificateValidity: () => undefined, send: async () => response };
    result = await pollMember(client, url, result, { timeoutMs: 1_000, metricsMaxAgeMs: 0, hashGeneration: 0 });
  }
  return result;
}

const stayAt = (...progress: Progress) => [progress, progress];

/** m1 leads. It and m2 are idle at entry 9 and revision 62. */
async function findDivergence(progressOfM3: readonly Progress[]) {
  const results = await Promise.all(
    [stayAt(9, 9, 62), stayAt(9, 9, 62), progressOfM3].map((each, i) => pollRepeatedly(String(i + 1), each)),
  );
  const overview = buildEtcdOverview(buildEtcdObservation(results, 0), { leaderForMs: null, events: [] }, CONTEXT);
  return overview.problems.find(({ code }) => code === 'states-differ');
}

it('idle members with different revisions have diverged, and the minority is not discarded', async () => {
  const problem = await findDivergence(stayAt(9, 9, 70));

  expect(problem?.message).toContain('the revision is 62 on m1 and m2, 70 on m3.');
  expect(problem?.suggestions).toContain('raft log diff --keys etcd-revision-62.db etcd-revision-70.db');
  expect(problem?.suggestions.join()).not.toContain('member remove');
});

it.each<readonly [string, readonly Progress[]]>([
  ['agrees', stayAt(9, 9, 62)],
  ['lags', stayAt(8, 8, 61)],
  ['is stuck applying the next entry', stayAt(10, 9, 63)],
  ['applied an entry while it built its status', [...stayAt(8, 8, 61), [9, 9, 61]]],
  ['was polled only once', [[9, 9, 61]]],
  ['follows another leader', stayAt(9, 9, 70, '3')],
])('a member that %s is not reported as diverged', async (_, progress) => {
  expect(await findDivergence(progress)).toBeUndefined();
});
