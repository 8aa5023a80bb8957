// Encodes the commands of a client session, which lets the state machine apply a retried command exactly once.

import { assert } from '../../lib/assert.ts';
import { allocateUnsafe, getUint64, setUint64 } from '../../lib/bytes.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { getWallTime, setWallTime, TIMESTAMP_BYTES } from '../../lib/time.ts';
import { parseSessionId, type SessionId } from './brands.ts';

/** A command's position in its client's session (§8; dissertation 6.3). */
export interface SessionPlace {
  readonly session: SessionId;
  /** The command's number in the session, from 1. Each number is applied once, however often it is sent. */
  readonly sequence: number;
  /** The client no longer needs the responses to commands below this sequence number. At most `sequence`. */
  readonly acknowledgedBelow: number;
  /** The highest applied log index that the client had seen from any node when it opened the session. */
  readonly openedAt: number;
}

export interface SessionCommand {
  readonly place: SessionPlace;
  /** The client's command, at least one byte. */
  readonly command: Uint8Array;
}

/** The content of a `session` entry. */
export interface SessionBody extends SessionCommand {
  /** The leader's wall clock when it created the entry, as Unix time in milliseconds. It can go backwards. */
  readonly timeMs: number;
}

/**
 * The version of the body layout. The layout, little-endian: version (1 byte), session id (16), sequence,
 * acknowledgedBelow, openedAt, time (uint64, 8 each), then the command.
 */
const VERSION = 3;
const SESSION_ID_OFFSET = 1;
const SEQUENCE_OFFSET = 17;
const ACKNOWLEDGED_BELOW_OFFSET = 25;
const OPENED_AT_OFFSET = 33;
const TIME_OFFSET = 41;
const COMMAND_OFFSET = TIME_OFFSET + TIMESTAMP_BYTES;

const SESSION_ID_BYTES = 16;

export function encodeSessionBody({ place, timeMs, command }: SessionBody): Uint8Array {
  const problem = validateSessionPlace(place);
  assert(problem === undefined, `Not a place in a session: ${problem}`);
  assert(command.length > 0, 'An empty command was put into a session');
  const body = allocateUnsafe(COMMAND_OFFSET + command.length);
  body[0] = VERSION;
  body.set(encodeSessionId(place.session), SESSION_ID_OFFSET);
  setUint64(body, SEQUENCE_OFFSET, place.sequence);
  setUint64(body, ACKNOWLEDGED_BELOW_OFFSET, place.acknowledgedBelow);
  setUint64(body, OPENED_AT_OFFSET, place.openedAt);
  setWallTime(body, TIME_OFFSET, timeMs);
  body.set(command, COMMAND_OFFSET);
  return body;
}

/** Decodes the body of a `session` entry. Returns undefined for an invalid body; this version never writes one. */
export function decodeSessionBody(body: Uint8Array): SessionBody | undefined {
  if (body.length <= COMMAND_OFFSET || body[0] !== VERSION) return undefined;
  const place = {
    session: decodeSessionId(body.subarray(SESSION_ID_OFFSET, SEQUENCE_OFFSET)),
    sequence: getUint64(body, SEQUENCE_OFFSET),
    acknowledgedBelow: getUint64(body, ACKNOWLEDGED_BELOW_OFFSET),
    openedAt: getUint64(body, OPENED_AT_OFFSET),
  };
  // `getUint64` rounds values above 2^53, but they remain out of range and are rejected here.
  if (validateSessionPlace(place) !== undefined) return undefined;
  const timeMs = getWallTime(body, TIME_OFFSET);
  if (timeMs === undefined) return undefined;
  return { place, timeMs, command: body.subarray(COMMAND_OFFSET) };
}

/** Returns the offset of the time in a body that begins at `start`; undefined if its layout has none. */
export function findSessionTimeOffset(bytes: Uint8Array, start: number): number | undefined {
  return bytes[start] === VERSION ? start + TIME_OFFSET : undefined;
}

/** Returns why a `SessionPlace` is invalid, as a clause for an error message; undefined if it is valid. */
export function validateSessionPlace(place: SessionPlace): string | undefined {
  const { session, sequence, acknowledgedBelow, openedAt } = place;
  if (parseSessionId(session) === undefined) return 'its session is not 32 lower-case hexadecimal digits';
  if (!isInIndexRange(sequence) || sequence < 1) return 'its sequence is not an integer from 1 to 2^52';
  if (!isInIndexRange(acknowledgedBelow) || acknowledgedBelow < 1 || acknowledgedBelow > sequence)
    return 'its acknowledged sequence is not an integer from 1 to its sequence';
  if (!isInIndexRange(openedAt)) return 'the index at which its session was opened is not an integer from 0 to 2^52';
  return undefined;
}

export function encodeSessionId(session: SessionId): Uint8Array {
  return Buffer.from(session, 'hex');
}

export function decodeSessionId(bytes: Uint8Array): SessionId {
  assert(bytes.length === SESSION_ID_BYTES, 'A session id has another length:', bytes.length);
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('hex') as SessionId;
}

function isInIndexRange(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0 && value <= INDEX_MAX;
}
