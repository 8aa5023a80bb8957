// Reads the bytes of rows (entries or damaged byte ranges) from disk, because `RowIndex` has only their locations.
// `segment.format` is set only for a foreign log: one of etcd, Consul, Nomad or Vault.

import { concatBytes, EMPTY_BYTES, getUint32 } from '../../../lib/bytes.ts';
import { EXCERPT_BYTES_MAX, FRAME_COMMAND_BYTES_MAX } from '../../../lib/limits.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import {
  decodeFrame,
  decodeFrameHeader,
  decodeFrameUnchecked,
  FRAME_FIELD_OFFSETS,
  FRAME_HEADER_BYTES,
} from '../../../logfmt/frame.ts';
import { listAccesses } from '../../../machines/kv/operations.ts';
import type { PayloadKind } from '../../../raft/model/entry.ts';
import type { EntryContent, RequestedChange } from '../../model/foreign-entry.ts';
import { parseKvPayload } from '../entry/expression/entry-values.ts';
import { MemberHistory } from '../entry/members.ts';
import {
  type AnyPayload,
  decodeEntryPayload,
  findEntryCaller,
  getPayloadKind,
  getPayloadTimeMs,
} from '../entry/payload.ts';
import type { SecretMasker } from '../entry/secrets.ts';
import type { SegmentFile } from '../locate.ts';
import { readBytes, type SegmentItem } from '../log-file.ts';
import type { IndexedEntry, IndexedRow, RecordLocation, RowLookup } from './row-index.ts';

/** The data that the inspector's list shows for an entry, besides its index and term. */
export interface EntryRowContent {
  readonly type: 'entry';
  readonly row: IndexedEntry;
  readonly kind: PayloadKind;
  readonly timeMs: number | undefined;
  readonly size: number;
  readonly preview: string;
  readonly caller?: string | undefined;
  /** Set if the entry asks raft's own store for a change, whose outcome only a replay shows. */
  readonly request?: 'write' | 'lock' | 'lease end' | undefined;
  /** The first change that a foreign entry requests. */
  readonly change?: RequestedChange | undefined;
}

/** A row whose entry was replaced after the log was indexed. */
export interface StaleRowContent {
  readonly type: 'changed';
  readonly row: IndexedEntry;
}

export type RowContent = EntryRowContent | StaleRowContent;

export interface RowBytes<Row extends IndexedRow = IndexedRow> {
  readonly row: Row;
  readonly bytes: Uint8Array;
  /** For the last entry of a command that spans several entries: the records of the preceding entries. */
  readonly earlierRecords?: readonly Uint8Array[];
}

/** Enough bytes from the start of a record to determine its length. */
const LENGTH_PREFIX_BYTES_MAX = 32;

/** The longest preview in a row. No terminal is wider. */
export const ROW_PREVIEW_CHARACTERS_MAX = 400;

/** Reads what the list shows for each entry. Skips damaged rows. Errors: `not-permitted`, `disk-failed`. */
export async function readRowContents(
  rows: readonly IndexedRow[],
  secrets: SecretMasker,
  previewCharactersMax = ROW_PREVIEW_CHARACTERS_MAX,
  members = new MemberHistory(),
): Promise<readonly RowContent[]> {
  const contents: RowContent[] = [];
  for await (const rowBytes of readEntryExcerpts(rows)) {
    const content = buildRowContent(rowBytes, secrets, previewCharactersMax, members);
    contents.push(hasDamagedSize(content, rows) ? { type: 'changed', row: content.row } : content);
  }
  return contents;
}

/** The checksum of an excerpt cannot be verified, but a damaged size makes the entry overlap the next one. */
function hasDamagedSize(content: RowContent, rows: readonly IndexedRow[]): boolean {
  const { segment, offset } = content.row;
  if (content.type !== 'entry' || segment.format !== undefined || content.size < EXCERPT_BYTES_MAX) return false;
  return rows.some((row) => row.segment === segment && row.offset > offset && row.offset < offset + content.size);
}

/**
 * Truncates native entries to `bytesMax`. Skips damaged rows, and native entries whose payload `isWanted`
 * rejects. Errors: `not-permitted`, `disk-failed`.
 */
export async function* readEntryExcerpts(
  rows: readonly IndexedRow[],
  isWanted?: (payload: Uint8Array) => boolean,
  bytesMax = EXCERPT_BYTES_MAX,
): AsyncGenerator<RowBytes<IndexedEntry>, void> {
  let lastRead: RowBytes | undefined;
  for (const row of rows) {
    if (row.type === 'damage') continue;
    // Reuse the bytes of the last read if they include this row. In a B-tree file, a later row can come first.
    let bytes =
      lastRead?.row.segment.path === row.segment.path && lastRead.row.offset <= row.offset
        ? lastRead.bytes.subarray(row.offset - lastRead.row.offset)
        : EMPTY_BYTES;
    let length = getExcerptLength(row.segment, bytes, bytesMax);
    if (bytes.length < Math.max(LENGTH_PREFIX_BYTES_MAX, length)) {
      bytes = await readUntilEnough(row, (bytesRead) => getExcerptLength(row.segment, bytesRead, bytesMax));
      length = getExcerptLength(row.segment, bytes, bytesMax);
      lastRead = { row, bytes };
    }
    if (row.segment.format === undefined && isWanted?.(bytes.subarray(FRAME_HEADER_BYTES, length)) === false) continue;
    yield { row, bytes: bytes.subarray(0, length), ...(await readEarlierRecords(row)) };
  }
}

/** Yields a log from a row on, without verifying it again. Stops at an entry that was replaced after indexing. */
export async function* readRowItems(rows: RowLookup, firstRow: number): AsyncGenerator<SegmentItem, void> {
  let chunk: (RecordLocation & { readonly bytes: Uint8Array }) | undefined;
  for (let number = firstRow; number < rows.rowCount; number++) {
    const row = rows.getRow(number);
    const { segment, offset } = row;
    if (row.type === 'damage') {
      yield { segment, item: { type: 'problem', problem: row } };
      continue;
    }
    // The record is not sliced out of the chunk, which would be slow.
    if (
      chunk?.segment !== segment ||
      chunk.offset > offset ||
      !hasRecord(segment, chunk.bytes, offset - chunk.offset)
    ) {
      const { buffer, byteOffset, length } = await readUntilEnough(row, (bytes) => getRecordLength(segment, bytes));
      // Slicing a `Buffer` is several times slower.
      chunk = { segment, offset, bytes: new Uint8Array(buffer, byteOffset, length) };
      if (length < getRecordLength(segment, chunk.bytes)) return;
    }
    const { bytes } = chunk;
    const start = offset - chunk.offset;
    const frame = segment.format
      ? segment.format.decodeEntry(bytes.subarray(start, start + getRecordLength(segment, bytes, start)), offset)
      : decodeFrameUnchecked(bytes, start, offset);
    if (frame?.index !== row.index || frame.term !== row.term) return;
    yield {
      segment,
      item: row.isOverwritten ? { type: 'entry', frame, isOverwritten: true } : { type: 'entry', frame },
    };
  }
}

/** Reads the bytes of a row: a complete entry, or the start of a damaged range, including its first frame. */
export async function readRowBytes(row: IndexedRow): Promise<RowBytes> {
  const { segment, offset } = row;
  if (row.type === 'damage') {
    const bytesMax = Math.max(EXCERPT_BYTES_MAX, FRAME_HEADER_BYTES + (row.frame?.size ?? 0));
    return { row, bytes: await readBytes(segment.path, offset, Math.min(row.length, bytesMax)) };
  }
  return { row, bytes: await readRecord(row), ...(await readEarlierRecords(row)) };
}

async function readEarlierRecords({ earlierParts }: IndexedEntry): Promise<Pick<RowBytes, 'earlierRecords'>> {
  return earlierParts === undefined ? {} : { earlierRecords: await Promise.all(earlierParts.map(readRecord)) };
}

async function readRecord(location: RecordLocation): Promise<Uint8Array> {
  const bytes = await readUntilEnough(location, (bytesRead) => getRecordLength(location.segment, bytesRead));
  return bytes.subarray(0, getRecordLength(location.segment, bytes));
}

/** Reads from the start of a record until it has as many bytes as `getNeededBytes` asks for, or the file ends. */
async function readUntilEnough(
  { segment, offset }: RecordLocation,
  getNeededBytes: (bytesRead: Uint8Array) => number,
): Promise<Uint8Array> {
  let length = EXCERPT_BYTES_MAX;
  for (;;) {
    const bytes = await readBytes(segment.path, offset, length);
    const neededBytes = getNeededBytes(bytes);
    if (neededBytes <= bytes.length || bytes.length < length) return bytes;
    length = neededBytes;
  }
}

/** An entry decoded from the bytes of its row. A long command may be truncated. */
export interface RowEntry extends EntryContent {
  /** The full length of the command in bytes. */
  readonly size: number;
  /** The checksum; undefined if the log format has none. */
  readonly crc: number | undefined;
}

/** Decodes the entry of a row. Returns undefined if the bytes no longer contain the entry that was indexed. */
export function decodeRowEntry({ row, bytes, earlierRecords }: RowBytes<IndexedEntry>): RowEntry | undefined {
  const { format } = row.segment;
  if (format !== undefined) {
    const entry = format.decodeEntry(bytes, row.offset, earlierRecords);
    if (entry?.index !== row.index || entry.term !== row.term) return undefined;
    const { command, foreign } = entry;
    if (row.commandCrc !== undefined && row.commandCrc !== crc32(command)) return undefined;
    return { command, size: command.length, crc: foreign?.crc, ...(foreign === undefined ? {} : { foreign }) };
  }
  const header = decodeFrameHeader(bytes);
  if (header?.index !== row.index || header.term !== row.term) return undefined;
  const isComplete = bytes.length >= FRAME_HEADER_BYTES + header.size;
  if (isComplete ? decodeFrame(bytes).type !== 'frame' : bytes.length !== EXCERPT_BYTES_MAX) return undefined;
  return { command: bytes.subarray(FRAME_HEADER_BYTES), size: header.size, crc: header.crc };
}

/** Replaces the command in the bytes of a row. A command that was built from the bytes, and is no view of them, replaces all. */
export function replaceCommand(bytes: Uint8Array, original: RowEntry, replacement: RowEntry): Uint8Array {
  if (original.command === replacement.command) return bytes;
  const commandOffset = original.command.byteOffset - bytes.byteOffset;
  if (original.command.buffer !== bytes.buffer || commandOffset < 0 || commandOffset >= bytes.length)
    return replacement.command;
  return concatBytes([
    bytes.subarray(0, commandOffset),
    replacement.command,
    bytes.subarray(commandOffset + original.command.length),
  ]);
}

function getExcerptLength(segment: SegmentFile, bytes: Uint8Array, bytesMax: number): number {
  const length = getRecordLength(segment, bytes);
  // A foreign entry can only be decoded if it is complete.
  return segment.format === undefined ? Math.min(length, bytesMax) : length;
}

function hasRecord(segment: SegmentFile, bytes: Uint8Array, start: number): boolean {
  const available = bytes.length - start;
  return available >= LENGTH_PREFIX_BYTES_MAX && available >= getRecordLength(segment, bytes, start);
}

function getRecordLength({ format }: SegmentFile, bytes: Uint8Array, start = 0): number {
  if (format !== undefined) return format.measureRecord(bytes.subarray(start));
  const size = bytes.length < start + FRAME_HEADER_BYTES ? 0 : getUint32(bytes, start + FRAME_FIELD_OFFSETS.size);
  return FRAME_HEADER_BYTES + Math.min(size, FRAME_COMMAND_BYTES_MAX);
}

export function classifyRequest(payload: AnyPayload): EntryRowContent['request'] {
  const command = parseKvPayload(payload);
  if (command === null) return undefined;
  if (command.op === 'lock') return 'lock';
  if (command.op === 'expire' || command.op === 'release') return 'lease end';
  return listAccesses(command).some(({ mode, type }) => mode === 'write' && type !== 'leases') ? 'write' : undefined;
}

function buildRowContent(
  rowBytes: RowBytes<IndexedEntry>,
  secrets: SecretMasker,
  previewCharactersMax: number,
  members: MemberHistory,
): RowContent {
  const { row } = rowBytes;
  const entry = decodeRowEntry(rowBytes);
  if (entry === undefined) return { type: 'changed', row };
  const masked = secrets.maskEntry(entry, row.segment);
  const payload = decodeEntryPayload(masked);
  const preview = members.describe(row.index, payload, previewCharactersMax);
  // The excerpt of a large command cannot be parsed. Only a write is that large.
  const isCutWrite = entry.command.length < entry.size && preview.startsWith('{"op":');
  return {
    type: 'entry',
    row,
    kind: getPayloadKind(payload),
    timeMs: getPayloadTimeMs(payload),
    size: entry.size,
    preview,
    caller: findEntryCaller(masked),
    request: isCutWrite ? 'write' : classifyRequest(payload),
    change: payload.kind === 'foreign' ? payload.changes[0] : undefined,
  };
}
