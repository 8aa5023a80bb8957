import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { encodeBoltFile } from '../../../src/foreign/containers/bbolt-writer.ts';
import { encodeProtoField } from '../../../src/foreign/containers/replace-fields.ts';
import { openMember } from '../../../src/foreign/etcd/member.ts';
import { locateLogOnOtherDisk } from '../../../src/foreign/open/detect-log.ts';
import { type LogLocation, openHistory } from '../../../src/inspect/log/locate.ts';
import { readStateAt } from '../../../src/inspect/log/replay/read-state.ts';
import { locateAnyLog } from '../../../src/inspect/open/locate-any.ts';
import { crc32c } from '../../../src/logfmt/crc.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { field, message, WalWriter } from '../support/etcd-wal.ts';

const LAST_INDEX = 5;
const RESTORE = { index: 1, term: 1 };
const toHex = (value: number) => value.toString(16).padStart(16, '0');

interface Files {
  /** Revisions, each with an optional sub-revision after a point. */
  readonly records: string;
  readonly index: number;
  readonly scheduled?: number;
  readonly firstEntry?: number;
  readonly missingEntry?: number;
  /** A snapshot in term 1 marks a restore. */
  readonly snapshots?: readonly { readonly index: number; readonly term: number }[];
}

/** Entry N puts the key kN, which makes revision N + 1. */
function writeMember({
  records,
  index,
  scheduled = 0,
  firstEntry = 1,
  missingEntry,
  snapshots = [],
}: Files): Promise<LogLocation> {
  const key = (records.match(/\S+/g) ?? []).map((record) => {
    const [revision = 0, sub = 0] = record.split('.').map(Number);
    const fields = [Buffer.from(`k${revision - 1}`), BigInt(revision), BigInt(revision), 1n, Buffer.from('v')];
    const value = Buffer.concat(fields.map((field, i) => encodeProtoField(i + 1, field)));
    return { key: Buffer.from(`${toHex(revision)}5f${toHex(sub)}`, 'hex'), value };
  });
  const toSetting = (name: string, value: number) => ({
    key: Buffer.from(name),
    value: Buffer.from(toHex(value), 'hex'),
  });
  const meta = [toSetting('consistent_index', index), toSetting('scheduledCompactRev', scheduled)];
  const encoder = encodeBoltFile(new Map(Object.entries({ key, meta })));
  const pages: Uint8Array[] = [];
  let step = encoder.next();
  for (; step.done !== true; step = encoder.next()) pages.push(step.value);
  const wal = new WalWriter().begin();
  for (const snapshot of snapshots) wal.snapshot(snapshot.index, snapshot.term);
  for (let entry = firstEntry; entry <= LAST_INDEX; entry++) if (entry !== missingEntry) wal.put(entry, 2, 1);
  const directory = temporaryDirectory();
  for (const name of ['snap', 'wal']) mkdirSync(join(directory, name));
  writeFileSync(join(directory, 'snap/db'), Buffer.concat([step.value, ...pages.slice(1)]));
  writeFileSync(join(directory, `wal/${toHex(0)}-${toHex(firstEntry)}.wal`), wal.state(2, LAST_INDEX).file());
  return locateAnyLog(directory);
}

async function listKeys(location: LogLocation): Promise<string> {
  return [...(await readStateAt(location, { needsValue: () => false })).items].map(({ key }) => key).join(' ');
}

describe('the database of a member', () => {
  it.each([
    ['with every revision', 'sound', { records: '2 3 3.1 4 5 6', index: 5 }],
    ['behind its log', 'sound', { records: '2 3', index: 2, firstEntry: 3 }],
    ['during a compaction', 'sound', { records: '2 4.1 5 6', index: 5, scheduled: 4 }],
    ['restored with a bumped revision and no index', 'sound', { records: '2 900', index: 0, scheduled: 900 }],
    ['without a revision', 'damaged', { records: '2 3 5 6', index: 5 }],
    ['without the first revision after a compaction', 'damaged', { records: '2 5 6', index: 5, scheduled: 3 }],
    ['without part of a revision', 'damaged', { records: '2 3 3.2 4 5 6', index: 5 }],
    ['without its last revision', 'damaged', { records: '2 3 4 5', index: 5 }],
    ['with a revision from after its index', 'damaged', { records: '2 3 4 5', index: 3 }],
    ['that ends before the log begins', 'detached', { records: '2 3', index: 2, firstEntry: 4 }],
    ['that a failed start has left', 'absent', { records: '', index: 0, firstEntry: 4 }],
  ])('%s is %s', async (_, trust, files) => {
    expect((await openMember(await writeMember(files)).judgeDatabase()).trust).toBe(trust);
  });

  it('is replaced by a complete log if it is damaged', async () => {
    const location = await writeMember({ records: '2 3 5 6', index: 5 });
    expect(await listKeys(location)).toBe('k1 k2 k3 k4 k5');
    expect(await openMember(location).listDoubts('replay')).toEqual([]);
  });

  it('is read with a warning if it is damaged and the log is purged', async () => {
    const location = await writeMember({ records: '2 3 5 6', index: 5, firstEntry: 5 });
    expect(await listKeys(location)).toBe('k1 k2 k4 k5');
    expect(await openMember(location).listDoubts('replay')).toEqual([expect.stringContaining('revision 4 is missing')]);
  });

  it('is not an empty state if its root page holds keys', async () => {
    const location = await writeMember({ records: '2 3 4 5 6', index: 5, firstEntry: 5 });
    const path = join(location.path, 'snap/db');
    const bytes = readFileSync(path);
    const meta = bytes.readUInt32LE(4096 + 64) > bytes.readUInt32LE(64) ? 4096 : 0;
    const root = 4096 * bytes.readUInt32LE(meta + 32);
    for (let item = 1; item <= bytes.readUInt16LE(root + 10); item++) bytes.writeUInt32LE(0, root + 16 * item);
    writeFileSync(path, bytes);
    expect((await openMember(location).judgeDatabase()).trust).toBe('damaged');
    await expect(listKeys(location)).rejects.toMatchObject({ code: 'unsupported' });
  });

  it.each([
    ['a restored log', true, [RESTORE]],
    ['a restored log with a snapshot from the leader', false, [RESTORE, { index: 7, term: 2 }]],
    ['a log that has lost its end', false, []],
  ])('ahead of %s is doubted: %s', async (_, isDoubted, snapshots) => {
    const location = await writeMember({ records: '2 3 4 5 6 7 8', index: 7, snapshots });
    const plan = await openHistory(location)?.planChanges({ needsValue: () => false, includesSavedRevisions: true });
    expect(plan?.note === undefined).toBe(isDoubted);
    expect(await openMember(location).listDoubts('replay')).toHaveLength(Number(isDoubted));
  });

  it('is doubted if the log has a gap after it', async () => {
    const member = openMember(await writeMember({ records: '2 3', index: 2, missingEntry: 4 }));
    expect(await member.listDoubts('replay')).toEqual([expect.stringContaining('gap after entry 3')]);
    expect(await (await member.readPast()).describeKnownRevisions()).toBe('1 to 3');
  });

  it('is doubted before the newest snapshot, unless the log is replayed onto it', async () => {
    const { path } = await writeMember({ records: '2 3', index: 2, snapshots: [{ index: 4, term: 2 }] });
    const snapshot = field(2, message(0n, 4n, 2n));
    const file = Buffer.concat([message(BigInt(crc32c(snapshot))), field(2, snapshot)]);
    writeFileSync(join(path, `snap/${toHex(2)}-${toHex(4)}.snap`), file);
    const member = openMember(await locateAnyLog(path));
    expect(await member.listDoubts('database')).toEqual([expect.stringContaining('before the newest snapshot')]);
    expect(await member.listDoubts('replay')).toEqual([]);
  });

  it('is needed to confirm the revisions after a restore', async () => {
    const log = await writeMember({ records: '2', index: 0, snapshots: [RESTORE] });
    const path = join(log.path, 'backup.db');
    renameSync(join(log.path, 'snap/db'), path);
    const location = { ...log, backups: [{ path, name: path }] };
    await listKeys(location);
    expect(await openMember(location).listDoubts('replay')).toEqual([expect.stringContaining('--bump-revision')]);
  });

  it('is joined with a log on another disk', async () => {
    const { path } = await writeMember({ records: '2 3', index: 2, firstEntry: 3 });
    const walDirectory = join(temporaryDirectory(), 'fast');
    renameSync(join(path, 'wal'), walDirectory);
    expect(await listKeys(await locateLogOnOtherDisk(path, walDirectory))).toBe('k1 k2 k3 k4 k5');
  });
});
