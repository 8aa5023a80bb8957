import { readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { beforeEach, describe, expect, it } from 'vitest';
import { parseRetentionMs } from '../../../src/cli/backup/arguments.ts';
import { describeBackupEvent } from '../../../src/cli/backup/backup-lines.ts';
import { loadSnapshotArgument } from '../../../src/cli/backup/snapshot-argument.ts';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { encodeFrames } from '../../../src/logfmt/frame.ts';
import { encodeSnapshot } from '../../../src/logfmt/snapshot.ts';
import { KvMachine } from '../../../src/machines/kv/kv-machine.ts';
import { buildRestoredState } from '../../../src/machines/kv/kv-snapshot.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import {
  type BackupListing,
  getBackupSnapshotPath,
  getEntriesPath,
  getGapMarkerPath,
  getLastBackupIndex,
  listBackup,
  requireBackupOrEmpty,
  withBackupListing,
} from '../../../src/operate/backup/directory.ts';
import type { BackupEvent } from '../../../src/operate/backup/events.ts';
import { writeAnchor, writeBackupSnapshot, writeEntriesFile, writeMarker } from '../../../src/operate/backup/files.ts';
import { deleteLeftovers, isSnapshotDue, mergeSmallFiles } from '../../../src/operate/backup/maintenance.ts';
import { buildRestoreTransaction } from '../../../src/operate/backup/restore-keys.ts';
import { readResumePoint } from '../../../src/operate/backup/resume-point.ts';
import { type ClockReadings, Retention } from '../../../src/operate/backup/retention.ts';
import { findBackupIndexAt, restoreStateAt } from '../../../src/operate/backup/state-at.ts';
import { verifyBackup } from '../../../src/operate/backup/verify.ts';
import { INDEX_ZERO, logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration } from '../../../src/raft/model/configuration.ts';
import { encodePayload } from '../../../src/raft/model/entry.ts';
import { LEASE_LEVEL } from '../../../src/raft/model/level.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const HOUR_MS = 3_600_000;
const voters = [{ id: nodeId('1'), url: null, incarnation: null }];

/** A cluster whose entry N sets the key `n` to N, by default at second N. */
let store: KvMachine;
let machine: SessionMachine;
let position: { clusterId: string; index: number; term: number };
let dir: string;

function write(timeMs = 1_000 * (position.index + 1)) {
  const index = logIndex(position.index + 1);
  const command = encodeUtf8(`put n ${index}`);
  position = { ...position, index };
  machine.apply(index, command);
  return { index, term: term(1), command: encodePayload({ kind: 'command', timeMs, command }) };
}

async function saveThrough(
  last: number,
  { timeMs, hasHash = true }: { timeMs?: number; hasHash?: boolean } = {},
): Promise<string> {
  const after = position;
  const entries = Array.from({ length: last - after.index }, () => write(timeMs));
  await writeEntriesFile(dir, {
    after,
    entries,
    frames: encodeFrames(entries),
    stateHash: hasHash ? machine.hash() : undefined,
  });
  return getEntriesPath(dir, { first: after.index + 1, last, isMerged: false });
}

async function saveSnapshot(timeMs = 1_000 * position.index): Promise<string> {
  const index = logIndex(position.index);
  const configuration = { index: INDEX_ZERO, configuration: createConfiguration({ voters }) };
  const info = { ...position, index, term: term(1), timeMs, configuration };
  await writeBackupSnapshot(dir, Readable.from(encodeSnapshot(info, machine.snapshot() ?? [])));
  return getBackupSnapshotPath(dir, index);
}

/** The value of `n`, or the code of the error. */
async function restored(at: number | Date): Promise<string> {
  const backup = await listBackup(dir);
  const restore = async () => {
    const { state, info } = await restoreStateAt(
      backup,
      at instanceof Date ? await findBackupIndexAt(backup, +at) : at,
    );
    const kv = new KvMachine();
    void new SessionMachine(toMachine(kv)).restore(state, info.index);
    return String(kv.items.get('n')?.value);
  };
  return await restore().catch((error) => error.code);
}

async function verdict() {
  const { ranges, ...rest } = await verifyBackup(await listBackup(dir));
  return { ...rest, ranges: ranges.map(({ from, to }) => `${from.index}-${to.index}`) };
}

/** Deletes what is older than an hour. By default, everything is. */
async function prune(clocks: ClockReadings = { localNowMs: Date.now() + 2 * HOUR_MS, clusterNowMs: Date.now() }) {
  const events: BackupEvent[] = [];
  await new Retention(dir, HOUR_MS, (event) => events.push(event)).prune(clocks);
  return events;
}

function flipByte(path: string): void {
  writeFileSync(
    path,
    readFileSync(path).map((byte, at, { length }) => (at === length - 20 ? ~byte : byte)),
  );
}

beforeEach(async () => {
  dir = temporaryDirectory();
  store = new KvMachine();
  machine = new SessionMachine(toMachine(store));
  position = { clusterId: 'ours', index: 0, term: 1 };
  write();
  await saveSnapshot();
});

describe('a backup', () => {
  it('restores each index and time, except in a gap', async () => {
    await saveThrough(3);
    await saveThrough(5);
    for (const _ of [6, 7, 8]) write();
    await writeMarker(getGapMarkerPath(dir, 6, 8));
    await saveSnapshot();
    await saveThrough(10);

    expect(await Promise.all([1, 4, 5, 6, 8, 10, 11].map(restored))).toEqual([
      '1',
      '4',
      '5',
      'compacted',
      '8',
      '10',
      'compacted',
    ]);
    const times = [999, 1_000, 3_999, 4_000, 6_500, 8_000, 99_000].map((ms) => new Date(ms));
    expect(await Promise.all(times.map(restored))).toEqual(['compacted', '1', '3', '4', 'compacted', '8', '10']);
    expect(await verdict()).toMatchObject({ ok: true, hashes: 3, ranges: ['1-5', '8-10'] });
  });

  it('does not choose between two moments with the same time', async () => {
    await saveThrough(5);
    await saveThrough(6, { timeMs: 3_000 });
    expect([await restored(new Date(4_000)), await restored(new Date(2_000))]).toEqual(['usage', '2']);
  });

  it.each([
    ['damaged', flipByte],
    ['missing', rmSync],
  ])('with a file that is %s has what is before it, and behind the next snapshot', async (word, harm) => {
    await saveThrough(3);
    harm(await saveThrough(5));
    await saveThrough(7);
    await saveSnapshot();
    await saveThrough(9);

    expect(await verdict()).toMatchObject({
      ok: false,
      problems: [expect.stringContaining(word)],
      ranges: ['1-3', '7-9'],
    });
    expect(await restored(new Date(4_500))).toMatch(/damaged|compacted/);
    expect(await restored(new Date(8_000))).toBe('8');
  });

  it('does not take a later state for a time in a damaged file', async () => {
    await saveThrough(3);
    flipByte(await saveThrough(6));
    await saveSnapshot();
    expect(await restored(new Date(4_500))).toBe('damaged');
    await saveThrough(8);
    const times = [2_500, 4_500, 6_500].map((ms) => new Date(ms));
    expect(await Promise.all(times.map(restored))).toEqual(['2', 'damaged', '6']);
  });

  it('refuses a time in the future', async () => {
    const state = (ms: number) => loadSnapshotArgument(dir, { at: new Date(ms), index: undefined }, () => {});
    await expect(state(Date.now() + HOUR_MS)).rejects.toThrow('in the future');
    expect((await state(Date.now())).info.index).toBe(1);
  });

  it.each([0, 1, 2])('notices the loss of the oldest snapshot, or of a file before a snapshot: %d', async (lost) => {
    const paths = [getBackupSnapshotPath(dir, 1)];
    for (const last of [3, 5]) {
      paths.push(await saveThrough(last));
      await saveSnapshot();
    }
    expect((await verdict()).problems).toEqual([]);
    rmSync(paths[lost] ?? '');
    expect((await verdict()).problems).toEqual([expect.stringContaining('missing')]);
  });

  it('can be read only by its owner', async () => {
    for (const path of [await saveThrough(3), await saveSnapshot()]) expect(statSync(path).mode & 0o777).toBe(0o600);
  });

  it('does not begin among the snapshots of a node', async () => {
    const other = temporaryDirectory();
    for (const path of [dir, other]) await requireBackupOrEmpty(path);
    writeFileSync(getBackupSnapshotPath(other, 1), readFileSync(getBackupSnapshotPath(dir, 1)));
    await expect(requireBackupOrEmpty(other)).rejects.toThrow('not a backup');
  });

  it('does without a damaged snapshot, and keeps the one before it', async () => {
    await saveThrough(3);
    flipByte(await saveSnapshot());
    await saveThrough(5);
    await prune();

    expect(await restored(4)).toBe('4');
    expect(await verdict()).toMatchObject({ ok: false, ranges: ['1-5'] });
  });

  it.each([
    ['does not reproduce the state', () => machine.apply(logIndex(1), encodeUtf8('put unlogged 1'))],
    ['another cluster', () => Object.assign(position, { clusterId: 'theirs' })],
    ['does not follow', () => Object.assign(position, { term: 2 })],
  ])('notices intact entries of another history: %s', async (words, diverge) => {
    diverge();
    await saveThrough(3);
    expect((await verdict()).problems).toEqual([expect.stringContaining(words)]);
    expect(await restored(3)).toBe('damaged');
  });

  it.each([2, 3, 4])('does not restore index %d of another history, which only a later hash reveals', async (index) => {
    machine.apply(logIndex(1), encodeUtf8('put unlogged 1'));
    await saveThrough(3, { hasHash: false });
    await saveThrough(5);
    expect(await restored(index)).toBe('damaged');
    expect(await verdict()).toMatchObject({ ok: false, ranges: ['1-1'] });
  });

  it('does not call another history restorable because a merged file has it, too', async () => {
    machine.apply(logIndex(1), encodeUtf8('put unlogged 1'));
    for (const last of [2, 3, 10_000]) await saveThrough(last);
    await mergeSmallFiles(dir);
    expect(await verdict()).toMatchObject({ ok: false, ranges: ['1-1'] });
  });

  it('is compared from its last entry with a time on', async () => {
    await saveThrough(3);
    const entries = [{ index: logIndex(4), term: term(1), command: encodePayload({ kind: 'noop' }) }];
    await writeEntriesFile(dir, {
      after: position,
      entries,
      frames: encodeFrames(entries),
      stateHash: undefined,
    });
    expect((await readResumePoint(await listBackup(dir), 4)).tail).toMatchObject([{ index: 3 }, { index: 4 }]);
  });
});

describe('retention', () => {
  const NOW_MS = 1_000 * HOUR_MS;

  /** Snapshots of the indexes 3, 5 and 7, which are 90, 70 and 40 minutes old unless a clock was wrong. */
  async function saveHistory({ fileSkewMs = 0, leaderSkewMs = 0 } = {}): Promise<void> {
    for (const [last, minutes] of [
      [3, 90],
      [5, 70],
      [7, 40],
    ] as const) {
      const timeMs = NOW_MS - minutes * 60_000;
      await saveThrough(last, { timeMs: timeMs + leaderSkewMs });
      utimesSync(await saveSnapshot(timeMs + leaderSkewMs), 0, new Date(timeMs + fileSkewMs));
    }
    await saveThrough(9);
  }

  it('keeps what it takes to go back as far as promised, and says what it deletes', async () => {
    await saveHistory();
    expect((await prune({ localNowMs: NOW_MS, clusterNowMs: NOW_MS })).map(describeBackupEvent)).toEqual([
      expect.stringMatching(/^Deleted the history before index 5 \(1970-02-11 14:50:00.*: 4 files/),
    ]);
    expect(await verdict()).toMatchObject({ ok: true, ranges: ['5-9'], files: 4 });
  });

  it('keeps recent entries before a snapshot that was taken while the only clock was behind', async () => {
    await saveThrough(3, { timeMs: NOW_MS - 90 * 60_000 });
    utimesSync(await saveSnapshot(NOW_MS - 90 * 60_000), 0, new Date(NOW_MS - 90 * 60_000));
    await saveThrough(5, { timeMs: NOW_MS - 60_000 });
    await saveThrough(7, { timeMs: HOUR_MS });
    utimesSync(await saveSnapshot(HOUR_MS), 0, new Date(HOUR_MS));

    await prune({ localNowMs: NOW_MS, clusterNowMs: NOW_MS });

    expect(await verdict()).toMatchObject({ ok: true, ranges: ['3-7'] });
  });

  const SKEW_MS = 100 * HOUR_MS;
  it.each([
    ['the files seem old', { fileSkewMs: -SKEW_MS }, {}],
    ['the clock of the leader was behind', { leaderSkewMs: -SKEW_MS }, {}],
    ['the local clock is ahead', {}, { localNowMs: NOW_MS + SKEW_MS }],
    ['the files seem old and the cluster is ahead', { fileSkewMs: -SKEW_MS }, { clusterNowMs: NOW_MS + SKEW_MS }],
  ])('deletes no more if %s', async (_, skews, clocks) => {
    await saveHistory(skews);
    expect(await prune({ localNowMs: NOW_MS, clusterNowMs: NOW_MS, ...clocks })).toMatchObject([
      { type: 'kept', index: 7 },
      { type: 'deleted', index: 5 },
    ]);
  });

  it('deletes nothing without the time of the cluster', async () => {
    await saveHistory();
    expect(await prune({ localNowMs: NOW_MS, clusterNowMs: Number.NaN })).toEqual([]);
  });

  it('goes on after a clock that was once far ahead', async () => {
    const entry = write();
    await saveSnapshot(2 * Date.now());
    await writeAnchor(dir, entry.index, [entry]);
    expect(await prune()).toMatchObject([{ type: 'deleted', index: 2 }]);
  });

  it('keeps the snapshot before one that the later entries do not continue', async () => {
    await saveThrough(3);
    machine.apply(logIndex(3), encodeUtf8('put unlogged 1'));
    await saveSnapshot();
    machine.apply(logIndex(3), encodeUtf8('delete unlogged'));
    await saveThrough(5);
    expect(await prune()).toEqual([]);
  });

  it.each([
    [
      'a restore',
      async (backup: BackupListing) => (await restoreStateAt(backup, getLastBackupIndex(backup))).info,
      { index: 7 },
    ],
    ['a verification', verifyBackup, { ok: true, ranges: [{ to: { index: 7 } }] }],
  ])('does not disturb %s', async (_, read, result) => {
    await saveThrough(3);
    const outcome = await withBackupListing<object>(dir, async (backup) => {
      if (position.index === 3) {
        await saveThrough(5);
        await saveSnapshot();
        await saveThrough(7);
        await prune();
      }
      return await read(backup);
    });
    expect(outcome).toMatchObject(result);
  });

  it.each([
    ['6m', '6 minutes'],
    ['90m', '1 hour 30 minutes'],
    ['2w', '14 days'],
    ['6mo', '186 days'],
    ['12mo', '372 days'],
  ])('says that %s is %s', (text, words) => {
    expect(describeBackupEvent({ type: 'keeping', keepMs: parseRetentionMs(text) })).toContain(
      `Keeping ${words} of history`,
    );
  });

  it.each(['7', '1M', '0s'])('refuses to keep %s', (text) => {
    expect(() => parseRetentionMs(text)).toThrow('with a unit');
  });
});

describe('the upkeep', () => {
  it('takes two snapshots in the time to keep, if there are new entries', async () => {
    const isDue = (hours: number) => isSnapshotDue(dir, Date.now() + hours * HOUR_MS, 6 * HOUR_MS);
    expect(await isDue(4)).toBe(false);
    await saveThrough(3);
    expect([await isDue(2), await isDue(4)]).toEqual([false, true]);
  });

  it('merges the small files before a large one', async () => {
    for (const last of [2, 3, 10_000, 10_001, 10_002]) await saveThrough(last);
    await mergeSmallFiles(dir);
    expect((await listBackup(dir)).entriesFiles.filter(({ isMerged }) => isMerged)).toMatchObject([
      { first: 2, last: 3 },
    ]);
  });

  it('merges small files, and deletes them only an hour later', async () => {
    while (position.index < 260) await saveThrough(position.index + 1);
    writeFileSync(`${getBackupSnapshotPath(dir, 0)}.0123abcd.new`, '');
    for (const _ of [1, 2]) await mergeSmallFiles(dir);
    await deleteLeftovers(dir, Date.now());
    expect(await verdict()).toMatchObject({ ok: true, files: 261 });
    await deleteLeftovers(dir, Date.now() + 2 * HOUR_MS);

    expect(readdirSync(dir)).toHaveLength(6);
    expect(await restored(new Date(100_000))).toBe('100');
    expect(await verdict()).toMatchObject({ ok: true, ranges: ['1-260'] });
  });
});

describe('a restore', () => {
  const apply = (index: number, command: object) =>
    JSON.parse(decodeUtf8(machine.apply(logIndex(index), encodeUtf8(JSON.stringify(command)), LEASE_LEVEL)));

  it('of a cluster ends its locks and sessions, and lets leased keys expire', () => {
    apply(2, { op: 'lock', lock: 'job', owner: 'ann', ttlMs: 5_000 });
    apply(3, { op: 'txn', changes: [{ op: 'put', key: 'alive', value: '' }], lease: 2 });
    void machine.restore(
      buildRestoredState(concatBytes([...(machine.snapshot() ?? [])]), logIndex(100)),
      logIndex(100),
    );

    expect(store.leaseTable.save()).toEqual([{ id: 99, ttlMs: 5_000, isForKeys: true, keys: ['alive'] }]);
    const place = {
      session: decodeSessionId(new Uint8Array(16)),
      sequence: 1,
      acknowledgedBelow: 1,
      openedAt: 3,
    };
    expect(
      machine.applyInSession({ index: logIndex(101), term: term(1) }, { place, command: encodeUtf8('put a 1') }).type,
    ).toBe('refused');
  });

  it('of keys is refused if one has changed since, or if they exceed one command', () => {
    const difference = { key: 'n', now: '1', index: 1, restored: '0' };
    write();
    expect(apply(3, { op: 'txn', ...buildRestoreTransaction([difference]) }).applied).toBe(false);
    expect(() => buildRestoreTransaction([{ ...difference, restored: '"'.repeat(600_000) }])).toThrow(
      'Nothing was written',
    );
  });
});
