import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { renderClusterStatus } from '../../../support/piped.ts';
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
  'follower-down': ['accepted', 0, ['node-down: m1 does not answer: nothing is listening at 127.0.0.1:48010']],
  'leader-killed': ['accepted', 0, ['node-down: m3 does not answer: nothing is listening at 127.0.0.1:48030']],
  'follower-paused': ['accepted', 0, ['node-paused: m1 accepts connections, but does not answer.']],
  'leader-paused': ['accepted', 0, ['node-paused: m2 accepts connections, but does not answer.']],
  'two-of-three-down': ['refused', 0, ['no-quorum: Writes are not possible: m1 and m3 do not answer']],
  'version-mixed-after-auth-status': ['refused', 0, ['no-quorum: Writes are not possible: m2 and m3 do not answer']],
  nospace: ['refused', 0, ["state-full: Writes are refused: m1's database has reached its 17 MB quota."]],
  'needs-defrag': ['refused', 0, ["state-full: Writes are refused: m1's database has reached its 17 MB quota."]],
  fragmented: ['accepted', 1, ['unused-space: m1, m2 and m3 could free up to 127 of 127 MB.']],
  'corrupt-alarm': [
    'refused',
    0,
    ["states-differ: Reads and writes are refused: m1's data differs from the other members'."],
  ],
  'slow-disk-follower': ['accepted', 1, ['slow-disk: fsync on m1 takes 128 to 256 ms: its disk is slow.']],
  'slow-disk-leader': ['accepted', 1, ['slow-disk: fsync on m3, the leader, takes 128 to 256 ms: its disk is slow.']],
  '3.6-healthy-idle': HEALTHY,
  '3.6-healthy-writes': HEALTHY,
  '3.6-followers-cut': ['accepted', 0, ['partition: m1 and m3 receive no messages from each other.']],
  '3.6-follower-down': ['accepted', 0, ['node-down: m2 does not answer']],
  '3.6-nospace-freed': ['refused', 0, ['state-full: Writes are still refused, although m1 has space again.']],
  '3.7-healthy-idle': HEALTHY,
  '3.7-healthy-writes': HEALTHY,
  '3.7-followers-cut': ['accepted', 0, ['partition: m2 and m3 receive no messages from each other.']],
  '3.7-follower-down': ['accepted', 0, ['node-down: m1 does not answer']],
  '3.7-nospace-freed': ['refused', 0, ['state-full: Writes are still refused, although m2 has space again.']],
  'mixed-3.6-3.7-healthy': ['accepted', 1, ['versions-differ: The members run different versions']],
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

  it('ends the message about a lost quorum with the size of a quorum', async () => {
    const [problem] = (await recordedOverview('two-of-three-down')).problems;
    expect(problem?.message).toMatch(/\d\. A quorum needs 2 of 3 voters\.$/);
    expect(problem?.suggestions).toContain('On m1 and m3, start etcd again.');
  });

  it('is expected to say something about each recording', () => {
    const recorded = readdirSync(join(import.meta.dirname, '../../fixtures/etcd-live'));
    expect(recorded.sort()).toEqual(Object.keys(EXPECTED).sort());
  });
});

describe('keep-alives', () => {
  it.each(['3.6', '3.7'])('of %s show a cut in the first two readings', async (version) => {
    const countProblems = async (name: string) =>
      (await recordedOverview(`${version}-${name}`, { moments: ['a', 'b'] })).problems.length;
    expect([await countProblems('healthy-idle'), await countProblems('followers-cut')]).toEqual([0, 1]);
  });

  it('are not counted if one member has an unknown version, and the report says so', async () => {
    const edit = (text: string) => text.replace('"version": "3.7.1"', '"version": "3.8.0"');
    const overview = await recordedOverview('3.7-followers-cut', { edit });
    expect(overview.problems.map(({ code }) => code)).toEqual(['versions-differ']);
    expect(renderClusterStatus(overview)).toContain('were not checked: raft does not know etcd 3.8.0.');
  });

  it('prove nothing if they are smaller than expected at the leader too', async () => {
    const edit = (text: string) => text.replaceAll('3.7.1', '3.6.14');
    expect((await recordedOverview('3.7-healthy-idle', { edit })).problems).toEqual([]);
  });
});

describe('the commands for a recorded cluster', () => {
  const commandsFor = async (situation: string) =>
    (await recordedOverview(situation)).problems[0]?.suggestions.filter((text) => text.startsWith('etcdctl'));
  const at = (...members: readonly number[]) =>
    `etcdctl --endpoints=${members.map((n) => `http://127.0.0.1:480${n}0`).join(',')}`;

  it('free a full database in this order, the leader last', async () => {
    expect(await commandsFor('nospace')).toEqual([
      `${at(1)} snapshot save etcd-$(date +%Y%m%d-%H%M%S).db && ${at(1)} compact --physical 151   # saves a backup, then deletes the history of all keys`,
      `${at(1, 2, 3)} defrag`,
      `${at(3)} alarm disarm`,
    ]);
  });

  it("only clear a removed member's alarm, unless another member is full", async () => {
    const edit = (text: string) => text.replaceAll(/memberID:\d+/g, 'memberID:1');
    const [freed] = (await recordedOverview('3.6-nospace-freed', { edit })).problems;
    expect(freed?.message).toContain('although every member has space');
    expect(freed?.suggestions).toEqual([expect.stringMatching(/ alarm disarm$/)]);

    const [full] = (await recordedOverview('nospace', { edit })).problems;
    expect(full?.suggestions[0]).toContain('compact --physical');
  });

  it('replace a member whose data differs, then accept writes again', async () => {
    expect(await commandsFor('corrupt-alarm')).toEqual([
      `${at(1, 2, 3)} endpoint hashkv   # compares them`,
      `${at(3)} member remove f5f66d92905e6606`,
      `${at(3)} member add m1 --peer-urls=http://127.0.0.1:48011`,
      `${at(3)} alarm disarm   # last step: allows writes again`,
    ]);
  });

  it('move the leader away from a slow disk, sent to the leader', async () => {
    expect(await commandsFor('slow-disk-leader')).toEqual([`${at(3)} move-leader f5f66d92905e6606   # to m1`]);
  });
});
