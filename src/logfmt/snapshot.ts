// Encodes and decodes snapshot files: a magic string, then a sequence of blocks. A block is little-endian: CRC-32 of
// the rest of the block (4 bytes), block number (4), length (4), content. Block 0 is the `SnapshotInfo` as JSON, and
// the others hold the state. An empty block ends the file, so that truncation is detected.

import {
  areBytesEqual,
  concatBytes,
  decodeUtf8,
  EMPTY_BYTES,
  encodeUtf8,
  getUint32,
  setUint32,
  startsWith,
} from '../lib/bytes.ts';
import { createOtherVersionError } from '../lib/errors.ts';
import { isRecord, type JsonObject } from '../lib/json.ts';
import { isWallTime } from '../lib/time.ts';
import { logIndex, term } from '../raft/model/brands.ts';
import { decodeConfiguration } from '../raft/model/configuration.ts';
import type { Snapshot, SnapshotInfo } from '../raft/model/snapshot.ts';
import { crc32 } from './crc.ts';

const SNAPSHOT_MAGIC = encodeUtf8('raft-snapshot 1\n');

const BLOCK_HEADER_BYTES = 12;

/** The maximum content length of a block. A block encodes in a few milliseconds, so other work is not delayed. */
export const BLOCK_BYTES_MAX = 64 * 1024;

const BLOCK_NUMBER_OFFSET = 4;
const BLOCK_LENGTH_OFFSET = 8;

/** Encodes a snapshot file, in chunks of about `BLOCK_BYTES_MAX`. */
export function* encodeSnapshot(info: SnapshotInfo, state: Iterable<Uint8Array>): Generator<Uint8Array> {
  let blockNumber = 0;
  yield concatBytes([SNAPSHOT_MAGIC, encodeBlock(blockNumber++, encodeInfo(info))]);
  for (const content of splitIntoBlocks(state)) yield encodeBlock(blockNumber++, content);
  yield encodeBlock(blockNumber, EMPTY_BYTES);
}

/** Reads `length` bytes at `position`. Returns fewer only at the end of the file. */
export type ReadFile = (position: number, length: number) => Promise<Uint8Array>;

/**
 * Returns undefined if the file is damaged or truncated. Throws `unsupported` if another version wrote it. Given the
 * `fileSize`, it copies each block into place as it arrives, so that the state is in memory only once.
 */
export async function readSnapshot(read: ReadFile, fileSize?: number): Promise<Snapshot | undefined> {
  const blocks: Uint8Array[] = [];
  let buffer: Uint8Array | undefined;
  let length = 0;
  const bytes = await readBlocks(read, (block) => {
    if (buffer === undefined) blocks.push(block);
    // A block does not fit only if the file is truncated, which `readBlocks` then reports.
    else if (length + block.length <= buffer.length) {
      buffer.set(block, length);
      length += block.length;
    }
    if (fileSize !== undefined) buffer ??= new Uint8Array(computeStateBytesMax(fileSize, block));
  });
  const [infoBlock, ...stateBlocks] = blocks;
  if (bytes === undefined || infoBlock === undefined) return undefined;
  return { info: decodeInfo(infoBlock), state: buffer?.subarray(0, length) ?? concatBytes(stateBlocks), bytes };
}

/** The result is exact if the blocks are full, as `encodeSnapshot` writes them. */
function computeStateBytesMax(fileSize: number, infoBlock: Uint8Array): number {
  const blocksBytes = fileSize - SNAPSHOT_MAGIC.length - infoBlock.length - 2 * BLOCK_HEADER_BYTES;
  const blockCount = Math.ceil(blocksBytes / (BLOCK_HEADER_BYTES + BLOCK_BYTES_MAX));
  return Math.max(0, blocksBytes - blockCount * BLOCK_HEADER_BYTES);
}

/** Like `readSnapshot`, for a file that is in memory. */
export function decodeSnapshot(file: Uint8Array): Snapshot | undefined {
  if (!startsWith(file, SNAPSHOT_MAGIC)) return undefined;
  const blocks: Uint8Array[] = [];
  let position = SNAPSHOT_MAGIC.length;
  while (blocks.at(-1)?.length !== 0) {
    const end = position + BLOCK_HEADER_BYTES + (decodeBlockLength(file.subarray(position)) ?? 0);
    const content = decodeBlock(blocks.length, file.subarray(position, end));
    if (content === undefined) return undefined;
    blocks.push(content);
    position = end;
  }
  const [infoBlock, ...state] = blocks.slice(0, -1);
  return infoBlock && { info: decodeInfo(infoBlock), state: concatBytes(state), bytes: position };
}

/** Verifies a snapshot file like `readSnapshot`, but does not keep the state in memory. */
export async function checkSnapshot(read: ReadFile): Promise<SnapshotInfo | undefined> {
  let infoBlock: Uint8Array | undefined;
  const fileBytes = await readBlocks(read, (block) => {
    infoBlock ??= block;
  });
  return fileBytes === undefined || infoBlock === undefined ? undefined : decodeInfo(infoBlock);
}

/** Reads only the metadata, which can be intact even if the state is damaged. */
export async function readSnapshotInfo(read: ReadFile): Promise<SnapshotInfo | undefined> {
  const length = decodeBlockLength(await read(SNAPSHOT_MAGIC.length, BLOCK_HEADER_BYTES)) ?? 0;
  const content = decodeBlock(0, await read(SNAPSHOT_MAGIC.length, BLOCK_HEADER_BYTES + length));
  return content && decodeInfo(content);
}

export async function hasSnapshotMagic(read: ReadFile): Promise<boolean> {
  return areBytesEqual(await read(0, SNAPSHOT_MAGIC.length), SNAPSHOT_MAGIC);
}

/** Calls `visit` with the content of each block. Returns the size of the file, or undefined if it is damaged. */
async function readBlocks(read: ReadFile, visit: (block: Uint8Array) => void): Promise<number | undefined> {
  if (!(await hasSnapshotMagic(read))) return undefined;
  let position = SNAPSHOT_MAGIC.length;
  for (let blockNumber = 0; ; blockNumber++) {
    const length = decodeBlockLength(await read(position, BLOCK_HEADER_BYTES));
    if (length === undefined) return undefined;
    const block = await read(position, BLOCK_HEADER_BYTES + length);
    const content = decodeBlock(blockNumber, block);
    if (content === undefined) return undefined;
    position += block.length;
    if (content.length === 0) return position;
    visit(content);
  }
}

/** Regroups `chunks` into blocks of `BLOCK_BYTES_MAX`. The last block may be shorter. */
function* splitIntoBlocks(chunks: Iterable<Uint8Array>): Generator<Uint8Array> {
  let pending: Uint8Array[] = [];
  let pendingBytes = 0;
  for (let chunk of chunks) {
    while (pendingBytes + chunk.length >= BLOCK_BYTES_MAX) {
      const freeBytes = BLOCK_BYTES_MAX - pendingBytes;
      yield concatBytes([...pending, chunk.subarray(0, freeBytes)]);
      chunk = chunk.subarray(freeBytes);
      pending = [];
      pendingBytes = 0;
    }
    if (chunk.length > 0) pending.push(chunk);
    pendingBytes += chunk.length;
  }
  if (pendingBytes > 0) yield concatBytes(pending);
}

function encodeBlock(blockNumber: number, content: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(BLOCK_HEADER_BYTES + content.length);
  setUint32(bytes, BLOCK_NUMBER_OFFSET, blockNumber);
  setUint32(bytes, BLOCK_LENGTH_OFFSET, content.length);
  bytes.set(content, BLOCK_HEADER_BYTES);
  setUint32(bytes, 0, crc32(bytes, BLOCK_NUMBER_OFFSET));
  return bytes;
}

function decodeBlockLength(header: Uint8Array): number | undefined {
  if (header.length < BLOCK_HEADER_BYTES) return undefined;
  const length = getUint32(header, BLOCK_LENGTH_OFFSET);
  return length > BLOCK_BYTES_MAX ? undefined : length;
}

/** Returns the content of a block, or undefined if the block is damaged or has the wrong number. */
function decodeBlock(blockNumber: number, block: Uint8Array): Uint8Array | undefined {
  if (block.length !== BLOCK_HEADER_BYTES + (decodeBlockLength(block) ?? -1)) return undefined;
  const isIntact = getUint32(block, 0) === crc32(block, BLOCK_NUMBER_OFFSET);
  return isIntact && getUint32(block, BLOCK_NUMBER_OFFSET) === blockNumber
    ? block.subarray(BLOCK_HEADER_BYTES)
    : undefined;
}

/**
 * Encodes block 0. From cluster feature level 1 on, `index` is stored under the key `through`, so that release 0.1.0
 * rejects the snapshot. That release would otherwise ignore `level` and serve a different state than the other nodes.
 */
function encodeInfo({ clusterId, index, term, timeMs, configuration, level = 0 }: SnapshotInfo): Uint8Array {
  const position = level === 0 ? { index } : { level, through: index };
  return encodeUtf8(JSON.stringify({ clusterId, ...position, term, timeMs, configuration }));
}

/** Decodes block 0. Its checksum is verified, so invalid content comes from another version: throws `unsupported`. */
function decodeInfo(bytes: Uint8Array): SnapshotInfo {
  const json: unknown = JSON.parse(decodeUtf8(bytes));
  const info = isRecord(json) ? parseSnapshotInfo(json) : undefined;
  if (info === undefined) throw createOtherVersionError('Could not read a snapshot');
  return info;
}

function parseSnapshotInfo({
  clusterId,
  level = 0,
  through,
  index = through,
  term: entryTerm,
  timeMs,
  configuration: configurationEntry,
}: JsonObject): SnapshotInfo | undefined {
  if (!isRecord(configurationEntry) || typeof clusterId !== 'string') return undefined;
  const configuration = decodeConfiguration(encodeUtf8(JSON.stringify(configurationEntry.configuration)));
  const areIntegersValid = [level, index, entryTerm, configurationEntry.index].every((value) =>
    Number.isSafeInteger(value),
  );
  if (configuration === undefined || !areIntegersValid || (timeMs !== null && !isWallTime(timeMs))) return undefined;
  return {
    clusterId,
    index: logIndex(Number(index)),
    term: term(Number(entryTerm)),
    timeMs,
    ...(level === 0 ? {} : { level: Number(level) }),
    configuration: { index: logIndex(Number(configurationEntry.index)), configuration },
  };
}

/** Adapts a stream to the `ReadFile` interface. Positions must never decrease from one call to the next. */
export function createStreamReader(stream: AsyncIterable<Uint8Array>): ReadFile {
  const chunks = stream[Symbol.asyncIterator]();
  let bufferStart = 0;
  let buffered = EMPTY_BYTES;
  return async (position, length) => {
    buffered = buffered.subarray(position - bufferStart);
    bufferStart = position;
    const pieces = [buffered];
    for (let missing = length - buffered.length; missing > 0;) {
      const { done, value } = await chunks.next();
      if (done === true) break;
      pieces.push(value);
      missing -= value.length;
    }
    if (pieces.length > 1) buffered = concatBytes(pieces);
    return buffered.subarray(0, length);
  };
}
