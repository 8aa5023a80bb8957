import { concatBytes, EMPTY_BYTES } from '../../lib/bytes.ts';
import { EXCERPT_BYTES_MAX, FRAME_COMMAND_BYTES_MAX } from '../../lib/limits.ts';
import { decodeFrame, FRAME_HEADER_BYTES } from '../../logfmt/frame.ts';
import type { PayloadKind } from '../../raft/model/entry.ts';
import { briefWords } from '../entry/entry-words.ts';
import { kindOf, payloadOf, timeOf } from '../entry/payload.ts';
import type { Secrets } from '../entry/secrets.ts';
import { headerOf } from '../source/frame-at.ts';
import type { SegmentFile } from '../source/locate.ts';
import { readBytes } from '../source/log-file.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import type { IndexedEntry, IndexedRow, RowPlace } from './log-index.ts';

/** What the inspector's list shows of an entry besides its position. */
export interface EntryContent {
  readonly type: 'entry';
  readonly row: IndexedEntry;
  readonly kind: PayloadKind;
  readonly timeMs: number | undefined;
  readonly size: number;
  readonly crc: number | undefined;
  readonly preview: string;
}

/** The entry was replaced after the log was indexed. */
export interface ChangedContent {
  readonly type: 'changed';
  readonly row: IndexedEntry;
}

export type RowContent = EntryContent | ChangedContent;

export interface RowBytes<Row extends IndexedRow = IndexedRow> {
  readonly row: Row;
  readonly bytes: Uint8Array;
  /** The records of `row.earlierParts`. */
  readonly earlier?: readonly Uint8Array[];
}

/** Enough to tell the length of any entry. */
const HEAD_BYTES = 32;

/** No terminal is wider. */
export const PREVIEW_CHARACTERS_MAX = 400;

/** Reads the list's columns of some rows. Damaged rows have none. Errors: `not-permitted`, `disk-failed`. */
export async function readContents(
  rows: readonly IndexedRow[],
  secrets: Secrets,
  previewMax = PREVIEW_CHARACTERS_MAX,
): Promise<readonly RowContent[]> {
  const contents: RowContent[] = [];
  for await (const found of readEntries(rows)) contents.push(contentOf(found, secrets, previewMax));
  return contents;
}

/**
 * Reads the entries among some rows, in the order of the log. Of a long one of this program, only the first
 * `EXCERPT_BYTES_MAX` bytes are read. Errors: `not-permitted`, `disk-failed`.
 */
export async function* readEntries(
  rows: readonly IndexedRow[],
): AsyncGenerator<RowBytes<IndexedEntry>, void> {
  let block: RowBytes | undefined;
  for (const row of rows) {
    if (row.type === 'damage') continue;
    let bytes =
      block?.row.segment.path === row.segment.path
        ? block.bytes.subarray(row.offset - block.row.offset)
        : EMPTY_BYTES;
    if (bytes.length < Math.max(HEAD_BYTES, excerptBytes(row.segment, bytes))) {
      bytes = await readStart(row, (read) => excerptBytes(row.segment, read));
      block = { row, bytes };
    }
    yield { row, bytes: bytes.subarray(0, excerptBytes(row.segment, bytes)), ...(await readEarlier(row)) };
  }
}

/** The bytes of a row: a whole entry, or the first `EXCERPT_BYTES_MAX` of a damaged range. */
export async function readRowBytes(row: IndexedRow): Promise<RowBytes> {
  const { segment, offset } = row;
  if (row.type === 'damage')
    return { row, bytes: await readBytes(segment.path, offset, Math.min(row.length, EXCERPT_BYTES_MAX)) };
  return { row, bytes: await readRecord(row), ...(await readEarlier(row)) };
}

async function readEarlier({ earlierParts }: IndexedEntry): Promise<Pick<RowBytes, 'earlier'>> {
  return earlierParts === undefined ? {} : { earlier: await Promise.all(earlierParts.map(readRecord)) };
}

async function readRecord(place: RowPlace): Promise<Uint8Array> {
  const bytes = await readStart(place, (read) => storedLength(place.segment, read));
  return bytes.subarray(0, storedLength(place.segment, bytes));
}

/** Reads from the start of an entry, until the bytes that are there show that they are enough. */
async function readStart(
  { segment, offset }: RowPlace,
  wanted: (read: Uint8Array) => number,
): Promise<Uint8Array> {
  let length = EXCERPT_BYTES_MAX;
  for (;;) {
    const bytes = await readBytes(segment.path, offset, length);
    const more = wanted(bytes);
    if (more <= bytes.length || bytes.length < length) return bytes;
    length = more;
  }
}

/** An entry in the bytes of its row. Of a long command, only the start may be there. */
export interface FoundEntry extends Pick<LogEntry, 'command' | 'foreign'> {
  /** The length of the command. */
  readonly size: number;
  /** Undefined if the format has none. */
  readonly crc: number | undefined;
}

/** Undefined if the bytes are not that entry any more. */
export function entryIn({ row, bytes, earlier }: RowBytes<IndexedEntry>): FoundEntry | undefined {
  const { format } = row.segment;
  if (format !== undefined) {
    const entry = format.entryAt(bytes, row.offset, earlier);
    if (entry?.index !== row.index || entry.term !== row.term) return undefined;
    const { command, foreign } = entry;
    return {
      command,
      size: command.length,
      crc: foreign?.crc,
      ...(foreign === undefined ? {} : { foreign }),
    };
  }
  const header = headerOf(bytes);
  if (header?.index !== row.index || header.term !== row.term) return undefined;
  const isWhole = bytes.length >= FRAME_HEADER_BYTES + header.size;
  if (isWhole && decodeFrame(bytes).type !== 'frame') return undefined;
  return { command: bytes.subarray(FRAME_HEADER_BYTES), size: header.size, crc: header.crc };
}

/** The bytes of a row with the command of another entry instead of its own. */
export function withCommand(bytes: Uint8Array, own: FoundEntry, other: FoundEntry): Uint8Array {
  if (own.command === other.command) return bytes;
  const at = own.command.byteOffset - bytes.byteOffset;
  return concatBytes([bytes.subarray(0, at), other.command, bytes.subarray(at + own.command.length)]);
}

/** How much of the entry at the start of some bytes lists read. */
function excerptBytes(segment: SegmentFile, bytes: Uint8Array): number {
  const length = storedLength(segment, bytes);
  // An entry of another system can only be decoded as a whole.
  return segment.format === undefined ? Math.min(length, EXCERPT_BYTES_MAX) : length;
}

/** The length of the entry at the start of some bytes. */
function storedLength({ format }: SegmentFile, bytes: Uint8Array): number {
  if (format !== undefined) return format.recordBytes(bytes);
  return FRAME_HEADER_BYTES + Math.min(headerOf(bytes)?.size ?? 0, FRAME_COMMAND_BYTES_MAX);
}

function contentOf(found: RowBytes<IndexedEntry>, secrets: Secrets, previewMax: number): RowContent {
  const { row } = found;
  const entry = entryIn(found);
  if (entry === undefined) return { type: 'changed', row };
  const payload = payloadOf(secrets.shown(entry, row.segment));
  const { size, crc } = entry;
  return {
    type: 'entry',
    row,
    kind: kindOf(payload),
    timeMs: timeOf(payload),
    size,
    crc,
    preview: briefWords(payload, previewMax),
  };
}
