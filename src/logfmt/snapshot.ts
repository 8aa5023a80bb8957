import { areBytesEqual, concatBytes, decodeUtf8, encodeUtf8 } from '../lib/bytes.ts';
import { isRecord, type JsonObject } from '../lib/json.ts';
import { createOtherVersionError } from '../lib/other-version.ts';
import { isWallTime } from '../lib/wall-time.ts';
import { logIndex, term } from '../raft/model/brands.ts';
import { decodeConfiguration } from '../raft/model/configuration.ts';
import type { Snapshot, SnapshotInfo } from '../raft/model/snapshot.ts';
import { crc32 } from './crc.ts';

/**
 * A snapshot file is this mark and a sequence of blocks: CRC-32 of the rest of the block (4), number of the block (4),
 * length (4), content; little-endian. Block 0 is the `SnapshotInfo` in JSON, the others are the state. An empty block
 * ends the file, so that a file that was cut short is noticed.
 */
const MARK = encodeUtf8('raft-snapshot 1\n');

const BLOCK_HEADER_BYTES = 12;

/** The content of a block is at most this long. To encode one takes a few milliseconds, so that other work can go on. */
export const BLOCK_BYTES_MAX = 64 * 1024;

const NUMBER_AT = 4;
const LENGTH_AT = 8;

/** The bytes of a snapshot file, in pieces of about `BLOCK_BYTES_MAX`. */
export function* encodeSnapshot(info: SnapshotInfo, state: Iterable<Uint8Array>): Generator<Uint8Array> {
  let number = 0;
  yield concatBytes([MARK, encodeBlock(number++, encodeInfo(info))]);
  for (const content of inBlocks(state)) yield encodeBlock(number++, content);
  yield encodeBlock(number, new Uint8Array(0));
}

/** Returns up to `length` bytes at `position`, and fewer only at the end of the file. */
export type ReadFile = (position: number, length: number) => Promise<Uint8Array>;

/** Reads a snapshot file. Undefined if it is damaged or cut short. Throws `unsupported` if another version wrote it. */
export async function readSnapshot(read: ReadFile): Promise<Snapshot | undefined> {
  const blocks: Uint8Array[] = [];
  const bytes = await readBlocks(read, (block) => blocks.push(block));
  const [first, ...state] = blocks;
  if (bytes === undefined || first === undefined) return undefined;
  return { info: decodeInfo(first), state: concatBytes(state), bytes };
}

/** As `readSnapshot`, but does not keep the state in memory. */
export async function checkSnapshot(read: ReadFile): Promise<SnapshotInfo | undefined> {
  let first: Uint8Array | undefined;
  const bytes = await readBlocks(read, (block) => {
    first ??= block;
  });
  return bytes === undefined || first === undefined ? undefined : decodeInfo(first);
}

/** Calls `visit` with the content of each block. Returns the size of the file, or undefined if it is damaged. */
async function readBlocks(read: ReadFile, visit: (block: Uint8Array) => void): Promise<number | undefined> {
  if (!areBytesEqual(await read(0, MARK.length), MARK)) return undefined;
  let position = MARK.length;
  for (let number = 0; ; number++) {
    const length = lengthIn(await read(position, BLOCK_HEADER_BYTES));
    if (length === undefined) return undefined;
    const block = await read(position, BLOCK_HEADER_BYTES + length);
    const content = decodeBlock(number, block);
    if (content === undefined) return undefined;
    position += block.length;
    if (content.length === 0) return position;
    visit(content);
  }
}

/** The same bytes in pieces of `BLOCK_BYTES_MAX`. */
function* inBlocks(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  let waiting: Uint8Array[] = [];
  let length = 0;
  for (let chunk of chunks) {
    while (length + chunk.length >= BLOCK_BYTES_MAX) {
      const fits = BLOCK_BYTES_MAX - length;
      yield concatBytes([...waiting, chunk.subarray(0, fits)]);
      chunk = chunk.subarray(fits);
      waiting = [];
      length = 0;
    }
    if (chunk.length > 0) waiting.push(chunk);
    length += chunk.length;
  }
  if (length > 0) yield concatBytes(waiting);
}

function encodeBlock(number: number, content: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(BLOCK_HEADER_BYTES + content.length);
  const view = new DataView(bytes.buffer);
  view.setUint32(NUMBER_AT, number, true);
  view.setUint32(LENGTH_AT, content.length, true);
  bytes.set(content, BLOCK_HEADER_BYTES);
  view.setUint32(0, crc32(bytes, NUMBER_AT), true);
  return bytes;
}

/** The length of a block's content, from its header. Undefined if there is no valid header. */
function lengthIn(header: Uint8Array): number | undefined {
  if (header.length < BLOCK_HEADER_BYTES) return undefined;
  const length = new DataView(header.buffer, header.byteOffset).getUint32(LENGTH_AT, true);
  return length > BLOCK_BYTES_MAX ? undefined : length;
}

/** The content of block `number`. Undefined if the block is damaged, or another one. */
function decodeBlock(number: number, block: Uint8Array): Uint8Array | undefined {
  if (block.length !== BLOCK_HEADER_BYTES + (lengthIn(block) ?? -1)) return undefined;
  const view = new DataView(block.buffer, block.byteOffset, block.length);
  const isWhole = view.getUint32(0, true) === crc32(block, NUMBER_AT);
  return isWhole && view.getUint32(NUMBER_AT, true) === number
    ? block.subarray(BLOCK_HEADER_BYTES)
    : undefined;
}

/**
 * From level 1 on, the index has another name: d840308 would ignore the level, and serve another state than the others. So
 * it stops here.
 */
function encodeInfo({ clusterId, index, term, timeMs, configuration, level = 0 }: SnapshotInfo): Uint8Array {
  const position = level === 0 ? { index } : { level, through: index };
  return encodeUtf8(JSON.stringify({ clusterId, ...position, term, timeMs, configuration }));
}

/** The bytes had a valid checksum. If they are not a `SnapshotInfo`, another version wrote them: throws `unsupported`. */
function decodeInfo(bytes: Uint8Array): SnapshotInfo {
  const json: unknown = JSON.parse(decodeUtf8(bytes));
  const info = isRecord(json) ? infoIn(json) : undefined;
  if (info === undefined) throw createOtherVersionError('Could not read a snapshot');
  return info;
}

function infoIn({
  clusterId,
  level = 0,
  through,
  index = through,
  term: ofEntry,
  timeMs,
  configuration: logged,
}: JsonObject): SnapshotInfo | undefined {
  if (!isRecord(logged) || typeof clusterId !== 'string') return undefined;
  const configuration = decodeConfiguration(encodeUtf8(JSON.stringify(logged.configuration)));
  const isComplete = [level, index, ofEntry, logged.index].every((count) => Number.isSafeInteger(count));
  if (configuration === undefined || !isComplete || (timeMs !== null && !isWallTime(timeMs)))
    return undefined;
  return {
    clusterId,
    index: logIndex(Number(index)),
    term: term(Number(ofEntry)),
    timeMs,
    ...(level === 0 ? {} : { level: Number(level) }),
    configuration: { index: logIndex(Number(logged.index)), configuration },
  };
}
