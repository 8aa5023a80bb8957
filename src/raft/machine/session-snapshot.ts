import { areBytesEqual, concatBytes, encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { createOtherVersionError } from '../../lib/other-version.ts';
import { logIndex, term } from '../model/brands.ts';
import { bytesOfSessionId, sessionIdOfBytes } from '../model/session-command.ts';
import type { KeptAnswer, SessionRecord, SessionTableState } from './session-table.ts';

/**
 * The format, in little-endian order: the mark, version (uint32), forgotten (uint64), number of sessions (uint32). For
 * each session: id (16 bytes), lastUsed, acknowledgedBelow (uint64), number of answers (uint32). For each answer:
 * sequence, index, term (uint64), whether the response is kept (1 byte: 1 or 0), its length (uint32) and bytes. The
 * rest is the machine's own snapshot.
 */
const MARK = encodeUtf8('raft-sessions\n');
const VERSION = 2;
const SESSION_ID_BYTES = 16;

/** The first part of a snapshot; the machine's own snapshot follows. The result is the same on every node. */
export function encodeSessions(state: SessionTableState): Uint8Array {
  const parts = [MARK, uint32(VERSION), uint64(state.forgotten), uint32(state.sessions.length)];
  for (const session of state.sessions) {
    parts.push(bytesOfSessionId(session.id), uint64(session.lastUsed), uint64(session.acknowledgedBelow));
    parts.push(uint32(session.answers.length));
    for (const { sequence, index, term, response } of session.answers) {
      parts.push(uint64(sequence), uint64(index), uint64(term), Uint8Array.of(response === null ? 0 : 1));
      parts.push(uint32(response?.length ?? 0));
      if (response !== null) parts.push(response);
    }
  }
  return concatBytes(parts);
}

/** Throws a `RaftError`: `damaged` if the snapshot is invalid or incomplete, `unsupported` if it has another version. */
export function decodeSessionSnapshot(bytes: Uint8Array): {
  readonly state: SessionTableState;
  readonly machine: Uint8Array;
} {
  const reader = new Reader(bytes);
  if (!areBytesEqual(reader.take(MARK.length), MARK)) throw damaged('it has no valid header');
  const version = reader.uint32();
  if (version !== VERSION) throw createOtherVersionError(`Could not read sessions of version ${version}`);
  const forgotten = logIndex(reader.uint64());
  const sessions = reader.list(() => readSession(reader));
  return { state: { forgotten, sessions }, machine: reader.rest() };
}

function readSession(reader: Reader): SessionRecord {
  return {
    id: sessionIdOfBytes(reader.take(SESSION_ID_BYTES)),
    lastUsed: logIndex(reader.uint64()),
    acknowledgedBelow: reader.uint64(),
    answers: reader.list(() => readAnswer(reader)),
  };
}

function readAnswer(reader: Reader): KeptAnswer {
  const sequence = reader.uint64();
  const index = logIndex(reader.uint64());
  const entryTerm = term(reader.uint64());
  const isKept = reader.take(1)[0] === 1;
  const response = reader.take(reader.uint32());
  // A copy, so that one response does not keep the whole snapshot in memory.
  return { sequence, index, term: entryTerm, response: isKept ? new Uint8Array(response) : null };
}

/** Reads the fields in order. Throws `damaged` if the bytes end too early. */
class Reader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  take(length: number): Uint8Array {
    const start = this.#at;
    if (start + length > this.#bytes.length) throw damaged('it ends too early');
    this.#at += length;
    return this.#bytes.subarray(start, this.#at);
  }

  uint32(): number {
    const start = this.#at;
    this.take(4);
    return this.#view.getUint32(start, true);
  }

  uint64(): number {
    const start = this.#at;
    this.take(8);
    const value = Number(this.#view.getBigUint64(start, true));
    if (!Number.isSafeInteger(value)) throw damaged('it contains a number above 2^53-1');
    return value;
  }

  /** Reads the number of items, then the items. */
  list<T>(read: () => T): readonly T[] {
    const count = this.uint32();
    const items: T[] = [];
    while (items.length < count) items.push(read());
    return items;
  }

  rest(): Uint8Array {
    return this.take(this.#bytes.length - this.#at);
  }
}

function uint32(value: number): Uint8Array {
  const bytes = new Uint8Array(4);
  new DataView(bytes.buffer).setUint32(0, value, true);
  return bytes;
}

function uint64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  new DataView(bytes.buffer).setBigUint64(0, BigInt(value), true);
  return bytes;
}

function damaged(what: string): RaftError {
  return new RaftError('damaged', `Could not read the snapshot of the sessions: ${what}.`);
}
