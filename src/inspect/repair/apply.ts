import { link, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { classifyDiskError, describeSystemError, getSystemErrorCode } from '../../lib/fs-errors.ts';
import { SCAN_CHUNK_BYTES, SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { createOtherVersionError } from '../../lib/other-version.ts';
import { sum } from '../../lib/sum.ts';
import { syncDirectory } from '../../lib/sys/sync-directory.ts';
import { writeFileAtomic } from '../../lib/sys/whole-file.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import { encodeRawFrame } from '../../logfmt/frame.ts';
import { decodeState, encodeState } from '../../logfmt/records.ts';
import { logIndex } from '../../raft/model/brands.ts';
import { dataDirectoryOf, type LogLocation, type SegmentFile } from '../source/locate.ts';
import { LogFile, readBytes } from '../source/log-file.ts';
import type { OnProgress } from '../source/progress.ts';
import type { Donor } from './donor.ts';
import { type Piece, type RepairPlan, replaceNode } from './plan.ts';

export interface RepairedFile {
  readonly file: string;
  /** The path of the original file. */
  readonly kept: string;
  /** The file was removed, because nothing in it was kept. */
  readonly isRemoved: boolean;
}

/**
 * Carries out a repairable plan. The caller must hold the lock of the data directory. First it records that the node
 * must abstain from votes. Then it gives the original of each file a second name, and replaces the file atomically.
 * After a crash the log is either repaired, or a node still refuses to start on it. Errors: `disk-full`, `disk-failed`,
 * `not-permitted`, `damaged`.
 */
export async function applyRepair(
  plan: RepairPlan,
  donor: Donor | undefined,
  onProgress: OnProgress = () => {},
): Promise<readonly RepairedFile[]> {
  if (plan.verdict !== 'repairable') return [];
  const { location } = plan.survey;
  const directory = dataDirectoryOf(location);
  try {
    if (directory !== undefined && plan.abstainThrough !== undefined)
      await noteAbstention(directory, plan.abstainThrough);
    const done: RepairedFile[] = [];
    const tell = tellOfPieces(plan.pieces, onProgress);
    for (const [at, segment] of location.segments.entries()) {
      const pieces = plan.pieces.filter((piece) => piece.segment === segment);
      if (isUnchanged(plan, segment, pieces)) tell(sum(pieces.map(pieceBytes)));
      else if (pieces.length > 0 || at === 0)
        done.push(await replaceSegment(segment, pieces, { donor, tell }));
      else done.push(await removeSegment(segment));
    }
    return done;
  } catch (error) {
    if (error instanceof RaftError) throw error;
    throw unfinished(location, error);
  }
}

function unfinished({ path, segments }: LogLocation, cause: unknown): RaftError {
  const code = classifyDiskError(cause);
  const reason = describeSystemError(cause);
  const directory = dirname(segments[0].path);
  return new RaftError(code, `The repair of ${path} failed: ${reason}.`, {
    suggestions: [
      ...(code === 'disk-full'
        ? [
            `Free as much space as the log takes (df -h '${directory}'), or raise the quota or the file size limit (ulimit -f).`,
            'Then run the repair again.',
          ]
        : []),
      'All original files are kept, under their names or as FILE.damaged-N.',
    ],
    cause,
  });
}

function isUnchanged(plan: RepairPlan, segment: SegmentFile, pieces: readonly Piece[]): boolean {
  const isTouched = plan.actions.some((action) => action.segment === segment);
  return !isTouched && pieces.length === 1 && pieces[0]?.type === 'own' && pieces[0].offset === 0;
}

async function replaceSegment(
  segment: SegmentFile,
  pieces: readonly Piece[],
  { donor, tell }: { readonly donor: Donor | undefined; readonly tell: (moreBytes: number) => void },
): Promise<RepairedFile> {
  const { path } = segment;
  const chunks = async function* () {
    await using source = await LogFile.open(path);
    for (const piece of pieces) {
      if (piece.type === 'donor') yield* framesOf(requirePresent(donor, 'the other log'), piece);
      else
        for await (const chunk of bytesOf(source, piece)) {
          yield chunk;
          tell(chunk.length);
        }
    }
  };
  let kept = path;
  await replaceFile(path, chunks(), async () => {
    kept = await linkBeside(path);
  });
  return { file: path, kept, isRemoved: false };
}

/** Replaces a file of a node, which must be able to read the new one even if another user runs the repair. */
async function replaceFile(
  path: string,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  whenWhole: () => Promise<void> = async () => {},
): Promise<void> {
  const beforeNaming = async (temporary: string): Promise<void> => {
    const [before, after] = await Promise.all([stat(path), stat(temporary)]);
    if (before.uid !== after.uid || before.gid !== after.gid)
      throw new RaftError(
        'not-permitted',
        `${path} belongs to another user, who could not read the repaired file.`,
        { suggestions: [`Run the repair as the owner of the file: ls -ln ${quoteShellArg(path)}`] },
      );
    await whenWhole();
  };
  await writeFileAtomic(path, chunks, { replaces: true, beforeRename: checkOwner });
}

/** Reports progress in bytes of this log. Few bytes come from the other one. */
function tellOfPieces(pieces: readonly Piece[], onProgress: OnProgress): (moreBytes: number) => void {
  const totalBytes = sum(pieces.map(pieceBytes));
  let doneBytes = 0;
  return (moreBytes) => {
    doneBytes += moreBytes;
    onProgress(doneBytes, totalBytes);
  };
}

function pieceBytes(piece: Piece): number {
  return piece.type === 'own' ? piece.end - piece.offset : 0;
}

async function removeSegment({ path }: SegmentFile): Promise<RepairedFile> {
  const kept = await linkBeside(path);
  await rm(path);
  await syncDirectory(dirname(path));
  return { file: path, kept, isRemoved: true };
}

async function* bytesOf(
  source: LogFile,
  { offset, end }: Extract<Piece, { type: 'own' }>,
): AsyncGenerator<Uint8Array, void> {
  for (let at = offset; at < end; at += SCAN_CHUNK_BYTES) {
    yield await source.read(at, Math.min(SCAN_CHUNK_BYTES, end - at));
  }
}

async function* framesOf(
  donor: Donor,
  { from, to }: Extract<Piece, { type: 'donor' }>,
): AsyncGenerator<Uint8Array, void> {
  for (let index = from; index <= to; index++) {
    const frame = await donor.entry(index);
    if (frame === undefined)
      throw new RaftError('damaged', `Entry ${index} has disappeared from the other log.`, {
        suggestions: ['Run the repair again: this file was not changed.'],
      });
    yield encodeRawFrame(frame);
  }
}

/** Gives a file a second name, `<file>.damaged-<n>`, and makes it durable. */
async function linkBeside(path: string): Promise<string> {
  for (let number = 1; ; number++) {
    const name = `${path}.damaged-${number}`;
    try {
      await link(path, name);
      await syncDirectory(dirname(path));
      return name;
    } catch (error) {
      if (getSystemErrorCode(error) !== 'EEXIST') throw error;
    }
  }
}

/**
 * Makes the node remember the cut until a leader has sent it all entries up to an index. See `abstainThrough` in
 * docs/FORMAT.md.
 */
async function noteAbstention(directory: string, index: bigint): Promise<void> {
  const path = join(directory, 'state');
  const state = decodeState(await readBytes(path, 0, SMALL_BODY_BYTES_MAX));
  if (state.type === 'unknown') throw createOtherVersionError(`Could not read ${path} (${state.detail})`);
  if (state.type === 'damaged')
    throw new RaftError('damaged', `${path} is missing or damaged. A node does not start without it.`, {
      suggestions: [replaceNode(directory)],
    });
  const abstainThrough = logIndex(Math.max(Number(index), state.value.abstainThrough));
  const next = encodeState({ ...state.value, abstainThrough });
  await replaceFile(path, [next]);
}
