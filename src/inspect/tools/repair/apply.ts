// Executes a repair plan. The repaired log is assembled from pieces: byte ranges retained from the damaged log (type
// `own`), and entries copied from the donor, which is another node's log.

import { link, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { requirePresent } from '../../../lib/assert.ts';
import { createOtherVersionError, RaftError } from '../../../lib/errors.ts';
import { classifyDiskError, describeSystemError, getSystemErrorCode } from '../../../lib/fs-errors.ts';
import { SCAN_CHUNK_BYTES, SMALL_BODY_BYTES_MAX } from '../../../lib/limits.ts';
import { sum } from '../../../lib/math.ts';
import { syncDirectory, writeFileAtomic } from '../../../lib/sys/atomic-write.ts';
import { quoteShellArg } from '../../../lib/text/quote.ts';
import { encodeRawFrame } from '../../../logfmt/frame.ts';
import { decodeHardState, encodeHardState } from '../../../logfmt/records.ts';
import { logIndex } from '../../../raft/model/brands.ts';
import { getDataDirectory, type LogLocation, type SegmentFile } from '../../log/locate.ts';
import { LogFile, readBytes } from '../../log/log-file.ts';
import type { OnProgress } from '../../log/progress.ts';
import type { Donor } from './donor.ts';
import { type LogPiece, type RepairPlan, suggestNodeRejoin } from './plan.ts';

export interface RepairedFile {
  readonly file: string;
  /** The path under which the original file is preserved. */
  readonly kept: string;
  /** Whether the file was removed, because none of its content was retained. */
  readonly isRemoved: boolean;
}

/**
 * Executes a repairable plan. The caller must hold the lock of the data directory.
 *
 * If entries may be lost, the repair first records that the node must start no election until it has them again. The
 * repair then hard-links each original file to a backup name and replaces the file atomically. After a crash, either
 * the log is repaired or a node still refuses to start on it.
 *
 * Throws `disk-full`, `disk-failed`, `not-permitted` or `damaged`.
 */
export async function applyRepair(
  plan: RepairPlan,
  donor: Donor | undefined,
  onProgress: OnProgress = () => {},
): Promise<readonly RepairedFile[]> {
  if (plan.verdict !== 'repairable') return [];
  const { location } = plan.survey;
  const directory = getDataDirectory(location);
  try {
    if (directory !== undefined && plan.abstainThrough !== undefined)
      await recordAbstention(directory, plan.abstainThrough);
    const repairedFiles: RepairedFile[] = [];
    const addProgress = createProgressReporter(plan.pieces, onProgress);
    for (const [segmentNumber, segment] of location.segments.entries()) {
      const pieces = plan.pieces.filter((piece) => piece.segment === segment);
      if (isSegmentUnchanged(plan, segment, pieces)) addProgress(sum(pieces.map(countRetainedBytes)));
      else if (pieces.length > 0 || segmentNumber === 0)
        repairedFiles.push(await replaceSegment(segment, pieces, donor, addProgress));
      else repairedFiles.push(await removeSegment(segment));
    }
    return repairedFiles;
  } catch (error) {
    if (error instanceof RaftError) throw error;
    throw createRepairFailedError(location, error);
  }
}

function createRepairFailedError({ path, segments }: LogLocation, cause: unknown): RaftError {
  const code = classifyDiskError(cause);
  const reason = describeSystemError(cause);
  const directory = dirname(segments[0].path);
  return new RaftError(code, `The repair of ${path} failed: ${reason}.`, {
    suggestions: [
      ...(code === 'disk-full'
        ? [
            `Free as much space as the log takes (df -h ${quoteShellArg(directory)}) and a few inodes (df -i), or raise the quota or the file size limit (ulimit -f).`,
            'Then run the repair again.',
          ]
        : []),
      'All original files are kept, under their own names or as FILE.damaged-N.',
    ],
    cause,
  });
}

function isSegmentUnchanged(plan: RepairPlan, segment: SegmentFile, pieces: readonly LogPiece[]): boolean {
  const hasAction = plan.actions.some((action) => action.segment === segment);
  return !hasAction && pieces.length === 1 && pieces[0]?.type === 'own' && pieces[0].offset === 0;
}

async function replaceSegment(
  segment: SegmentFile,
  pieces: readonly LogPiece[],
  donor: Donor | undefined,
  addProgress: (moreBytes: number) => void,
): Promise<RepairedFile> {
  const { path } = segment;
  const generateChunks = async function* () {
    await using damagedFile = await LogFile.open(path);
    for (const piece of pieces) {
      if (piece.type === 'donor') yield* readDonorFrames(requirePresent(donor, 'the other log'), piece);
      else
        for await (const chunk of readRetainedBytes(damagedFile, piece)) {
          yield chunk;
          addProgress(chunk.length);
        }
    }
  };
  let backupPath = path;
  await replaceFile(path, generateChunks(), async () => {
    backupPath = await createBackupLink(path);
  });
  return { file: path, kept: backupPath, isRemoved: false };
}

/** Replaces a file atomically. Throws `not-permitted` if its owner would change: the node could not read it. */
async function replaceFile(
  path: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  beforeRename: () => Promise<void> = async () => {},
): Promise<void> {
  const checkOwnerAndPrepare = async (temporaryPath: string): Promise<void> => {
    const [oldStats, newStats] = await Promise.all([stat(path), stat(temporaryPath)]);
    if (oldStats.uid !== newStats.uid || oldStats.gid !== newStats.gid)
      throw new RaftError('not-permitted', `${path} belongs to another user, who could not read the repaired file.`, {
        suggestions: [`Run the repair as the owner of the file: ls -ln ${quoteShellArg(path)}`],
      });
    await beforeRename();
  };
  await writeFileAtomic(path, chunks, { overwrite: true, beforeRename: checkOwnerAndPrepare });
}

/** Progress counts only the bytes retained from the damaged log, not the few from the donor. */
function createProgressReporter(pieces: readonly LogPiece[], onProgress: OnProgress): (moreBytes: number) => void {
  const totalBytes = sum(pieces.map(countRetainedBytes));
  let doneBytes = 0;
  return (moreBytes) => {
    doneBytes += moreBytes;
    onProgress(doneBytes, totalBytes);
  };
}

function countRetainedBytes(piece: LogPiece): number {
  return piece.type === 'own' ? piece.end - piece.offset : 0;
}

async function removeSegment({ path }: SegmentFile): Promise<RepairedFile> {
  const backupPath = await createBackupLink(path);
  await rm(path);
  await syncDirectory(dirname(path));
  return { file: path, kept: backupPath, isRemoved: true };
}

async function* readRetainedBytes(
  damagedFile: LogFile,
  { offset, end }: Extract<LogPiece, { type: 'own' }>,
): AsyncGenerator<Uint8Array, void> {
  for (let position = offset; position < end; position += SCAN_CHUNK_BYTES) {
    yield await damagedFile.read(position, Math.min(SCAN_CHUNK_BYTES, end - position));
  }
}

async function* readDonorFrames(
  donor: Donor,
  { from, to }: Extract<LogPiece, { type: 'donor' }>,
): AsyncGenerator<Uint8Array, void> {
  for (let index = from; index <= to; index++) {
    const frame = await donor.findEntry(index);
    if (frame === undefined)
      throw new RaftError('damaged', `Entry ${index} has disappeared from the other log.`, {
        suggestions: ['Run the repair again: this file was not changed.'],
      });
    yield encodeRawFrame(frame);
  }
}

/** Durably hard-links a file to `<file>.damaged-<n>`, and returns that path. */
async function createBackupLink(path: string): Promise<string> {
  for (let suffix = 1; ; suffix++) {
    const backupPath = `${path}.damaged-${suffix}`;
    try {
      await link(path, backupPath);
      await syncDirectory(dirname(path));
      return backupPath;
    } catch (error) {
      if (getSystemErrorCode(error) !== 'EEXIST') throw error;
    }
  }
}

/** Records in the hard state that the node must start no election until it has regained `lastLostIndex`. */
async function recordAbstention(directory: string, lastLostIndex: bigint): Promise<void> {
  const path = join(directory, 'state');
  const state = decodeHardState(await readBytes(path, 0, SMALL_BODY_BYTES_MAX));
  if (state.type === 'unknown') throw createOtherVersionError(`Could not read ${path} (${state.detail})`);
  if (state.type === 'damaged')
    throw new RaftError('damaged', `${path} is missing or damaged. A node does not start without it.`, {
      suggestions: [suggestNodeRejoin(directory)],
    });
  const abstainThrough = logIndex(Math.max(Number(lastLostIndex), state.value.abstainThrough));
  const encodedState = encodeHardState({ ...state.value, abstainThrough });
  await replaceFile(path, [encodedState]);
}
