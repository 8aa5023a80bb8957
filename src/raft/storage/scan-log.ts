// Scans and verifies the log's files (segments) at startup, without changing them. Each entry is stored as a frame: a
// header with a checksum, then the command.

import { requirePresent } from '../../lib/assert.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import { type ScanResult, type ScanVisitor, scanLog } from '../../logfmt/scan.ts';
import type { TermRun } from '../core/log.ts';
import type { LoggedConfiguration } from '../core/quorum.ts';
import { INDEX_ZERO, type LogIndex, logIndex, TERM_ZERO, term } from '../model/brands.ts';
import { listAllMembers, type Member } from '../model/configuration.ts';
import { decodeConfigurationEntry, ENTRY_MARK, isSupportedEntry } from '../model/entry.ts';
import type { SnapshotInfo } from '../model/snapshot.ts';
import type { Disk, DiskFile } from './disk.ts';
import { getSegmentPath, LOG_DIRECTORY, parseSegmentName } from './layout.ts';
import { Segment } from './segment.ts';
import { TermRuns } from './term-runs.ts';

/** The log as found on disk, before any repair. */
export interface ScannedLog {
  readonly segments: readonly Segment[];
  /** The index of the first entry, or of the next one if the log is empty. */
  readonly firstIndex: LogIndex;
  readonly terms: TermRuns;
  /** In log order. */
  readonly configurations: readonly LoggedConfiguration[];
  /** Undefined if the log has no segments. */
  readonly lastSegmentScan: ScanResult | undefined;
}

/**
 * Scans all segments and records the offsets of their entries. The log may overlap `snapshot`, but must not leave a
 * gap after it. Throws `damaged` for any damage except a torn or zero-filled tail of the last segment. Throws
 * `unsupported` for an entry from a later version: a node must not vote with a log that it cannot apply.
 */
export async function scanSegments(
  disk: Disk,
  directory: string,
  { batchBytesMax, levelMax }: ScanOptions,
  snapshot: SnapshotInfo | undefined,
): Promise<ScannedLog> {
  const segmentFirstIndexes = await listSegmentFirstIndexes(disk);
  const firstIndex = segmentFirstIndexes[0] ?? logIndex(1);
  const indexBeforeLog = logIndex(firstIndex - 1);
  if (indexBeforeLog > (snapshot?.index ?? 0))
    throw createDamagedLogError(directory, describeMissingPrefix(directory, firstIndex));
  const segments: Segment[] = [];
  const terms = new TermRuns(findPrecedingTermRun(indexBeforeLog, snapshot));
  const configurations: LoggedConfiguration[] = [];
  let lastSegmentScan: ScanResult | undefined;
  for (const [segmentNumber, index] of segmentFirstIndexes.entries()) {
    const segment = new Segment(index);
    throwIfGap(segments.at(-1)?.lastIndex ?? indexBeforeLog, segment, directory);
    const segmentPosition = segmentNumber === segmentFirstIndexes.length - 1 ? 'last' : 'earlier';
    lastSegmentScan = await scanSegment(disk, {
      segment,
      terms,
      configurations,
      segmentPosition,
      directory,
      batchBytesMax,
      levelMax,
    });
    segments.push(segment);
  }
  return { segments, firstIndex, terms, configurations, lastSegmentScan };
}

/** Returns the term of `index`, the entry just before the log, as a `TermRun`; undefined if it is unknown. */
function findPrecedingTermRun(index: LogIndex, snapshot: SnapshotInfo | undefined): TermRun | undefined {
  if (index === INDEX_ZERO) return { firstIndex: INDEX_ZERO, term: TERM_ZERO };
  return snapshot?.index === index ? { firstIndex: index, term: snapshot.term } : undefined;
}

function describeMissingPrefix(directory: string, firstIndex: LogIndex): string {
  return `The log in ${directory} starts at entry ${firstIndex}, and no intact snapshot has the entries before it.`;
}

export function createDamagedLogError(directory: string, message: string): RaftError {
  return new RaftError('damaged', message, {
    suggestions: [
      suggest('log verify', [directory], 'lists the damage'),
      suggest('log inspect', [directory], 'shows the entries around it'),
      suggest('log repair', [directory], 'shows what can be done'),
      suggest('node rejoin', [{ 'data-dir': directory }], 'copies the log from the other nodes'),
    ],
  });
}

export interface ScanOptions {
  /** The maximum size of one write, and so of a torn tail. */
  readonly batchBytesMax: number;
  /** The highest feature level (version of the rules for applying entries) that this node supports. */
  readonly levelMax: number;
}

interface SegmentScanContext extends ScanOptions {
  readonly segment: Segment;
  readonly terms: TermRuns;
  readonly configurations: LoggedConfiguration[];
  /** Only the last segment may end in a torn write. */
  readonly segmentPosition: 'last' | 'earlier';
  readonly directory: string;
}

async function scanSegment(disk: Disk, context: SegmentScanContext): Promise<ScanResult> {
  const { segment, terms, configurations, segmentPosition, batchBytesMax, levelMax, directory } = context;
  const file = requirePresent(await disk.open(segment.path, { create: false }), segment.path);
  try {
    const options = {
      fileBytes: await file.size(),
      segmentPosition,
      firstIndex: BigInt(segment.firstIndex),
      previousTerm: BigInt(terms.lastTerm),
      batchBytesMax,
    };
    const visitor: ScanVisitor = {
      frame: (offset, index, frameTerm, commandBytes, bytes, frameStart) => {
        // Skip valid frames after a damaged one: either they are truncated as a torn tail, or startup fails.
        if (offset !== segment.endOffset || index !== segment.lastIndex + 1 || frameTerm < terms.lastTerm) return;
        if (index > INDEX_MAX || !Number.isSafeInteger(frameTerm)) return;
        segment.append(FRAME_HEADER_BYTES + commandBytes);
        terms.append(logIndex(index), term(frameTerm));
        const commandStart = frameStart + FRAME_HEADER_BYTES;
        // Fast path: every entry but a plain client command starts with `ENTRY_MARK`. Plain commands need no checks.
        if (bytes[commandStart] !== ENTRY_MARK[0]) return;
        const content = bytes.subarray(commandStart, commandStart + commandBytes);
        if (!isSupportedEntry(content, levelMax))
          throw createOtherVersionError(`Could not read entry ${index} in ${directory}/${segment.path}`);
        const configuration = decodeConfigurationEntry(content);
        if (configuration !== undefined) configurations.push({ index: logIndex(index), configuration });
      },
    };
    const result = await runScan(scanLog(options, visitor), file);
    throwIfDamaged(result, context);
    return result;
  } finally {
    await file.close();
  }
}

/** Returns the members of the last readable configuration in a possibly damaged log, or an empty list. */
export async function readLastMembers(disk: Disk): Promise<readonly Member[]> {
  let members: readonly Member[] = [];
  try {
    for (const firstIndex of await listSegmentFirstIndexes(disk))
      await visitReadableEntries(disk, firstIndex, (command) => {
        const configuration = decodeConfigurationEntry(command);
        if (configuration !== undefined) members = listAllMembers(configuration);
      });
  } catch {
    // Return what was found before the error.
  }
  return members;
}

/** Visits the valid entries of a possibly damaged segment. The bytes of `command` may be reused afterwards. */
export async function visitReadableEntries(
  disk: Disk,
  firstIndex: LogIndex,
  visit: (command: Uint8Array, index: number, term: number) => void,
): Promise<void> {
  const visitor: ScanVisitor = {
    frame: (_offset, index, frameTerm, commandBytes, bytes, frameStart) => {
      const commandStart = frameStart + FRAME_HEADER_BYTES;
      visit(bytes.subarray(commandStart, commandStart + commandBytes), index, frameTerm);
    },
  };
  const path = getSegmentPath(firstIndex);
  const file = requirePresent(await disk.open(path, { create: false, isReadOnly: true }), path);
  try {
    // The position only decides how problems are classified.
    const options = { fileBytes: await file.size(), segmentPosition: 'last', firstIndex: BigInt(firstIndex) } as const;
    await runScan(scanLog(options, visitor), file);
  } finally {
    await file.close();
  }
}

export async function listSegmentFirstIndexes(disk: Disk): Promise<readonly LogIndex[]> {
  return (await disk.list(LOG_DIRECTORY)).map(parseSegmentName).filter((index) => index !== undefined);
}

/** Runs the scanner, a generator that yields the byte ranges that it needs, by reading them from `file`. */
async function runScan(steps: ReturnType<typeof scanLog>, file: DiskFile): Promise<ScanResult> {
  let step = steps.next();
  while (!step.done) step = steps.next(await file.pread(step.value.position, step.value.length));
  return step.value;
}

function throwIfDamaged(result: ScanResult, context: SegmentScanContext): void {
  const { segment, directory } = context;
  const fatalProblem = result.problems.find((problem) => problem.fatal);
  if (fatalProblem !== undefined) {
    const where = `${directory}/${segment.path} is damaged at offset ${fatalProblem.offset}`;
    throw createDamagedLogError(directory, `${where} (${fatalProblem.kind}): ${fatalProblem.detail}.`);
  }
  // The scanner accepts frames whose term or index is too large, but `scanSegment` skips them. So also check that the
  // segment ends where the scanner's valid frames end (`keptBytes`).
  if (!result.fatal && segment.endOffset === result.keptBytes) return;
  const message = `${directory}/${segment.path} is damaged at offset ${segment.endOffset}: the next entry has an invalid index or term.`;
  throw createDamagedLogError(directory, message);
}

function throwIfGap(previousIndex: LogIndex, segment: Segment, directory: string): void {
  if (segment.firstIndex === previousIndex + 1) return;
  const message =
    `The log in ${directory} has entries up to ${previousIndex}, ` +
    `but its next file, ${segment.path}, starts with ${segment.firstIndex} (index-gap at offset 0).`;
  throw createDamagedLogError(directory, message);
}
