import { areBytesEqual, encodeUtf8, getUint32, getUint64, setUint32, setUint64 } from '../../lib/bytes.ts';
import { createOtherVersionError, RaftError } from '../../lib/errors.ts';
import { logIndex, term } from '../model/brands.ts';
import { findSnapshotMachine, UNNAMED_MACHINE } from '../model/machine-name.ts';
import { decodeSessionId, encodeSessionId } from '../model/session-command.ts';
import type { Snapshot } from '../model/snapshot.ts';
import type { CachedResponse, SessionRecord, SessionTableState } from './session-table.ts';

/**
 * The first bytes of a snapshot's state. The format, with little-endian numbers:
 * - Header: this magic string, version (uint32), `evictedThroughIndex` (uint64), number of sessions (uint32).
 * - Each session: id (16 bytes), `lastUsedIndex` and `acknowledgedBelow` (uint64), number of cached responses
 *   (uint32).
 * - Each cached response: sequence, index and term (uint64), whether its body is retained (1 byte: 1 or 0), the
 *   body's length (uint32) and bytes.
 * - The rest is the state machine's own snapshot.
 */
const MAGIC = encodeUtf8('raft-sessions\n');
const VERSION = 2;
const SESSION_ID_BYTES = 16;
const HEADER_BYTES = 4 + 8 + 4;
const SESSION_BYTES = SESSION_ID_BYTES + 8 + 8 + 4;
const CACHED_RESPONSE_BYTES = 8 + 8 + 8 + 1 + 4;

/** Encodes the first part of a snapshot, identically on every node. The state machine's own snapshot follows. */
export function encodeSessions({ evictedThroughIndex, sessions }: SessionTableState): Uint8Array {
  // This runs without a pause, so it fills a single buffer: an array for each field would take many times as long.
  let length = MAGIC.length + HEADER_BYTES + sessions.length * SESSION_BYTES;
  for (const { cachedResponses } of sessions)
    for (const { response } of cachedResponses) length += CACHED_RESPONSE_BYTES + (response?.length ?? 0);
  const bytes = new Uint8Array(length);
  let offset = 0;
  const advance = (byteCount: number): number => {
    offset += byteCount;
    return offset - byteCount;
  };
  bytes.set(MAGIC, advance(MAGIC.length));
  setUint32(bytes, advance(4), VERSION);
  setUint64(bytes, advance(8), evictedThroughIndex);
  setUint32(bytes, advance(4), sessions.length);
  for (const { id, lastUsedIndex, acknowledgedBelow, cachedResponses } of sessions) {
    bytes.set(encodeSessionId(id), advance(SESSION_ID_BYTES));
    setUint64(bytes, advance(8), lastUsedIndex);
    setUint64(bytes, advance(8), acknowledgedBelow);
    setUint32(bytes, advance(4), cachedResponses.length);
    for (const { sequence, index, term, response } of cachedResponses) {
      setUint64(bytes, advance(8), sequence);
      setUint64(bytes, advance(8), index);
      setUint64(bytes, advance(8), term);
      bytes[advance(1)] = response === null ? 0 : 1;
      setUint32(bytes, advance(4), response?.length ?? 0);
      if (response !== null) bytes.set(response, advance(response.length));
    }
  }
  return bytes;
}

/** Throws `damaged` if the snapshot is invalid or incomplete, or `unsupported` for an unknown version. */
export function decodeSessionSnapshot(bytes: Uint8Array): {
  readonly tableState: SessionTableState;
  readonly machineSnapshot: Uint8Array;
} {
  const reader = new SnapshotReader(bytes);
  if (!areBytesEqual(reader.readBytes(MAGIC.length), MAGIC)) throw createDamagedError('it has no valid header');
  const version = reader.readUint32();
  if (version !== VERSION) throw createOtherVersionError(`Could not read sessions of version ${version}`);
  const evictedThroughIndex = logIndex(reader.readUint64());
  const sessions = reader.readList(() => readSession(reader));
  return { tableState: { evictedThroughIndex, sessions }, machineSnapshot: reader.readRest() };
}

/** Returns the machine that wrote a snapshot: `kv`, a defined machine, or `UNNAMED_MACHINE` if it names none. */
export function getSnapshotMachineName({ state }: Snapshot): string {
  return findSnapshotMachine(decodeSessionSnapshot(state).machineSnapshot) ?? UNNAMED_MACHINE;
}

function readSession(reader: SnapshotReader): SessionRecord {
  return {
    id: decodeSessionId(reader.readBytes(SESSION_ID_BYTES)),
    lastUsedIndex: logIndex(reader.readUint64()),
    acknowledgedBelow: reader.readUint64(),
    cachedResponses: reader.readList(() => readCachedResponse(reader)),
  };
}

function readCachedResponse(reader: SnapshotReader): CachedResponse {
  const sequence = reader.readUint64();
  const index = logIndex(reader.readUint64());
  const entryTerm = term(reader.readUint64());
  const hasBody = reader.readBytes(1)[0] === 1;
  const response = reader.readBytes(reader.readUint32());
  // Copy the response, so that it does not keep the entire snapshot in memory.
  return { sequence, index, term: entryTerm, response: hasBody ? new Uint8Array(response) : null };
}

/** Reads the fields in order. Throws `damaged` if the bytes end too early. */
class SnapshotReader {
  readonly #bytes: Uint8Array;
  #offset = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  readBytes(length: number): Uint8Array {
    const start = this.#offset;
    if (start + length > this.#bytes.length) throw createDamagedError('it ends too early');
    this.#offset += length;
    return this.#bytes.subarray(start, this.#offset);
  }

  readUint32(): number {
    return getUint32(this.readBytes(4), 0);
  }

  readUint64(): number {
    const value = getUint64(this.readBytes(8), 0);
    if (!Number.isSafeInteger(value)) throw createDamagedError('it contains a number above 2^53-1');
    return value;
  }

  /** Reads the number of items, then the items. */
  readList<T>(readItem: () => T): readonly T[] {
    const count = this.readUint32();
    const items: T[] = [];
    while (items.length < count) items.push(readItem());
    return items;
  }

  readRest(): Uint8Array {
    return this.readBytes(this.#bytes.length - this.#offset);
  }
}

function createDamagedError(problem: string): RaftError {
  return new RaftError('damaged', `Could not read the snapshot of the sessions: ${problem}.`);
}
