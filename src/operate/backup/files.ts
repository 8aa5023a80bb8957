// Reads and writes the individual files of a backup. An entries file is gzipped: one line of JSON as header, then the
// entries as frames (their on-disk records in a log).

import { createReadStream, existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { constants, gunzip, gzip } from 'node:zlib';
import { loadSnapshot, verifySnapshotFile } from '../../inspect/log/snapshot-file.ts';
import { requirePresent } from '../../lib/assert.ts';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { createReadError, createWriteError, getSystemErrorCode } from '../../lib/fs-errors.ts';
import { type AtomicWriteOptions, writeFileAtomic } from '../../lib/sys/atomic-write.ts';
import { renameWhenFree } from '../../lib/sys/platform/files.ts';
import { decodeEntries, encodeFrames } from '../../logfmt/frame.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { decodePayload, type Entry, getPayloadTime } from '../../raft/model/entry.ts';
import { describeMachine } from '../../raft/model/machine-name.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import {
  type BackupSnapshotFile,
  type EntriesFile,
  getAnchorPath,
  getBackupSnapshotPath,
  getEntriesPath,
  getStartMarkerPath,
  listBackup,
} from './directory.ts';

const ENTRIES_FORMAT_NAME = 'raft-backup';
const ENTRIES_FORMAT_VERSION = 1;
const LINE_FEED = 0x0a;

/** The header is a separate gzip member, so this many leading bytes suffice to decompress and verify it. */
const HEADER_BYTES_MAX = 1_024;

export interface ClusterLogPosition {
  readonly clusterId: string;
  readonly index: number;
  readonly term: number;
}

/** The first line of an entries file. */
export interface EntriesHeader {
  /** The position of the entry that precedes the file's first entry. */
  readonly after: ClusterLogPosition;
  /** The earliest and latest timestamps of the file's entries. Null if no entry has one. */
  readonly timesMs: readonly [number, number] | null;
  /** A node's state hash after the file's last entry, if known. */
  readonly stateHash: number | undefined;
  /** See `LogPage.valueHash`. */
  readonly valueHash?: number | undefined;
}

/** The content of one entries file. */
export interface EntryBatch extends Omit<EntriesHeader, 'timesMs'> {
  /** Never empty. */
  readonly entries: readonly Entry[];
  /** `entries`, encoded as log frames. */
  readonly frames: Uint8Array;
}

export function getEntryTimeMs({ command }: Entry): number | undefined {
  return getPayloadTime(decodePayload(command));
}

export async function writeEntriesFile(dir: string, batch: EntryBatch, { isMerged = false } = {}): Promise<void> {
  const { after, entries, frames, stateHash, valueHash } = batch;
  // Callers may pass an `after` with extra fields, which must not get into the header.
  const { clusterId, index, term } = after;
  const header: EntriesHeader = {
    after: { clusterId, index, term },
    timesMs: computeTimeRange(entries),
    stateHash,
    valueHash,
  };
  const line = `${JSON.stringify({ format: ENTRIES_FORMAT_NAME, version: ENTRIES_FORMAT_VERSION, ...header })}\n`;
  const gzipMembers = [line, frames].map((part) => promisify(gzip)(part, { level: constants.Z_BEST_SPEED }));
  const last = requirePresent(entries.at(-1), 'the last entry').index;
  await writeBackupFile(getEntriesPath(dir, { first: index + 1, last, isMerged }), await Promise.all(gzipMembers));
}

/** Checks the content against the file's name. Throws `damaged`, `unsupported`, or a read error. */
export async function readEntriesFile(file: EntriesFile): Promise<EntryBatch> {
  const { header, frames } = await decompressEntriesFile(file);
  const { entries, stopReason } = decodeEntries(frames);
  const isComplete =
    stopReason === 'complete' &&
    entries.at(-1)?.index === file.last &&
    entries.every(({ index }, i) => index === file.first + i);
  if (!isComplete) throw createDamagedFileError(file, 'does not contain the entries that its name indicates');
  return { ...header, entries, frames };
}

/** Throws `damaged` unless the file continues the history that has reached a position. */
export function requireContinuation(
  file: EntriesFile,
  { after, entries }: Pick<EntryBatch, 'after' | 'entries'>,
  { clusterId, index, term }: ClusterLogPosition,
): void {
  if (after.clusterId !== clusterId)
    throw createDamagedFileError(file, `belongs to another cluster, ${after.clusterId}`);
  // The file must agree on the term at the current position, which is either within the file or just before it.
  if ((entries[index - file.first] ?? after).term !== term)
    throw createDamagedFileError(file, `does not follow entry ${index} of term ${term}`);
}

export async function readEntriesHeader(file: EntriesFile): Promise<EntriesHeader> {
  return (await decompressEntriesFile(file, HEADER_BYTES_MAX)).header;
}

/**
 * Streams a snapshot into the backup. Also writes the start marker, which records where the backup begins, if there
 * is none. Discards the snapshot if `validate` throws. Throws `unreachable` if the snapshot arrives damaged, and any
 * error from `chunks`.
 */
export async function writeBackupSnapshot(
  dir: string,
  chunks: AsyncIterable<Uint8Array>,
  validate?: (info: SnapshotInfo) => Promise<void>,
): Promise<SnapshotInfo> {
  let info: SnapshotInfo | undefined;
  // The index is known only once the snapshot has arrived, so 0 is a placeholder until `choosePath` names the file.
  await writeBackupFile(getBackupSnapshotPath(dir, 0), chunks, {
    async choosePath(temporaryPath) {
      info = await verifySnapshotFile(temporaryPath);
      if (info === undefined) throw new RaftError('unreachable', 'The snapshot was corrupted in transit.');
      await validate?.(info);
      const path = getBackupSnapshotPath(dir, info.index);
      // The write never replaces an existing file, so move a damaged file of the same name aside.
      if (existsSync(path) && (await verifySnapshotFile(path))?.index !== info.index)
        await renameWhenFree(path, `${path}.damaged`);
      return path;
    },
  });
  const savedInfo = requirePresent(info, 'what was checked');
  const { startMarkers, snapshots } = await listBackup(dir);
  if (startMarkers.length === 0) await writeMarker(getStartMarkerPath(dir, (snapshots[0] ?? savedInfo).index));
  return savedInfo;
}

/** Saves a snapshot's anchor: the last entries up to its index, which are later compared with the cluster's log. */
export function writeAnchor(dir: string, index: number, entries: readonly Entry[]): Promise<void> {
  return writeBackupFile(getAnchorPath(dir, index), [encodeFrames(entries)], { overwrite: true });
}

/** Reads the anchor of the snapshot at `index`. Returns no entries if the file is missing or damaged. */
export async function readAnchor(dir: string, index: number): Promise<readonly Entry[]> {
  const { entries, stopReason } = decodeEntries(await readFile(getAnchorPath(dir, index)).catch(() => EMPTY_BYTES));
  return stopReason === 'complete' && entries.at(-1)?.index === index ? entries : [];
}

/** Creates an empty marker file. The file name holds the information, so that no backup file ever has to change. */
export function writeMarker(path: string): Promise<void> {
  return writeBackupFile(path, []);
}

export async function readBackupSnapshot(file: BackupSnapshotFile): Promise<Snapshot> {
  const snapshot = await loadSnapshot(file.path).catch(rethrowAsReadError(file));
  if (snapshot?.info.index !== file.index) throw createDamagedFileError(file, 'is damaged');
  return snapshot;
}

export async function readBackupSnapshotInfo(file: BackupSnapshotFile): Promise<SnapshotInfo> {
  const info = await verifySnapshotFile(file.path).catch(rethrowAsReadError(file));
  if (info?.index !== file.index) throw createDamagedFileError(file, 'is damaged');
  return info;
}

export function createDamagedFileError({ path }: { readonly path: string }, problem: string): RaftError {
  return new RaftError('damaged', `${path} ${problem}.`);
}

/** A `catch` handler: returns the error if its code is `damaged`, and rethrows it otherwise. */
export function returnIfDamaged(error: unknown): RaftError {
  if (error instanceof RaftError && error.code === 'damaged') return error;
  throw error;
}

/** Like `returnIfDamaged`, but also for the code `no-such-file`. */
export function returnIfDamagedOrMissing(error: unknown): RaftError {
  return error instanceof RaftError && error.code === 'no-such-file' ? error : returnIfDamaged(error);
}

function computeTimeRange(entries: readonly Entry[]): EntriesHeader['timesMs'] {
  let [min, max] = [Number.POSITIVE_INFINITY, 0];
  for (const entry of entries) {
    const timeMs = getEntryTimeMs(entry);
    min = Math.min(min, timeMs ?? min);
    max = Math.max(max, timeMs ?? max);
  }
  return min > max ? null : [min, max];
}

async function decompressEntriesFile(
  file: EntriesFile,
  bytesMax?: number,
): Promise<{ header: EntriesHeader; frames: Uint8Array }> {
  const compressed = await buffer(createReadStream(file.path, { end: bytesMax })).catch(rethrowAsReadError(file));
  // `Z_SYNC_FLUSH` accepts truncated input, as when only the header is read.
  const finishFlush = bytesMax === undefined ? constants.Z_FINISH : constants.Z_SYNC_FLUSH;
  const bytes = await promisify(gunzip)(compressed, { finishFlush }).catch(() => Buffer.alloc(0));
  const framesOffset = bytes.indexOf(LINE_FEED) + 1;
  const header = tryParseJsonBytes(bytes.subarray(0, framesOffset));
  if (getField(header, 'format') !== ENTRIES_FORMAT_NAME) throw createDamagedFileError(file, 'is damaged');
  if (getField(header, 'version') !== ENTRIES_FORMAT_VERSION)
    throw createOtherVersionError(`Could not read ${file.path}`);
  return { header: header as EntriesHeader, frames: bytes.subarray(framesOffset) };
}

async function writeBackupFile(
  path: string,
  chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  options?: AtomicWriteOptions,
): Promise<void> {
  try {
    await writeFileAtomic(path, chunks, options);
  } catch (error) {
    if (error instanceof RaftError) throw error;
    // Another backup process wrote this file first. Files with the same name have the same entries.
    if (getSystemErrorCode(error) === 'EEXIST') return;
    const failure = createWriteError(path, error);
    if (failure.code !== 'disk-full') throw failure;
    throw new RaftError('disk-full', failure.message, {
      suggestions: [
        'Free some space (df -h) or inodes (df -i) on this disk, or start the backup with a shorter --keep.',
      ],
      cause: error,
    });
  }
}

export function rethrowAsReadError({ path }: { readonly path: string }): (cause: unknown) => never {
  return (cause) => {
    throw cause instanceof RaftError ? cause : createReadError(path, cause);
  };
}

/** Thrown if entries must be applied to `snapshot`, but the user gave no `--machine` file with the code to do so. */
export class MachineNeededError extends RaftError {
  readonly snapshot: Snapshot;

  constructor(snapshot: Snapshot) {
    const owner = describeMachine(getSnapshotMachineName(snapshot));
    super('unsupported', `This backup is of ${owner}. Without --machine FILE, only its snapshots can be restored.`, {
      suggestions: [`Add --machine FILE, or use the nearest snapshot: --index ${snapshot.info.index}`],
    });
    this.snapshot = snapshot;
  }
}
