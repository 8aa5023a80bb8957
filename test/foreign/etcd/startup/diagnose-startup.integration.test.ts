import { spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { openMember } from '../../../../src/foreign/etcd/member.ts';
import { isDatabaseMismatched } from '../../../../src/foreign/etcd/startup/member-files.ts';
import { listUpgradeWarnings } from '../../../../src/foreign/etcd/startup/upgrade-warnings.ts';
import { checkStateFile } from '../../../../src/foreign/open/state-file.ts';
import { createLogSource } from '../../../../src/inspect/log/create-source.ts';
import { createServerFiles } from '../../../../src/inspect/log/foreign/server-files.ts';
import type { VerifyOutcome } from '../../../../src/inspect/log/log-source.ts';
import { locateAnyLog } from '../../../../src/inspect/open/locate-any.ts';
import { requirePresent } from '../../../../src/lib/assert.ts';
import { TempDir } from '../../../inspect/temp-dir.ts';
import { requireProgram } from '../../../support/programs.ts';
import { field, KUBERNETES_MEMBER_ID, message, WalWriter } from '../../support/etcd-wal.ts';
import { unpackFixture } from '../../support/fixtures.ts';

const FIXTURES = join(import.meta.dirname, '../../fixtures/etcd');
const WAL = 'member/wal/0000000000000000-0000000000000000.wal';

async function verify(directory: string): Promise<VerifyOutcome> {
  const reports = createLogSource(await locateAnyLog(directory)).verify();
  for (;;) {
    const { done, value } = await reports.next();
    if (done === true) return value;
  }
}

/** Verifies a member that has only a log, with these commands and a snapshot record after the first. */
async function verifyCommands(first: Uint8Array, ...others: readonly Uint8Array[]): Promise<VerifyOutcome> {
  await using dir = await TempDir.make();
  const writer = new WalWriter().begin().snapshot(0, 0).entry(1, 1, first).snapshot(1, 1);
  for (const [i, command] of others.entries()) writer.entry(i + 2, 1, command);
  await dir.write(WAL, writer.state(1, others.length + 1).file());
  return await verify(dir.path);
}

const setVersion = (version: string) => field(1300, field(1, Buffer.from(version)));

describe('without a snapshot file and a database', () => {
  it('etcd 3.6 replays its log, and 3.7 fails', async () => {
    expect((await verify(join(FIXTURES, 'no-snap-3.6'))).verdict).toBe('etcd 3.6 would start and serve.');
    expect((await verify(join(FIXTURES, 'no-snap-3.7'))).failure).toContain('failed to recover v3 backend');
  });

  it('no error is quoted for a purged log, which does not show the version', async () => {
    await using dir = await TempDir.make();
    const log = new WalWriter().begin().put(9, 2).snapshot(9, 2).state(2, 9).file();
    await dir.write('member/wal/0000000000000001-0000000000000009.wal', log);
    expect((await verify(dir.path)).failure).toMatch(/^etcd would not start, because [^"]+$/);
  });

  it('an unknown version gets the rule of neither', async () => {
    const { ok, verdict, notChecked } = await verifyCommands(setVersion('3.9.0'), field(999, message(1n)));
    expect([ok, verdict]).toEqual([true, expect.not.stringContaining('would start')]);
    expect(notChecked).toContain('which snapshot etcd loads (version 3.9 is not known)');
  });
});

describe('a member with intact files', () => {
  const alarm = (action: bigint, type: bigint) => field(10, message(action, 0x1234n, type));

  it.each([
    ['a NOSPACE alarm', [alarm(1n, 1n)], /refuse writes/],
    ['a CORRUPT alarm', [alarm(1n, 2n)], /CORRUPT alarm for this member/],
    ['an entry that cannot be decoded', [Uint8Array.of(0x22, 0x7f, 1)], /entry 2 cannot be decoded/],
    ['a request of an unknown type', [field(999, message(1n))], /entry 2 has a request type that etcd 3.5 does not/],
  ])('does not serve after %s', async (_, commands, failure) => {
    expect((await verifyCommands(setVersion('3.5.0'), ...commands)).failure).toMatch(failure);
  });

  it('may still lack disk space', async () => {
    expect((await verifyCommands(setVersion('3.5.0'))).notChecked).toContain('free disk space');
  });

  it('serves after its alarm was cleared', async () => {
    expect((await verifyCommands(setVersion('3.5.0'), alarm(1n, 1n), alarm(2n, 1n))).ok).toBe(true);
  });

  it('can continue alone despite a NOSPACE alarm, and saves a backup before it compacts', async () => {
    const { advice, asOnlyMember } = await verifyCommands(setVersion('3.5.0'), alarm(1n, 1n));
    expect(asOnlyMember?.appliedIndex).toBe(2n);
    expect(advice.join('\n')).toMatch(/snapshot save \S+ &&\n.* compact /);
  });

  it('clears the alarm even if a member that is down or a learner fails the defrag', async () => {
    const { advice } = await verifyCommands(setVersion('3.5.0'), alarm(1n, 1n));
    expect(advice.join('\n')).toMatch(/ defrag --cluster\n.* alarm disarm/);
  });

  it('warns that an alarm survives a recovery, and that clearing it needs a quorum', async () => {
    const alarmed = await verifyCommands(setVersion('3.5.0'), alarm(1n, 1n));
    expect(alarmed.asOnlyMember?.commands.at(-1)).toMatch(/^# Its NOSPACE alarm can survive/);
    expect(alarmed.advice.join('\n')).toMatch(/raft log diff --alone .*wait for a quorum.*snapshot save/s);

    const corrupt = await verifyCommands(setVersion('3.5.0'), field(10, message(1n, 0x99n, 2n)));
    expect(corrupt.asOnlyMember?.commands.at(-1)).toMatch(/^# Its CORRUPT alarm/);

    const cleared = await verifyCommands(setVersion('3.5.0'), alarm(1n, 1n), alarm(2n, 1n));
    expect(cleared.asOnlyMember?.commands.join()).not.toContain('alarm');
  });

  it('warns before a replacement that a database that was full can fill again', async () => {
    const undecodable = Uint8Array.of(0x22, 0x7f, 1);
    const adviseAfter = async (...alarms: readonly Uint8Array[]) =>
      (await verifyCommands(setVersion('3.5.0'), ...alarms, undecodable)).advice.join('\n');
    expect(await adviseAfter(alarm(1n, 1n), alarm(2n, 1n))).toMatch(/can fill again.*Replace this one/s);
    expect(await adviseAfter(alarm(1n, 2n), alarm(2n, 2n), alarm(0n, 1n))).not.toContain('can fill again');
  });

  it('is not compacted again at the same revision, which etcd would refuse', async () => {
    await using dir = await TempDir.make();
    for (const name of ['alarmed', 'alarmed-compacted']) unpackFixture(`etcd/${name}.tar.br`, dir.path);
    const listSteps = async (name: string) =>
      (await verify(join(dir.path, name))).advice.flatMap((line) => /etcdctl \S+ (\w+)/.exec(line)?.[1] ?? []);
    expect(await listSteps('alarmed')).toEqual(['snapshot', 'compact', 'defrag', 'alarm']);
    expect(await listSteps('compacted')).toEqual(['defrag', 'alarm']);
  });

  it('frees space through itself, because the other members may be lost', async () => {
    await using dir = await TempDir.make();
    const writer = new WalWriter().begin(KUBERNETES_MEMBER_ID).snapshot(0, 0);
    for (let index = 1; index <= 61; index++) writer.entry(index, 1, new Uint8Array());
    await dir.write(WAL, writer.entry(62, 1, alarm(1n, 1n)).state(1, 62).file());
    await dir.write('member/snap/db', readFileSync(join(FIXTURES, 'kubernetes/member/snap/db')));
    expect((await verify(dir.path)).advice.join('\n')).toContain('--endpoints=http://127.0.0.1:43010 snapshot save');
  });

  it('frees space through a voter if it is a learner, and says how to defragment itself', async () => {
    await using dir = await TempDir.make();
    unpackFixture('etcd/learner.tar.br', dir.path);
    const writer = new WalWriter().begin(0x8916f64f10c9b572n).snapshot(0, 0);
    for (let index = 1; index <= 8; index++) writer.entry(index, 1, new Uint8Array());
    await dir.write(WAL, writer.entry(9, 1, alarm(1n, 1n)).state(1, 9).file());
    const advice = (await verify(dir.path)).advice.join('\n');
    expect(advice).toContain('--endpoints=http://localhost:2379 compact');
    expect(advice).toContain('etcdutl defrag --data-dir');
  });

  it('ignores bytes after its database, and an empty last log file', async () => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, 'kubernetes'), dir.path, { recursive: true });
    writeFileSync(join(dir.path, 'member/snap/db'), 'junk', { flag: 'a' });
    writeFileSync(join(dir.path, 'member/wal/0000000000000001-000000000000003e.wal'), '');
    expect((await verify(dir.path)).verdict).toBe(
      'etcd 3.5 would start and serve, if a majority of its cluster is running.',
    );
  });

  it('keeps what its database has applied beyond the commit index', async () => {
    await using dir = await TempDir.make();
    const writer = new WalWriter().begin(KUBERNETES_MEMBER_ID).snapshot(0, 0);
    for (let index = 1; index <= 61; index++) writer.entry(index, 1, new Uint8Array());
    await dir.write(WAL, writer.state(1, 60).file());
    await dir.write('member/snap/db', readFileSync(join(FIXTURES, 'kubernetes/member/snap/db')));
    expect((await verify(dir.path)).asOnlyMember?.appliedIndex).toBe(61n);
  });
});

it('warns that etcd 3.6 allows only one learner', async () => {
  const files = createServerFiles(join(FIXTURES, 'kubernetes/member/wal'));
  const learners = ['1', '2'].map((id) => ({ id, isLearner: true }));
  expect(await listUpgradeWarnings(learners, files)).toEqual([expect.stringMatching(/lists 2 learners.* 3\.5\.26 or/)]);
  expect(await listUpgradeWarnings(learners.slice(1), files)).toEqual([]);
});

const FREED_TWICE = join(import.meta.dirname, '../../../../examples/etcd/damaged.db');

it('a page that is twice in the free list is damage', async () => {
  expect((await checkStateFile(FREED_TWICE, FREED_TWICE))?.report.problems.join()).toContain('already freed');
});

it('etcd starts with a page twice in the free list, and fails later', async () => {
  await using dir = await TempDir.make();
  const database = readFileSync(FREED_TWICE);
  const writer = new WalWriter().begin(0x9b472c7096ce5b18n).snapshot(0, 0);
  for (let index = 1; index <= 200; index++) writer.entry(index, 1, new Uint8Array());
  await dir.write(WAL, writer.state(1, 200).file());
  await dir.write('member/snap/db', database);
  const { ok, failure } = await verify(dir.path);
  expect([ok, failure]).toEqual([false, expect.stringMatching(/^etcd would start, .* later writes/)]);
});

describe('a member with a damaged database', () => {
  /** Copies a member to where kubeadm has it, and returns the advice for it. */
  async function advise(root: TempDir, fixture: string): Promise<string> {
    cpSync(join(FIXTURES, fixture), join(root.path, 'var/lib/etcd'), { recursive: true });
    await root.write('var/lib/etcd/member/snap/db', Buffer.alloc(8192, 1));
    await root.write('etc/kubernetes/manifests/etcd.yaml', Buffer.from('kind: Pod'));
    return (await verify(join(root.path, 'var/lib/etcd'))).advice.join('\n');
  }

  it.each([
    ['kubernetes', true],
    ['no-snap-3.6', true],
    ['no-snap-3.7', false],
    ['restored', false],
  ])('%s is rebuilt from its log: %s', async (fixture, isRebuilt) => {
    await using root = await TempDir.make();
    expect((await advise(root, fixture)).startsWith('Its log is intact from entry 1')).toBe(isRebuilt);
  });

  it('is salvaged only after a rebuild and a replacement, and then restored from that file', async () => {
    await using root = await TempDir.make();
    const steps =
      /rebuild its database.*Replace this one.*raft log salvage \S+ --output rescued.db \|\| \[ \$\? = 65 \] && BACKUP=.*restore "\$\{BACKUP/s;
    expect(await advise(root, 'kubernetes')).toMatch(steps);
  });

  it.each([
    ['kubernetes', true],
    ['no-snap-3.7', false],
  ])('the restore of %s warns of v2 keys and an old etcdutl: %s', async (fixture, isOld) => {
    await using root = await TempDir.make();
    expect(/drops all keys of the v2 API.*etcdutl 3\.5\.10/s.test(await advise(root, fixture))).toBe(isOld);
  });

  it('keeps its manifest if BACKUP is not set', async () => {
    await using root = await TempDir.make();
    const block = (await advise(root, 'no-snap-3.7')).replace(/^\S.*/gm, '');
    expect(spawnSync('bash', ['-c', block]).stderr.toString()).toContain('BACKUP: set it');
    expect(existsSync(join(root.path, 'etc/kubernetes/manifests/etcd.yaml'))).toBe(true);
  });

  it('is repaired only once, and not while its log is locked', async (context) => {
    const flock = requireProgram('flock', context);
    await using root = await TempDir.make();
    const block = (await advise(root, 'no-snap-3.6')).split(/^\S.*/m)[1]?.replace('timeout 30', 'timeout 1') ?? '';
    const wal = join(root.path, 'var/lib/etcd', WAL);
    expect(spawnSync(flock, [wal, 'bash', '-c', block]).status).toBe(124);
    expect(spawnSync('bash', ['-c', block], { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' });
    expect(spawnSync('bash', ['-c', block]).stdout.toString()).toContain('have already run');
    expect(existsSync(join(root.path, 'etc/kubernetes/manifests/etcd.yaml'))).toBe(true);
  });
});

it.each([
  [60, false],
  [70, true],
])('an intact database with entry 61, and a damaged log up to %i, is salvaged: %s', async (lastIndex, isSalvaged) => {
  await using dir = await TempDir.make();
  const writer = new WalWriter().begin(KUBERNETES_MEMBER_ID).snapshot(0, 0).put(1, 1).put(lastIndex, 1);
  await dir.write(WAL, writer.state(1, lastIndex).file());
  await dir.write('member/snap/db', readFileSync(join(FIXTURES, 'kubernetes/member/snap/db')));
  const advice = (await verify(dir.path)).advice.join('\n');
  expect([advice.includes('raft log salvage'), advice.includes('--skip-hash-check')]).toEqual([
    isSalvaged,
    !isSalvaged,
  ]);
});

describe('the advice fits an installation below a mounted root', () => {
  it.each([
    [
      'kubeadm',
      'var/lib/etcd',
      'etc/kubernetes/manifests/etcd.yaml',
      [
        'mv ROOT/etc/kubernetes/manifests/etcd.yaml ROOT/etc/kubernetes/etcd.yaml',
        '--cacert=ROOT/etc/kubernetes/pki/etcd/ca.crt',
      ],
    ],
    ['stopped kubeadm', 'var/lib/etcd', 'etc/kubernetes/pki/etcd/ca.crt', ['--initial-cluster-state=existing']],
    ['OpenShift', 'var/lib/etcd', 'etc/kubernetes/manifests/etcd-pod.yaml', ['# Follow "Restoring to']],
    [
      'k3s',
      'var/lib/rancher/k3s/server/db/etcd',
      'other',
      ['copy ROOT/var/lib/rancher/k3s/server/db/etcd/member/snap/db', 'refuses the reset while "server:" is set'],
    ],
    [
      'RKE2',
      'var/lib/rancher/rke2/server/db/etcd',
      'other',
      ['--etcd-s3=false', '# etcd keeps running after rke2-server stops'],
    ],
    ['a service', 'var/lib/etcd', 'other', ['# Stop etcd on this host first.']],
  ])('%s', async (_, dataDirectory, file, texts) => {
    await using root = await TempDir.make();
    cpSync(join(FIXTURES, 'end-lost'), join(root.path, dataDirectory), { recursive: true });
    mkdirSync(dirname(join(root.path, file)), { recursive: true });
    writeFileSync(join(root.path, file), '');
    const { advice } = await verify(join(root.path, dataDirectory));
    for (const text of texts) expect(advice.join('\n').replaceAll(root.path, 'ROOT')).toContain(text);
  });
});

describe('a database that does not list the member of its log', () => {
  const DATABASE_INDEX = 61;

  async function isMismatched(writeLog: (writer: WalWriter) => WalWriter) {
    await using dir = await TempDir.make();
    await dir.write(WAL, writeLog(new WalWriter().begin()).file());
    await dir.write('member/snap/db', readFileSync(join(FIXTURES, 'kubernetes/member/snap/db')));
    return (await openMember(await locateAnyLog(dir.path)).judgeDatabase()).trust === 'other-history';
  }

  it('is from another cluster, unless the log names one of its members', async () => {
    expect(await isMismatched((log) => log.put(1, 1))).toBe(true);
    expect(await isMismatched((log) => log.addMember(1, 1, KUBERNETES_MEMBER_ID))).toBe(false);
  });

  it('may have removed that member, or come from etcdutl backup', async () => {
    const read = async (fixture: string) =>
      await openMember(await locateAnyLog(join(FIXTURES, fixture))).readStartupFiles();
    const [{ wal }, other] = [await read('lagging/m1'), await read('kubernetes')];
    const database = requirePresent(other.database, 'a database');
    const removedMemberIds = [requirePresent(wal.memberId, 'a member ID')];
    const members = [{ id: '1', name: 'etcdctl-v2-backup' }];

    expect(isDatabaseMismatched({ wal, database })).toBe(true);
    expect(isDatabaseMismatched({ wal, database: { ...database, removedMemberIds } })).toBe(false);
    expect(isDatabaseMismatched({ wal, database: { ...database, members } })).toBe(false);
  });

  it('fits the log of a member that it lists as removed', async () => {
    await using dir = await TempDir.make();
    await dir.write('member/snap/db', gunzipSync(readFileSync(join(FIXTURES, 'member-removed.db.gz'))));
    const isMismatchedWith = async (memberId: bigint) => {
      await dir.write(WAL, new WalWriter().begin(memberId).put(1, 1).file());
      return (await openMember(await locateAnyLog(dir.path)).judgeDatabase()).trust === 'other-history';
    };

    expect([await isMismatchedWith(0xbb114f53472ef83en), await isMismatchedWith(0x1234n)]).toEqual([false, true]);
  });

  it('may be what a restore with etcd 3.4 has left, unless it is ahead of the log or the cluster has served', async () => {
    const restore = (log: WalWriter, index: number) => log.put(index, 1).snapshot(index, 1);

    expect(await isMismatched((log) => restore(log, DATABASE_INDEX))).toBe(false);
    expect(await isMismatched((log) => restore(log, DATABASE_INDEX - 1))).toBe(true);
    expect(await isMismatched((log) => restore(log, DATABASE_INDEX).entry(62, 2, setVersion('3.4.0')))).toBe(true);
  });
});
