import { SCAN_CHUNK_BYTES } from '../../../../lib/limits.ts';
import type { Problem } from '../../../../logfmt/damage.ts';
import type { Position } from '../../../../logfmt/frame.ts';
import { findDataEnd } from '../../../../logfmt/resync.ts';
import { FileWindow, type Reading } from '../../../../logfmt/window.ts';
import type {
  ForeignFact,
  ForeignFile,
  ForeignReader,
  ForeignVisitor,
  ServerFiles,
} from '../../log-format.ts';
import { Entries } from '../entries.ts';
import { stableFacts } from '../stable.ts';
import { CATALOG_FILE, type Catalog, readCatalog } from './catalog.ts';
import { logIn } from './entry.ts';
import { type Batch, batchAt } from './frames.ts';
import { segmentNamed } from './names.ts';

/** Frames begin at multiples of this. */
const ALIGNMENT = 8;

interface Progress {
  readonly last: Position | undefined;
  /** Entries may be missing before the next one, because they are damaged. */
  readonly mayLackEntries: boolean;
}

/** Reads the segments of raft-wal. */
export class WalReader implements ForeignReader {
  readonly committedThrough = 0n;
  readonly catalog = { name: CATALOG_FILE, read: () => this.#readCatalog() } as const;
  readonly #visitor: ForeignVisitor;
  readonly #entries = new Entries();
  #catalog: Catalog | undefined;
  #progress: Progress = { last: undefined, mayLackEntries: true };
  /** Where a file continues if it is read again. */
  #resumeAt = { name: '', offset: 0, progress: this.#progress };

  constructor(visitor: ForeignVisitor) {
    this.#visitor = visitor;
  }

  get facts(): readonly ForeignFact[] {
    const uint64In = (bytes: Uint8Array) =>
      bytes.length === 8 ? new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0, true) : undefined;
    return [...this.#entries.facts, ...stableFacts(this.#catalog?.stable ?? new Map(), uint64In)];
  }

  *#readCatalog(): Reading<void> {
    this.#catalog = yield* readCatalog();
  }

  *read(file: ForeignFile): Reading<void> {
    const id = segmentNamed(file.name)?.id;
    // Left over from a crash: its program deletes it when it starts.
    if (id !== undefined && this.#catalog?.segments.some((segment) => BigInt(segment.id) === id) === false)
      return;
    if (this.#resumeAt.name === file.name) this.#progress = this.#resumeAt.progress;
    else this.#resumeAt = { name: file.name, offset: 0, progress: this.#progress };
    let window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
    // Limits the work for files that were made to look like many long batches.
    const budget = { bytesLeft: 16 * file.fileBytes + 64 * SCAN_CHUNK_BYTES };
    // Searched once: a busy program would always have written more, and the rest of the file is long.
    let dataEnd: number | undefined;
    for (let offset = this.#resumeAt.offset; offset < window.fileBytes; ) {
      const batch = yield* batchAt(window, offset, budget);
      if (batch?.isIntact === true) {
        this.#take(batch);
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
      const next = yield* findNextBatch(window, { from: batch?.end ?? offset + ALIGNMENT, dataEnd, budget });
      // Its program may have been writing this batch when it was read. If another follows, it is complete by now.
      window = new FileWindow(file.fileBytes, SCAN_CHUNK_BYTES);
      if (next !== undefined && (yield* batchAt(window, offset, budget))?.isIntact === true) continue;
      this.#reportDamage(file, { offset, end: next ?? window.fileBytes, isTail: next === undefined });
      if (next === undefined) return;
      offset = next;
    }
  }

  #take({ entries }: Batch): void {
    for (const { offset, frameBytes, data } of entries) {
      const log = logIn(data);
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
        this.#visitor.entry(this.#entries.take(log, { offset, recordBytes: frameBytes }));
    }
  }

  /** raft-wal drops a last write that is not whole. Damage before is not noticed until the entries are needed. */
  #reportDamage(
    { isLast }: ForeignFile,
    found: Pick<Found, 'offset' | 'end'> & { readonly isTail: boolean },
  ): void {
    const index = (this.#progress.last?.index ?? 0n) + 1n;
    const { isTail, ...place } = found;
    this.#progress = { ...this.#progress, mayLackEntries: true };
    if (isTail && isLast) {
      const detail = `the last write did not finish or is damaged. Its entries, from ${index} on, are dropped at the next start`;
      this.#report({ kind: 'torn-tail', ...place, detail, fatal: false });
      return;
    }
    const detail = `the checksum of the entries that were written together from ${index} on does not match`;
    this.#report({ kind: 'checksum-mismatch', ...place, detail, fatal: true });
  }

  #report({ end, ...problem }: Found): void {
    this.#visitor.problem({ ...problem, length: end - problem.offset });
  }
}

type Found = Omit<Problem, 'length'> & { readonly end: number };

interface Search {
  readonly from: number;
  readonly dataEnd: number;
  readonly budget: { bytesLeft: number };
}

/** Where the next intact batch begins. Its checksum does not match from any other place. */
function* findNextBatch(window: FileWindow, { from, dataEnd, budget }: Search): Reading<number | undefined> {
  for (let offset = from; offset < dataEnd && budget.bytesLeft > 0; offset += ALIGNMENT) {
    budget.bytesLeft -= ALIGNMENT;
    const batch = yield* batchAt(window, offset, budget);
    if (batch?.isIntact === true) return offset;
  }
  return undefined;
}

/** The index of the last entry that the log has now. */
export async function lastIndexIn(files: ServerFiles): Promise<bigint | undefined> {
  const names = (await files.list('.')).filter((name) => segmentNamed(name) !== undefined).sort();
  for (const name of names.reverse()) {
    let last: bigint | undefined;
    const entry = ({ index }: Position) => {
      last = index;
    };
    const reader = new WalReader({ entry, problem: () => {} });
    await files.read(CATALOG_FILE, reader.catalog.read);
    await files.read(name, (fileBytes) => reader.read({ name, fileBytes, isLast: true }));
    if (last !== undefined) return last;
  }
  return undefined;
}
