import type { ForeignFile, ForeignLogVisitor, ForeignReader, ServerFiles } from '../../../inspect/model/log-format.ts';
import type { LogMetadata } from '../../../inspect/model/metadata.ts';
import { SCAN_CHUNK_BYTES } from '../../../lib/limits.ts';
import type { Problem } from '../../../logfmt/damage.ts';
import type { Position } from '../../../logfmt/frame.ts';
import { findDataEnd } from '../../../logfmt/resync.ts';
import { FileWindow, type ReadSteps } from '../../../logfmt/window.ts';
import { EntryDecoder } from '../entry-decoder.ts';
import { decodeStableStore } from '../raft-log.ts';
import { CATALOG_FILE, readWalCatalog, type WalCatalog } from './catalog.ts';
import { decodeRaftWalEntry } from './entry.ts';
import { parseWalSegmentName, readWalBatch, type WalBatch } from './segment.ts';

/** Frames (the records in a segment) start at offsets that are multiples of this. */
const FRAME_ALIGNMENT_BYTES = 8;

interface ReadProgress {
  readonly lastEntry: Position | undefined;
  /** Whether a gap before the next entry is acceptable, as it is at the start and after damage. */
  readonly isGapAllowed: boolean;
}

/** Reads raft-wal segments batch by batch (entries that share one checksum). Reports damage and continues after it. */
export class RaftWalReader implements ForeignReader {
  // hashicorp/raft does not store its commit index.
  readonly committedThrough = 0n;
  readonly catalog = { name: CATALOG_FILE, read: () => this.#readCatalog() } as const;
  readonly #visitor: ForeignLogVisitor;
  readonly #decoder = new EntryDecoder();
  #loadedCatalog: WalCatalog | undefined;
  #progress: ReadProgress = { lastEntry: undefined, isGapAllowed: true };
  /** Where reading resumes if the same file is read again. */
  #resumePoint = { name: '', offset: 0, progress: this.#progress };

  constructor(visitor: ForeignLogVisitor) {
    this.#visitor = visitor;
  }

  get metadata(): LogMetadata {
    const decodeUint64LE = (bytes: Uint8Array) =>
      bytes.length === 8 ? new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0, true) : undefined;
    const { firstIndex = 0, minIndex = 0 } = this.#loadedCatalog?.segments[0] ?? {};
    return {
      ...this.#decoder.metadata,
      deletedBefore: minIndex > firstIndex ? minIndex : undefined,
      ...decodeStableStore(this.#loadedCatalog?.stableStoreValues ?? new Map(), decodeUint64LE),
    };
  }

  *#readCatalog(): ReadSteps<void> {
    this.#loadedCatalog = yield* readWalCatalog();
  }

  *read(file: ForeignFile): ReadSteps<void> {
    const segmentId = parseWalSegmentName(file.name)?.id;
    // Skip a segment that the catalog file does not list: it is left from a crash, and the server deletes it at start.
    if (
      segmentId !== undefined &&
      this.#loadedCatalog?.segments.some((segment) => BigInt(segment.id) === segmentId) === false
    )
      return;
    if (this.#resumePoint.name === file.name) this.#progress = this.#resumePoint.progress;
    else this.#resumePoint = { name: file.name, offset: 0, progress: this.#progress };
    let window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
    // Limits the work on files crafted to look like many long batches.
    const budget = { bytesLeft: 16 * file.fileBytes + 64 * SCAN_CHUNK_BYTES };
    // Where the file's trailing zeros begin. Computed only once: the scan is slow, and a busy server keeps writing.
    let dataEndOffset: number | undefined;
    for (let offset = this.#resumePoint.offset; offset < window.fileBytes;) {
      const batch = yield* readWalBatch(window, offset, budget);
      if (batch?.isIntact === true) {
        this.#acceptBatch(batch);
        offset = batch.endOffset;
        this.#resumePoint = { name: file.name, offset, progress: this.#progress };
        continue;
      }
      dataEndOffset ??= yield* findDataEnd(window, offset);
      if (offset >= dataEndOffset) {
        const detail = 'space for later records';
        this.#report({ kind: 'zero-tail', offset, end: window.fileBytes, detail, fatal: false });
        return;
      }
      const searchOffset = batch?.endOffset ?? offset + FRAME_ALIGNMENT_BYTES;
      const next = yield* findNextBatch(window, searchOffset, dataEndOffset, budget);
      // The bad batch may have been read in mid-write. If a later batch exists, that write has ended, so read it again.
      window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
      if (next !== undefined && (yield* readWalBatch(window, offset, budget))?.isIntact === true) continue;
      const range = { offset, end: next?.offset ?? window.fileBytes };
      this.#reportDamage(range, file.isLast && next === undefined, next?.index);
      if (next === undefined) return;
      offset = next.offset;
    }
  }

  #acceptBatch({ entryFrames }: WalBatch): void {
    for (const { offset, frameBytes, data } of entryFrames) {
      const entry = decodeRaftWalEntry(data);
      const { lastEntry, isGapAllowed } = this.#progress;
      const isAfterGap = entry !== undefined && lastEntry !== undefined && entry.index > lastEntry.index + 1n;
      if (entry === undefined) {
        const detail = 'an entry cannot be decoded';
        this.#report({ kind: 'checksum-mismatch', offset, end: offset + frameBytes, detail, fatal: true });
      } else if (isAfterGap && !isGapAllowed) {
        const detail = `index ${entry.index} follows ${lastEntry.index}: the file with the entries in between is missing`;
        this.#report({ kind: 'index-gap', offset, end: offset, detail, fatal: true });
      }
      this.#progress = { lastEntry: entry ?? lastEntry, isGapAllowed: entry === undefined };
      if (entry !== undefined) this.#visitor.onEntry(this.#decoder.decode(entry, { offset, recordBytes: frameBytes }));
    }
  }

  /** raft-wal drops an incomplete last write, and does not notice earlier damage until it needs the entries. */
  #reportDamage(range: Pick<ProblemRange, 'offset' | 'end'>, isAtLogEnd: boolean, nextIndex: bigint | undefined): void {
    const firstDamagedIndex = (this.#progress.lastEntry?.index ?? 0n) + 1n;
    this.#progress = { ...this.#progress, isGapAllowed: true };
    if (isAtLogEnd) {
      const detail = `the last write did not finish or is damaged. Its entries, from ${firstDamagedIndex} on, will be dropped at the next start`;
      this.#report({ kind: 'torn-tail', ...range, detail, fatal: false });
      return;
    }
    const isDeleted = nextIndex !== undefined && nextIndex <= (this.#loadedCatalog?.segments[0]?.minIndex ?? 0);
    const detail = `the checksum of the batch that starts at entry ${firstDamagedIndex} does not match`;
    const note = isDeleted ? '. The server has deleted these entries, and will not read them again' : '';
    this.#report({ kind: 'checksum-mismatch', ...range, detail: detail + note, fatal: !isDeleted });
  }

  #report({ end, ...problem }: ProblemRange): void {
    this.#visitor.onProblem({ ...problem, length: end - problem.offset });
  }
}

type ProblemRange = Omit<Problem, 'length'> & { readonly end: number };

/** Finds the next intact batch by trying each aligned offset. Only a batch's real start gives a valid checksum. */
function* findNextBatch(
  window: FileWindow,
  fromOffset: number,
  dataEndOffset: number,
  budget: { bytesLeft: number },
): ReadSteps<{ readonly offset: number; readonly index: bigint | undefined } | undefined> {
  for (let offset = fromOffset; offset < dataEndOffset && budget.bytesLeft > 0; offset += FRAME_ALIGNMENT_BYTES) {
    budget.bytesLeft -= FRAME_ALIGNMENT_BYTES;
    const batch = yield* readWalBatch(window, offset, budget);
    if (batch?.isIntact !== true) continue;
    const [frame] = batch.entryFrames;
    return { offset, index: frame && decodeRaftWalEntry(frame.data)?.index };
  }
  return undefined;
}

export async function readLastWalIndex(files: ServerFiles): Promise<bigint | undefined> {
  const names = (await files.list('.')).filter((name) => parseWalSegmentName(name) !== undefined).sort();
  for (const name of names.reverse()) {
    let lastIndex: bigint | undefined;
    const onEntry = ({ index }: Position) => {
      lastIndex = index;
    };
    const reader = new RaftWalReader({ onEntry, onProblem: () => {} });
    await files.read(CATALOG_FILE, reader.catalog.read);
    await files.read(name, (fileBytes) => reader.read({ name, fileBytes, isLast: true }));
    if (lastIndex !== undefined) return lastIndex;
  }
  return undefined;
}
