import { SCAN_CHUNK_BYTES } from '../../../../lib/limits.ts';
import type { Problem } from '../../../../logfmt/damage.ts';
import type { Position } from '../../../../logfmt/frame.ts';
import { findDataEnd } from '../../../../logfmt/resync.ts';
import { FileWindow, type ReadSteps } from '../../../../logfmt/window.ts';
import type {
  ForeignFact,
  ForeignFile,
  ForeignReader,
  ForeignVisitor,
  ServerFiles,
} from '../../log-format.ts';
import { EntryDecoder } from '../entry-decoder.ts';
import { listStableStoreFacts } from '../raft-log.ts';
import { CATALOG_FILE, readWalCatalog, type WalCatalog } from './catalog.ts';
import { decodeRaftWalEntry } from './entry.ts';
import { parseWalSegmentName, readWalBatch, type WalBatch } from './segment.ts';

/** Frames start at multiples of this offset. */
const FRAME_ALIGNMENT_BYTES = 8;

interface ReadProgress {
  readonly last: Position | undefined;
  /** Whether entries may be missing before the next one, because they are damaged. */
  readonly mayLackEntries: boolean;
}

/** Reads the segments of raft-wal. */
export class RaftWalReader implements ForeignReader {
  readonly committedThrough = 0n;
  readonly catalog = { name: CATALOG_FILE, read: () => this.#readCatalog() } as const;
  readonly #visitor: ForeignVisitor;
  readonly #entries = new EntryDecoder();
  #catalog: WalCatalog | undefined;
  #progress: ReadProgress = { last: undefined, mayLackEntries: true };
  /** Where reading resumes if the same file is read again. */
  #resumeAt = { name: '', offset: 0, progress: this.#progress };

  constructor(visitor: ForeignVisitor) {
    this.#visitor = visitor;
  }

  get facts(): readonly ForeignFact[] {
    const decodeUint64LE = (bytes: Uint8Array) =>
      bytes.length === 8 ? new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0, true) : undefined;
    return [
      ...this.#entries.facts,
      ...listStableStoreFacts(this.#catalog?.stable ?? new Map(), decodeUint64LE),
    ];
  }

  *#readCatalog(): ReadSteps<void> {
    this.#catalog = yield* readWalCatalog();
  }

  *read(file: ForeignFile): ReadSteps<void> {
    const id = parseWalSegmentName(file.name)?.id;
    // A segment that the catalog does not list is left over from a crash. The server deletes it on startup.
    if (id !== undefined && this.#catalog?.segments.some((segment) => BigInt(segment.id) === id) === false)
      return;
    if (this.#resumeAt.name === file.name) this.#progress = this.#resumeAt.progress;
    else this.#resumeAt = { name: file.name, offset: 0, progress: this.#progress };
    let window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
    // Limits the work on files crafted to look like many long batches.
    const budget = { bytesLeft: 16 * file.fileBytes + 64 * SCAN_CHUNK_BYTES };
    // Searched for only once, because a busy server would always have written more, and the rest of the file is long.
    let dataEnd: number | undefined;
    for (let offset = this.#resumeAt.offset; offset < window.fileBytes; ) {
      const batch = yield* readWalBatch(window, offset, budget);
      if (batch?.isIntact === true) {
        this.#acceptBatch(batch);
        offset = batch.end;
        this.#resumeAt = { name: file.name, offset, progress: this.#progress };
        continue;
      }
      dataEnd ??= yield* findDataEnd(window, offset);
      if (offset >= dataEnd) {
        const detail = 'space for later records';
        this.#report({ kind: 'zero-tail', offset, end: window.fileBytes, detail, fatal: false });
        return;
      }
      const next = yield* findNextBatch(window, {
        from: batch?.end ?? offset + FRAME_ALIGNMENT_BYTES,
        dataEnd,
        budget,
      });
      // The server may have been writing this batch during the read. If another batch follows, this one is complete
      // by now.
      window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
      if (next !== undefined && (yield* readWalBatch(window, offset, budget))?.isIntact === true) continue;
      this.#reportDamage(file, { offset, end: next ?? window.fileBytes, isTail: next === undefined });
      if (next === undefined) return;
      offset = next;
    }
  }

  #acceptBatch({ entries }: WalBatch): void {
    for (const { offset, frameBytes, data } of entries) {
      const log = decodeRaftWalEntry(data);
      const { last, mayLackEntries } = this.#progress;
      const isAfterGap = log !== undefined && last !== undefined && log.index > last.index + 1n;
      if (log === undefined) {
        const detail = 'an entry cannot be decoded';
        this.#report({ kind: 'checksum-mismatch', offset, end: offset + frameBytes, detail, fatal: true });
      } else if (isAfterGap && !mayLackEntries) {
        const detail = `index ${log.index} follows ${last.index}: the file with the entries between is missing`;
        this.#report({ kind: 'index-gap', offset, end: offset, detail, fatal: true });
      }
      this.#progress = { last: log ?? last, mayLackEntries: log === undefined };
      if (log !== undefined)
        this.#visitor.onEntry(this.#entries.decode(log, { offset, recordBytes: frameBytes }));
    }
  }

  /**
   * Reports a damaged batch. raft-wal drops an incomplete last write, and does not notice earlier damage until it
   * needs the entries.
   */
  #reportDamage(
    { isLast }: ForeignFile,
    damage: Pick<ProblemRange, 'offset' | 'end'> & { readonly isTail: boolean },
  ): void {
    const index = (this.#progress.last?.index ?? 0n) + 1n;
    const { isTail, ...range } = damage;
    this.#progress = { ...this.#progress, mayLackEntries: true };
    if (isTail && isLast) {
      const detail = `the last write did not finish or is damaged. Its entries, from ${index} on, are dropped at the next start`;
      this.#report({ kind: 'torn-tail', ...range, detail, fatal: false });
      return;
    }
    const detail = `the checksum of the entries that were written together from ${index} on does not match`;
    this.#report({ kind: 'checksum-mismatch', ...range, detail, fatal: true });
  }

  #report({ end, ...problem }: ProblemRange): void {
    this.#visitor.onProblem({ ...problem, length: end - problem.offset });
  }
}

type ProblemRange = Omit<Problem, 'length'> & { readonly end: number };

interface BatchSearch {
  readonly from: number;
  readonly dataEnd: number;
  readonly budget: { bytesLeft: number };
}

/** Finds the offset of the next intact batch. A batch's checksum matches only from its true start. */
function* findNextBatch(
  window: FileWindow,
  { from, dataEnd, budget }: BatchSearch,
): ReadSteps<number | undefined> {
  for (let offset = from; offset < dataEnd && budget.bytesLeft > 0; offset += FRAME_ALIGNMENT_BYTES) {
    budget.bytesLeft -= FRAME_ALIGNMENT_BYTES;
    const batch = yield* readWalBatch(window, offset, budget);
    if (batch?.isIntact === true) return offset;
  }
  return undefined;
}

/** Reads the index of the log's current last entry. */
export async function readLastWalIndex(files: ServerFiles): Promise<bigint | undefined> {
  const names = (await files.list('.')).filter((name) => parseWalSegmentName(name) !== undefined).sort();
  for (const name of names.reverse()) {
    let last: bigint | undefined;
    const onEntry = ({ index }: Position) => {
      last = index;
    };
    const reader = new RaftWalReader({ onEntry, onProblem: () => {} });
    await files.read(CATALOG_FILE, reader.catalog.read);
    await files.read(name, (fileBytes) => reader.read({ name, fileBytes, isLast: true }));
    if (last !== undefined) return last;
  }
  return undefined;
}
