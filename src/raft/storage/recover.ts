// Crash recovery at startup. A "frame" is one checksummed entry in a log file; a "torn tail" is an incomplete write
// at the end of the log.

import { requirePresent } from '../../lib/assert.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { decodeHardState, encodeHardState, type HardStateRecord } from '../../logfmt/records.ts';
import type { LoggedConfiguration } from '../core/quorum.ts';
import { INDEX_ZERO, type LogIndex, logIndex } from '../model/brands.ts';
import type { SnapshotInfo } from '../model/snapshot.ts';
import type { CommitHint } from './commit-hint.ts';
import type { Disk, DiskFile } from './disk.ts';
import { suggestRejoin } from './identity.ts';
import { deleteUnfinishedSnapshots } from './install-snapshot.ts';
import { LOG_DIRECTORY, STATE_FILE } from './layout.ts';
import { OpenSegment } from './open-segment.ts';
import { createDamagedLogError, type ScannedLog, scanSegments } from './scan-log.ts';
import { type LogLimits, SegmentedLog } from './segmented-log.ts';
import { readSmallFile, replaceFile } from './small-file.ts';

export interface RecoveredLog {
  readonly log: SegmentedLog;
  readonly state: HardStateRecord;
  readonly configurations: readonly LoggedConfiguration[];
}

/**
 * Reads the hard state and the log, which the caller has synced, and durably repairs the effects of a crash. Nothing is
 * changed before all checks have passed.
 * Errors: `damaged`; `unsupported` if another version wrote the data.
 */
export async function recoverLog(
  disk: Disk,
  options: {
    readonly directory: string;
    readonly commitHint: CommitHint;
    /** Entries up to this index are known to be committed. */
    readonly commitIndex: LogIndex;
    readonly snapshot: SnapshotInfo | undefined;
    readonly limits: LogLimits;
    readonly levelMax: number;
    /** Receives a message for each repair. */
    readonly warnings: string[];
  },
): Promise<RecoveredLog> {
  const { directory, commitHint, commitIndex, snapshot, limits, levelMax, warnings } = options;
  const { batchBytesMax } = limits;
  const storedState = await readStateFile(disk, directory);
  const scanned = await scanSegments(disk, directory, { batchBytesMax, levelMax }, snapshot);
  requireCommittedEntries(scanned, commitIndex, directory);
  const state = buildStartupState(storedState, scanned, warnings);
  await deleteUnfinishedSnapshots(disk);
  await replaceFile(disk, STATE_FILE, encodeHardState(state));
  const openSegment = await openLastSegment(disk, scanned, limits);
  if (scanned.lastSegmentScan?.tornTail !== undefined) {
    const savedTail = await quarantineTail(disk, openSegment);
    warnings.push(
      `${directory}/${openSegment.segment.path} had an incomplete write at offset ${openSegment.segment.endOffset}, probably from a crash: ` +
        `${savedTail.bytes} bytes were moved to ${directory}/${savedTail.path}.`,
    );
  }
  // After a failed sync in an earlier process, the last frames may exist only in the page cache.
  await openSegment.rewriteTail(batchBytesMax);
  await commitHint.openForWriting();
  const closedSegments = scanned.segments.slice(0, -1);
  const { device } = requirePresent(await disk.stat(LOG_DIRECTORY), LOG_DIRECTORY);
  return {
    log: new SegmentedLog(disk, { directory, device, closedSegments, openSegment, terms: scanned.terms }, limits),
    state,
    configurations: collectConfigurations(scanned, snapshot),
  };
}

/** Returns the configurations in the log. The snapshot's configuration comes first if the log no longer has it. */
function collectConfigurations(
  { configurations, firstIndex }: ScannedLog,
  snapshot: SnapshotInfo | undefined,
): readonly LoggedConfiguration[] {
  const isConfigurationCompacted = snapshot !== undefined && snapshot.configuration.index < firstIndex;
  return isConfigurationCompacted ? [snapshot.configuration, ...configurations] : configurations;
}

async function openLastSegment(disk: Disk, scanned: ScannedLog, limits: LogLimits): Promise<OpenSegment> {
  const last = scanned.segments.at(-1);
  if (last === undefined) return await OpenSegment.create(disk, logIndex(1), limits);
  return await OpenSegment.open(disk, last, limits);
}

async function readStateFile(disk: Disk, directory: string): Promise<HardStateRecord> {
  const bytes = await readSmallFile(disk, STATE_FILE, SMALL_BODY_BYTES_MAX);
  const decoded = bytes === undefined ? undefined : decodeHardState(bytes);
  if (decoded?.type === 'value') return decoded.value;
  if (decoded?.type === 'unknown')
    throw createOtherVersionError(`Could not read ${directory}/${STATE_FILE} (${decoded.detail})`);
  const problem = decoded === undefined ? 'is missing' : `is damaged: ${decoded.detail}`;
  throw new RaftError('damaged', `${directory}/${STATE_FILE} ${problem}. The node no longer knows its term and vote.`, {
    suggestions: [
      `Restore ${STATE_FILE} from a backup, but only if the node has not run since the backup: otherwise it could vote twice.`,
      suggestRejoin(directory),
    ],
  });
}

/** Throws `damaged` if committed entries are missing: the node would vote with a log that is too short. */
function requireCommittedEntries(scanned: ScannedLog, commitIndex: LogIndex, directory: string): void {
  const lastIndex = scanned.segments.at(-1)?.lastIndex ?? INDEX_ZERO;
  if (lastIndex >= commitIndex) return;
  const tornTail = scanned.lastSegmentScan?.tornTail;
  const path = scanned.segments.at(-1)?.path ?? LOG_DIRECTORY;
  const whereLogEnds =
    tornTail === undefined
      ? `The log in ${directory} ends at entry ${lastIndex}`
      : `${directory}/${path} is torn at offset ${tornTail.offset} (torn-tail), after entry ${lastIndex}`;
  throw createDamagedLogError(
    directory,
    `${whereLogEnds}, but entries up to ${commitIndex} are known to be committed and must not be lost.`,
  );
}

/**
 * Returns the hard state to start with, with the start count incremented and two repairs:
 * - A term is saved before its entries. So if the log has a later term, the state file was replaced by an older copy,
 *   and the node continues in the log's term.
 * - If the torn tail contains a complete frame, the node may have acknowledged that entry. `abstainThrough` records
 *   its index, so that the node votes as if it still had the entry.
 */
function buildStartupState(storedState: HardStateRecord, scanned: ScannedLog, warnings: string[]): HardStateRecord {
  let state = { ...storedState, startCount: storedState.startCount + 1 };
  const { lastTerm } = scanned.terms;
  if (lastTerm > state.currentTerm) {
    warnings.push(
      `The state file has term ${state.currentTerm}, but the log has entries of term ${lastTerm}: ` +
        `the file is older than the log. The node continues in term ${lastTerm}.`,
    );
    state = { ...state, currentTerm: lastTerm, votedFor: null };
  }
  const tornTail = scanned.lastSegmentScan?.tornTail;
  if (tornTail?.maybeAcknowledged === true) {
    const lastTruncatedIndex = getLastTruncatedIndex(scanned);
    warnings.push(
      `Entry ${lastTruncatedIndex} had an invalid checksum and was removed, but may have been acknowledged. The node will not ` +
        'become leader, or vote for a node whose log is behind this entry, until it has received the entry again.',
    );
    if (lastTruncatedIndex > state.abstainThrough) state = { ...state, abstainThrough: lastTruncatedIndex };
  }
  return state;
}

/** Returns the highest index in the torn tail or, if that is unknown, the first index after the intact log. */
function getLastTruncatedIndex(scanned: ScannedLog): LogIndex {
  const firstTruncatedIndex = (scanned.segments.at(-1)?.lastIndex ?? INDEX_ZERO) + 1;
  return logIndex(Math.max(firstTruncatedIndex, Number(scanned.lastSegmentScan?.tornTail?.lastIndex ?? 0n)));
}

const COPY_CHUNK_BYTES = 1024 * 1024;

export interface SavedTail {
  readonly path: string;
  /** The size of the saved tail, without trailing zeros. */
  readonly bytes: number;
}

/** Moves everything after the last valid frame to a separate file, which is durable before the log is truncated. */
async function quarantineTail(disk: Disk, openSegment: OpenSegment): Promise<SavedTail> {
  const savedTail = await copyTail(disk, openSegment);
  await openSegment.trimDurably();
  return savedTail;
}

async function copyTail(disk: Disk, openSegment: OpenSegment): Promise<SavedTail> {
  const path = await findUnusedTailPath(disk, openSegment.segment.path);
  const copy = requirePresent(await disk.open(path, { create: true }), path);
  try {
    const bytes = await copyTailBytes(openSegment, copy);
    await copy.fdatasync();
    await disk.fsyncDir(LOG_DIRECTORY);
    return { path, bytes };
  } finally {
    await copy.close();
  }
}

/** Copies everything after the last frame, without trailing zeros. Returns the number of bytes. */
async function copyTailBytes(openSegment: OpenSegment, copy: DiskFile): Promise<number> {
  const start = openSegment.segment.endOffset;
  let copiedBytes = 0;
  for (let offset = 0; ; offset += COPY_CHUNK_BYTES) {
    const chunk = await openSegment.pread(start + offset, COPY_CHUNK_BYTES);
    const end = chunk.findLastIndex((byte) => byte !== 0) + 1;
    if (end > 0) {
      await copy.pwrite(offset, chunk.subarray(0, end));
      copiedBytes = offset + end;
    }
    if (chunk.length < COPY_CHUNK_BYTES) return copiedBytes;
  }
}

async function findUnusedTailPath(disk: Disk, segmentPath: string): Promise<string> {
  const names = new Set(await disk.list(LOG_DIRECTORY));
  for (let suffix = 1; ; suffix++) {
    const path = `${segmentPath}.cut-${suffix}`;
    if (!names.has(path.slice(LOG_DIRECTORY.length + 1))) return path;
  }
}
