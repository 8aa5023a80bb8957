import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { buildEtcdObservation, type DataHash } from '../../../src/operate/etcd/observation.ts';
import { buildEtcdOverview } from '../../../src/operate/etcd/overview.ts';
import { pollMember } from '../../../src/operate/etcd/poll-member.ts';
import { ETCD_REQUESTS } from '../../../src/operate/etcd/requests.ts';
import { CONTEXT } from './rule-context.ts';

const NAMES = ['m1', 'm2', 'm3'];

/** What is said about the members with these hashes, after one of them has raised the alarm. */
function saidAbout(hashes: readonly DataHash[]): string | undefined {
  const members = NAMES.map((name) => {
    return { id: name, name, peerUrls: [], clientUrls: [`http://${name}:2379`], isLearner: false };
  });
  const answers = NAMES.map((name, i) => {
    const index = { term: 2, revision: 62, commitIndex: 9, appliedIndex: 9 };
    const rest = { isLearner: false, dbBytes: 0, dbBytesInUse: 0, errors: ['alarm:CORRUPT '] };
    const status = { id: name, clusterId: 'c', version: '3.5.30', leaderId: 'm3', ...index, ...rest };
    return { url: `http://${name}:2379`, status, members, readings: [], hash: hashes[i] };
  });
  const overview = buildEtcdOverview(buildEtcdObservation(answers, 0), { leaderForMs: null, events: [] }, CONTEXT);
  return overview.problems.find(({ code }) => code === 'states-differ')?.message;
}

it.each([
  [
    'of the same round and revision',
    { generation: 1, revision: '62' },
    'the data of m1 differs from that of the others',
  ],
  ['of an earlier round', { generation: 0, revision: '62' }, 'the data differs between members'],
  ['at another revision', { generation: 1, revision: '61' }, 'the data differs between members'],
])('a hash %s', (_, first, said) => {
  const other = { generation: 1, revision: '62', value: 7 };
  expect(saidAbout([{ ...first, value: 8 }, other, other])).toBe(`Reads and writes are refused: ${said}.`);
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
