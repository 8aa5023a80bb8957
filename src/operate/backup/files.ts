import { createReadStream, existsSync } from 'node:fs';
import { readFile, rename } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { constants, gunzip, gzip } from 'node:zlib';
import { loadSnapshot, verifySnapshotFile } from '../../inspect/source/snapshot-file.ts';
import { requirePresent } from '../../lib/assert.ts';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { createReadError, createWriteError, getSystemErrorCode } from '../../lib/fs-errors.ts';
import { createOtherVersionError } from '../../lib/other-version.ts';
import { type AtomicWriteOptions, writeFileAtomic } from '../../lib/sys/whole-file.ts';
import { decodeEntries, encodeFrames } from '../../logfmt/frame.ts';
import { getField, tryParseJsonBytes } from '../../net/http/json.ts';
import { decodePayload, type Entry, getPayloadTime } from '../../raft/model/entry.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import {
  anchorPath,
  type EntriesFile,
  entriesPath,
  readBackup,
  type SnapshotFile,
  snapshotPath,
  startPath,
} from './directory.ts';

const FORMAT = 'raft-backup';
const VERSION = 1;
const LINE_FEED = 0x0a;

/** The header is a gzip member of its own, so that its checksum is within this many bytes. */
const HEADER_BYTES_MAX = 1_024;

/** An entry in the log of a cluster. */
export interface Position {
  readonly clusterId: string;
  readonly index: number;
  readonly term: number;
}

/** The first line of a file with entries. */
export interface EntriesHeader {
  /** The entry before the first one. */
  readonly after: Position;
  /** The earliest and the latest time in its entries; null if none has one. */
  readonly timesMs: readonly [number, number] | null;
  /** The hash of the state on a node after the last entry, if it was known. */
  readonly stateHash: number | undefined;
}

export interface Entries extends Omit<EntriesHeader, 'timesMs'> {
  /** At least one. */
  readonly entries: readonly Entry[];
  /** The same, encoded. */
  readonly frames: Uint8Array;
}

export function timeOfEntry({ command }: Entry): number | undefined {
  return getPayloadTime(decodePayload(command));
}

/** The position of the last one. */
function endOf({ after, entries }: Entries): Position {
  const { index, term } = requirePresent(entries.at(-1), 'the last entry');
  return { clusterId: after.clusterId, index, term };
}

export async function writeEntries(dir: string, content: Entries, { isMerged = false } = {}): Promise<void> {
  const {
    after: { clusterId, index, term },
    entries,
    frames,
    stateHash,
  } = content;
  const header: EntriesHeader = { after: { clusterId, index, term }, timesMs: timesOf(entries), stateHash };
  const line = `${JSON.stringify({ format: FORMAT, version: VERSION, ...header })}\n`;
  const members = [line, frames].map((part) => promisify(gzip)(part, { level: constants.Z_BEST_SPEED }));
  await write(
    entriesPath(dir, { first: index + 1, last: endOf(content).index, isMerged }),
    await Promise.all(members),
  );
}

/** Errors: `damaged`, `unsupported`, and those of `unreadable`. */
export async function readEntries(file: EntriesFile): Promise<Entries> {
  const { header, frames } = await unpack(file);
  const { entries, end } = decodeEntries(frames);
  const isWhole =
    end === 'complete' &&
    entries.at(-1)?.index === file.last &&
    entries.every(({ index }, at) => index === file.first + at);
  if (!isWhole) throw damaged(file, 'does not have the entries of its name');
  return { ...header, entries, frames };
}

export async function readHeader(file: EntriesFile): Promise<EntriesHeader> {
  return (await unpack(file, HEADER_BYTES_MAX)).header;
}

/**
 * Saves a snapshot as it arrives. It gets its name only if `accept` does not throw. Errors: `unreachable` if it is damaged,
 * and those of the pieces.
 */
export async function writeSnapshot(
  dir: string,
  pieces: AsyncIterable<Uint8Array>,
  accept?: (info: SnapshotInfo) => Promise<void>,
): Promise<SnapshotInfo> {
  let info: SnapshotInfo | undefined;
  await write(snapshotPath(dir, 0), pieces, {
    async choosePath(temporary) {
      info = await verifySnapshotFile(temporary);
      if (info === undefined) throw new RaftError('unreachable', 'The snapshot arrived damaged.');
      await accept?.(info);
      const path = snapshotPath(dir, info.index);
      // A damaged file with this name would be kept in place of the new one.
      if (existsSync(path) && (await verifySnapshotFile(path))?.index !== info.index)
        await rename(path, `${path}.damaged`);
      return path;
    },
  });
  const saved = requirePresent(info, 'what was checked');
  const { starts, snapshots } = await readBackup(dir);
  if (starts.length === 0) await writeMarker(startPath(dir, (snapshots[0] ?? saved).index));
  return saved;
}

/** Saves the entries up to the index of a snapshot, with which the cluster's log is compared later. */
export function writeAnchor(dir: string, index: number, entries: readonly Entry[]): Promise<void> {
  return write(anchorPath(dir, index), [encodeFrames(entries)], { replaces: true });
}

/** Empty if the file is missing or damaged. */
export async function readAnchor(dir: string, index: number): Promise<readonly Entry[]> {
  const { entries, end } = decodeEntries(await readFile(anchorPath(dir, index)).catch(() => EMPTY_BYTES));
  return end === 'complete' && entries.at(-1)?.index === index ? entries : [];
}

/** An empty file that records a fact in its name, so that no file ever has to change. */
export function writeMarker(path: string): Promise<void> {
  return write(path, []);
}

export async function readSnapshot(file: SnapshotFile): Promise<Snapshot> {
  const snapshot = await loadSnapshot(file.path).catch(failing(file));
  if (snapshot?.info.index !== file.index) throw damaged(file, 'is damaged');
  return snapshot;
}

export async function readSnapshotInfo(file: SnapshotFile): Promise<SnapshotInfo> {
  const info = await verifySnapshotFile(file.path).catch(failing(file));
  if (info?.index !== file.index) throw damaged(file, 'is damaged');
  return info;
}

export function damaged({ path }: { readonly path: string }, what: string): RaftError {
  return new RaftError('damaged', `${path} ${what}.`);
}

/** For `catch`: damage becomes a value. */
export function damageOf(error: unknown): RaftError {
  if (error instanceof RaftError && error.code === 'damaged') return error;
  throw error;
}

/** For `catch`: a file that is damaged or gone becomes a value. */
export function catchLoss(error: unknown): RaftError {
  return error instanceof RaftError && error.code === 'no-such-file' ? error : damageOf(error);
}

function timesOf(entries: readonly Entry[]): EntriesHeader['timesMs'] {
  let [min, max] = [Number.POSITIVE_INFINITY, 0];
  for (const entry of entries) {
    const timeMs = timeOfEntry(entry);
    min = Math.min(min, timeMs ?? min);
    max = Math.max(max, timeMs ?? max);
  }
  return min > max ? null : [min, max];
}

async function unpack(
  file: EntriesFile,
  bytesMax?: number,
): Promise<{ header: EntriesHeader; frames: Uint8Array }> {
  const packed = await buffer(createReadStream(file.path, { end: bytesMax })).catch(failing(file));
  const finishFlush = bytesMax === undefined ? constants.Z_FINISH : constants.Z_SYNC_FLUSH;
  const bytes = await promisify(gunzip)(packed, { finishFlush }).catch(() => Buffer.alloc(0));
  const lineEnd = bytes.indexOf(LINE_FEED) + 1;
  const header = tryParseJsonBytes(bytes.subarray(0, lineEnd));
  if (getField(header, 'format') !== FORMAT) throw damaged(file, 'is damaged');
  if (getField(header, 'version') !== VERSION) throw createOtherVersionError(`Could not read ${file.path}`);
  return { header: header as EntriesHeader, frames: bytes.subarray(lineEnd) };
}

async function write(
  path: string,
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  options?: AtomicWriteOptions,
): Promise<void> {
  try {
    await writeFileAtomic(path, pieces, { ...options, mode: 0o600 });
  } catch (error) {
    if (error instanceof RaftError) throw error;
    // Another process follows the cluster, too. The same name has the same entries.
    if (getSystemErrorCode(error) === 'EEXIST') return;
    const failure = createWriteError(path, error);
    if (failure.code !== 'disk-full') throw failure;
    throw new RaftError('disk-full', failure.message, {
      suggestions: ['Free some space on this disk, or start the backup with a shorter --keep.'],
      cause: error,
    });
  }
}

function failing({ path }: { readonly path: string }): (cause: unknown) => never {
  return (cause) => {
    throw cause instanceof RaftError ? cause : createReadError(path, cause);
  };
}
