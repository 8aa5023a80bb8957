import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { recordedOverview } from './recordings.ts';

const HEALTHY = ['accepted', 1, []] as const;

/** What is said about each recording of a real cluster: writes, how many members can fail, and the problems. */
const EXPECTED: Readonly<Record<string, readonly [string, number, readonly string[]]>> = {
  healthy: HEALTHY,
  tls: HEALTHY,
  'version-3.4': HEALTHY,
  'auth-root': HEALTHY,
  // Only /metrics and /health answer.
  'auth-no-token': HEALTHY,
  'auth-certificate-with-name': HEALTHY,
  'tls-no-client-certificate': ['unknown', 0, ['no-quorum: No member answers']],
  'follower-down': ['accepted', 0, ['node-down: m1 does not answer: nothing listens at 127.0.0.1:48010']],
  'leader-killed': ['accepted', 0, ['node-down: m3 does not answer: nothing listens at 127.0.0.1:48030']],
  'follower-paused': ['accepted', 0, ['node-paused: m1 accepts connections, but does not answer.']],
  'leader-paused': ['accepted', 0, ['node-paused: m2 accepts connections, but does not answer.']],
  'two-of-three-down': ['refused', 0, ['no-quorum: Writes are not possible: m1 and m3 do not answer']],
  'version-mixed-after-auth-status': ['refused', 0, ['no-quorum: Writes are not possible: m2 and m3 do not answer']],
  nospace: ['refused', 0, ['state-full: Writes are refused: the database of m1 has reached its quota of 17 MB.']],
  'needs-defrag': [
    'refused',
    0,
    ['state-full: Writes are refused: the database of m1 has reached its quota of 17 MB.'],
  ],
  fragmented: ['accepted', 1, ['unused-space: m1, m2 and m3 could free up to 127 of 127 MB.']],
  'corrupt-alarm': [
    'refused',
    0,
    ['states-differ: Reads and writes are refused: the data of m1 differs from that of the others.'],
  ],
  'slow-disk-follower': ['accepted', 1, ['slow-disk: The disk of m1 is slow: a write takes 128 to 256 ms.']],
  'slow-disk-leader': ['accepted', 1, ['slow-disk: The disk of m3, the leader, is slow: a write takes 128 to 256 ms.']],
  learner: ['accepted', 1, ['learner-ready: m4 has caught up, but does not vote yet.']],
  'learner-not-started': [
    'accepted',
    1,
    ['change-stuck: The member at http://127.0.0.1:48041 was added, but has never started.'],
  ],
  'added-not-started': [
    'accepted',
    0,
    [
      'change-stuck: The member at http://127.0.0.1:48021 was added, but has never started.',
      'unused-space: m3 could free 120 of 123 MB.',
    ],
  ],
};

describe('a recorded cluster of etcd', () => {
  it.each(Object.entries(EXPECTED))('%s', async (situation, [writes, tolerated, problems]) => {
    const overview = await recordedOverview(situation);
    expect([overview.writes, overview.toleratedFailures]).toEqual([writes, tolerated]);
    const said = overview.problems.map(({ code, message }) => `${code}: ${message}`);
    expect(said.map((text, i) => text.slice(0, problems[i]?.length))).toEqual(problems);
  });

  it('is expected to say something about each recording', () => {
    const recorded = readdirSync(join(import.meta.dirname, '../../fixtures/etcd-live'));
    expect(recorded.sort()).toEqual(Object.keys(EXPECTED).sort());
  });
});

describe('the commands for a recorded cluster', () => {
  const commandsFor = async (situation: string) =>
    (await recordedOverview(situation)).problems[0]?.suggestions.filter((text) => text.startsWith('etcdctl'));
  const at = (...members: readonly number[]) =>
    `etcdctl --endpoints=${members.map((n) => `http://127.0.0.1:480${n}0`).join(',')}`;

  it('free a full database in this order, the leader last', async () => {
    expect(await commandsFor('nospace')).toEqual([
      `${at(1)} compact --physical 151`,
      `${at(1, 2, 3)} defrag`,
      `${at(3)} alarm disarm`,
    ]);
  });

  it('replace a member whose data differs, then accept writes again', async () => {
    expect(await commandsFor('corrupt-alarm')).toEqual([
      `${at(1, 2, 3)} endpoint hashkv   # compares them`,
      `${at(3)} member remove f5f66d92905e6606`,
      `${at(3)} member add m1 --peer-urls=http://127.0.0.1:48011`,
      `${at(3)} alarm disarm   # at last: writes are accepted again`,
    ]);
  });

  it('move the leader away from a slow disk, sent to the leader', async () => {
    expect(await commandsFor('slow-disk-leader')).toEqual([`${at(3)} move-leader f5f66d92905e6606   # to m1`]);
  });
});
