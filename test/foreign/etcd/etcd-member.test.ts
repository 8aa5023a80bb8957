import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { checkStateFile } from '../../../src/foreign/open/state-file.ts';
import { createLogSource } from '../../../src/inspect/log/create-source.ts';
import type { VerifyOutcome } from '../../../src/inspect/log/log-source.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { toSlashPath } from '../../../src/lib/sys/platform/files.ts';
import { quoteShellArg } from '../../../src/lib/text/quote.ts';
import { TempDir } from '../../inspect/temp-dir.ts';
import { field, KUBERNETES_MEMBER_ID, WalWriter } from '../support/etcd-wal.ts';

const FIXTURES = join(import.meta.dirname, '../fixtures/etcd');
const WAL = 'member/wal/0000000000000000-0000000000000000.wal';
const STATE = 'member/snap/db';
/** Where the record of entry 31 begins. */
const RECORD = 8136;
const SNAPSHOT = 'member/snap/0000000000000002-0000000000000029.snap';

async function verdictOn(directory: string): Promise<VerifyOutcome> {
  const reports = createLogSource(await locateAnyLog(directory)).verify();
  for (;;) {
    const { done, value } = await reports.next();
    if (done === true) return value;
  }
}

/** Changes the bytes of a file in a directory. */
type Damage = (directory: string) => void;

function write(file: string, at: number, bytes: Uint8Array): Damage {
  return (directory) => {
    const path = join(directory, file);
    const whole = readFileSync(path);
    whole.set(bytes, at);
    writeFileSync(path, whole);
  };
}

/** The quoted errors are those of etcd 3.5.30 on the same files. */
const MEMBERS: readonly (readonly [string, string, Damage, string | undefined])[] = [
  ['a whole member', 'kubernetes', () => {}, undefined],
  [
    'damaged pages of the state',
    'kubernetes',
    write(STATE, 2 * 4096, new Uint8Array(8 * 4096)),
    'Do not start etcd: its state is damaged.',
  ],
  [
    'no state',
    'kubernetes',
    (directory) => rmSync(join(directory, STATE)),
    'etcd would not start, because member/snap/db is missing or empty: "failed to recover v3 backend from snapshot"',
  ],
  [
    'an empty state',
    'kubernetes',
    (directory) => writeFileSync(join(directory, STATE), ''),
    'etcd would not start, because member/snap/db is missing or empty: "failed to recover v3 backend from snapshot"',
  ],
  [
    'an empty state and no snapshot, from which etcd begins again',
    'kubernetes',
    (directory) => {
      writeFileSync(join(directory, STATE), '');
      rmSync(join(directory, SNAPSHOT));
    },
    undefined,
  ],
  [
    'a log that ends before its state',
    'end-lost',
    () => {},
    'Do not start etcd: its log ends at entry 41, but its database is at entry 80.',
  ],
  [
    'a damaged entry',
    'kubernetes',
    write(WAL, RECORD + 20, Uint8Array.of(1, 2, 3)),
    'etcd would not start, because its log is damaged: "walpb: crc mismatch"',
  ],
  [
    'an empty log',
    'kubernetes',
    (directory) => writeFileSync(join(directory, WAL), ''),
    'etcd would not start, because its log has no valid beginning: "cannot use none as id"',
  ],
  [
    'a damaged length, at which etcd cuts the log',
    'kubernetes',
    write(WAL, RECORD + 2, Uint8Array.of(1)),
    'Do not start etcd: its log ends at entry 30, but its database is at entry 61.',
  ],
  [
    'a damaged snapshot, without which etcd reads more of the log',
    'kubernetes',
    write(SNAPSHOT, 50, Uint8Array.of(0)),
    undefined,
  ],
  [
    'a padding that etcd does not check',
    'kubernetes',
    write(WAL, RECORD - 33, Uint8Array.of(0xc7)),
    expect.stringMatching(/^etcd would start/),
  ],
];

describe('a member of etcd', () => {
  it.each(MEMBERS)('with %s', async (_, fixture, damage, failure) => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, fixture), dir.path, { recursive: true });
    damage(dir.path);
    const verdict = await verdictOn(dir.path);
    expect(verdict.failure).toEqual(failure);
    expect(verdict.ok).toBe(failure === undefined);
  });

  it('that has lost its log is replaced, or restored from its state', async () => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, 'kubernetes'), dir.path, { recursive: true });
    rmSync(join(dir.path, WAL));
    await expect(locateAnyLog(dir.path)).rejects.toMatchObject({
      code: 'damaged',
      suggestions: expect.arrayContaining([
        expect.stringMatching(/ member remove "\$\{MEMBER_ID:\?/),
        expect.stringMatching(/^If etcd runs with --wal-dir/),
        expect.stringContaining('If either is a copy'),
        expect.stringContaining(`  mv -T ${dir.slashPath}/member ${dir.slashPath}/member.old &&`),
        expect.stringContaining(`snapshot restore ${dir.slashPath}/member/snap/db --skip-hash-check`),
      ]),
    });
  });

  it('is warned that a database ahead of a restored log may be the older one', async () => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, 'kubernetes'), dir.path, { recursive: true });
    const log = new WalWriter().begin(KUBERNETES_MEMBER_ID).put(1, 1).snapshot(1, 1).put(2, 2).state(2, 2);
    writeFileSync(join(dir.path, WAL), log.file());
    expect((await verdictOn(dir.path)).advice).toContainEqual(expect.stringContaining('lose every write in the log'));
  });

  it('is moved to a name that is free', async () => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, 'end-lost'), dir.path, { recursive: true });
    for (const name of ['member.old', 'member.old2', 'new']) mkdirSync(join(dir.path, name));
    const { advice } = await verdictOn(dir.path);
    expect(advice).toContain(`  mv -T ${dir.slashPath}/member ${dir.slashPath}/member.old3 &&`);
    expect(advice).toContain(
      `  mv -T ${dir.slashPath}/member ${dir.slashPath}/member.old3 && mv ${dir.slashPath}/new2/member ${dir.slashPath}/ && rmdir ${dir.slashPath}/new2 &&`,
    );
  });

  it('needs its files in `member`, or etcd starts without them', async () => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, 'kubernetes/member'), dir.path, { recursive: true });
    const { ok, failure, advice } = await verdictOn(dir.path);
    expect(ok).toBe(false);
    expect(failure).toContain(`etcd would start empty: it looks for wal and snap in ${dir.slashPath}/member`);
    const move = `  mkdir -m 700 ${dir.slashPath}/member && mv ${dir.slashPath}/wal ${dir.slashPath}/snap ${dir.slashPath}/member/ &&`;
    expect(advice).toContain(move);

    // etcd was started on them.
    cpSync(join(FIXTURES, 'kubernetes/member'), join(dir.path, 'member'), { recursive: true });
    const started = await verdictOn(dir.path);
    expect(started.ok).toBe(true);
    expect(started.advice).toContain(`  mv -T ${dir.slashPath}/member ${dir.slashPath}/member.old &&`);
    expect(started.advice).toContain(move);
  });

  it('that was removed can only be added again', async () => {
    const { failure, advice } = await verdictOn(join(FIXTURES, 'member-4'));
    expect(failure).toContain('entry 65 removes it from its cluster');
    expect(advice.join()).toContain(' member add n4 --peer-urls=http://127.0.0.1:18341');
    expect(advice.join()).not.toContain('member remove');
  });

  it('that was removed is not restored: etcdutl does not find its name in its own state', async () => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, 'member-4/wal'), join(dir.path, 'member/wal'), { recursive: true });
    // The database is from another fixture, so one of its members gets the ID of this log's member.
    const database = readFileSync(join(FIXTURES, 'end-lost', STATE), 'latin1');
    await dir.write(STATE, Buffer.from(database.replaceAll('bc1f94b7f713fbd3', '70d0836892b8193e'), 'latin1'));
    const { failure, restorable } = await verdictOn(dir.path);
    expect(failure).toContain('removes it from its cluster');
    expect(restorable).toBeUndefined();
  });

  it('keeps snapshots beside its log that can be checked alone', async () => {
    await using dir = await TempDir.make();
    const path = join(dir.path, '0000000000000002-0000000000000029.snap');
    cpSync(join(FIXTURES, 'kubernetes', SNAPSHOT), path);
    expect(await checkStateFile(path, path)).toMatchObject({ report: { ok: true, problems: [] } });
    write('0000000000000002-0000000000000029.snap', 50, Uint8Array.of(0))(dir.path);
    expect(await checkStateFile(path, path)).toMatchObject({ report: { ok: false } });
  });

  it('gets advice with all that its files know', async () => {
    const directory = toSlashPath(join(FIXTURES, 'end-lost'));
    const { advice } = await verdictOn(directory);
    const etcdctl = '  etcdctl --endpoints=http://127.0.0.1:43030,http://127.0.0.1:43020';
    expect(advice.join()).toContain(`|| ${etcdctl.trim()} member remove bc1f94b7f713fbd3; } &&`);
    expect(advice).toContain(`${etcdctl} member add m1 --peer-urls=http://127.0.0.1:43011 &&`);
    expect(advice.join('\n')).toContain(
      `etcdutl snapshot restore ${quoteShellArg(directory)}/member/snap/db --skip-hash-check --bump-revision 1000000000 --mark-compacted --data-dir ${quoteShellArg(directory)}/new`,
    );
    expect(advice.join('\n')).toContain(
      '--initial-cluster m3=http://127.0.0.1:43031,m1=http://127.0.0.1:43011,m2=http://127.0.0.1:43021',
    );
  });

  it('tells the other members to restore its original database, which the restore moves', async () => {
    await using dir = await TempDir.make();
    cpSync(join(FIXTURES, 'end-lost'), dir.path, { recursive: true });
    await dir.write('member.old/snap/db', new Uint8Array());
    const { advice } = await verdictOn(dir.path);
    expect(advice.join('\n')).toContain(`mv -T ${dir.slashPath}/member ${dir.slashPath}/member.old2 && mv `);
    expect(advice.at(-1)).toMatch(/ is now member\.old2\/snap\/db\. .* from that file/);
  });
});

describe('a log of etcd without its state', () => {
  const names = [0, 1, 2].map((file) => `wal/000000000000000${file}-000000000000000${file * 2}.wal`);

  /** Entries 1, then 2 and 3, then 4 and 5; the second file can have a long one. */
  async function make(valueBytes = 10) {
    const dir = await TempDir.make();
    const writer = new WalWriter();
    const files = [
      writer.begin().snapshot(0, 0).put(1, 1).file(0),
      writer.begin().put(2, 1).put(3, 1, valueBytes).file(0),
      writer.begin().put(4, 1).put(5, 1).state(1, 3).file(),
    ];
    for (const [i, bytes] of files.entries()) await dir.write(requirePresent(names[i], 'a name'), bytes);
    return dir;
  }

  it('can have an entry that is longer than 16 MiB', async () => {
    await using dir = await make(17 * 1024 * 1024);
    expect(await verdictOn(dir.path)).toMatchObject({ ok: true });
  });

  it('lacks a file in the middle', async () => {
    await using dir = await make();
    rmSync(join(dir.path, requirePresent(names[1], 'a name')));
    expect((await verdictOn(dir.path)).failure).toBe(
      'etcd would not start, because log files between 0000000000000000-0000000000000000.wal and ' +
        '0000000000000002-0000000000000004.wal are missing.',
    );
  });

  it('can begin after entry 1 only behind a snapshot', async () => {
    await using dir = await TempDir.make();
    const setVersion = field(1300, field(1, Buffer.from('3.5.0')));
    const log = new WalWriter().begin().snapshot(0, 0).snapshot(84, 1).entry(85, 1, setVersion).state(1, 85).file();
    const verdictOnFile = async (name: string) => {
      await dir.write(`wal/${name}`, log);
      const { failure } = await verdictOn(dir.path);
      rmSync(join(dir.path, 'wal', name));
      return failure;
    };
    const refusal = 'etcd would not start, because its log lacks entries after 0: ';
    expect(await verdictOnFile('0000000000000000-0000000000000000.wal')).toBe(
      `${refusal}"wal: slice bounds out of range"`,
    );
    expect(await verdictOnFile('0000000000000001-0000000000000055.wal')).toBe(`${refusal}"wal: file not found"`);
  });

  it('may have lost its last write together with the power', async () => {
    await using dir = await TempDir.make();
    const writer = new WalWriter().begin().snapshot(0, 0).put(1, 1);
    const from = writer.bytes;
    const bytes = writer.put(2, 1, 1_500).put(3, 1).file();
    bytes.fill(0, 512, 1024);
    expect(from).toBeLessThan(512);
    await dir.write(requirePresent(names[0], 'a name'), bytes);
    const { ok, failure, advice } = await verdictOn(dir.path);
    expect(ok).toBe(false);
    expect(failure).toBe('When etcd starts, it deletes entries 2 to 3 from its log.');
    expect(advice[0]).toContain('If the host lost power');
  });
});

describe('a backup of etcd', () => {
  const whole = readFileSync(join(FIXTURES, 'backup.db'));
  const changed = Uint8Array.from(whole);
  changed[20_000] = 0x55;
  it.each([
    ['whole', whole, []],
    ['with a wrong byte', changed, ['its SHA-256 is wrong']],
    ['without its end', whole.subarray(0, 20_000), ['16896 bytes are missing', 'its SHA-256']],
    ['without its last byte', whole.subarray(0, -1), ['including part of its SHA-256: "snapshot missing hash"']],
    ['without all that names its program', whole.subarray(0, 9_000), ['the program that wrote it is unknown']],
  ])('%s', async (_, bytes, problems) => {
    await using dir = await TempDir.make();
    const path = await dir.write('backup.db', bytes);
    const state = await checkStateFile(path, path);
    expect(state?.report.ok).toBe(problems.length === 0);
    for (const text of problems) expect(state?.report.problems.join()).toContain(text);
    if (problems.length > 0) return;
    expect(state?.advice.join()).toContain(`restore ${path} --bump-revision 1000000000 --mark-compacted`);
    expect(state?.report.metadata).toEqual({
      revision: 36,
      keys: 16,
      consistentIndex: 61,
      bytes: 36896,
      hash: 'right',
    });
  });

  it.each([
    ['a plain copy of a state', join(FIXTURES, 'kubernetes', STATE)],
    ['without its hash', join(FIXTURES, 'backup.db')],
  ])('%s is restored without a check of its hash', async (_, source) => {
    await using dir = await TempDir.make();
    const bytes = readFileSync(source);
    const path = await dir.write('backup.db', bytes.subarray(0, bytes.length - (bytes.length % 512)));
    const state = await checkStateFile(path, path);
    expect(state?.report.ok).toBe(true);
    expect(state?.advice.join()).toContain(`  etcdutl snapshot restore ${path} --skip-hash-check`);
  });
});
