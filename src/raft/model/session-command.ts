import { assert } from '../../lib/assert.ts';
import { concatBytes, getUint64, setUint64 } from '../../lib/bytes.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { getWallTime, setWallTime, TIME_BYTES } from '../../lib/wall-time.ts';
import { parseSessionId, type SessionId } from './brands.ts';

/** A command's place in its client's session (§8; dissertation 6.3). */
export interface SessionPlace {
  readonly session: SessionId;
  /** The command's number in the session, from 1. Each number is applied once, however often the command is sent. */
  readonly sequence: number;
  /** The client no longer needs the responses below this sequence. At most `sequence`. */
  readonly acknowledgedBelow: number;
  /** The highest applied index that a node had reported when the client opened the session. */
  readonly openedAt: number;
}

export interface SessionCommand {
  readonly place: SessionPlace;
  /** What the client sent, at least one byte. */
  readonly command: Uint8Array;
}

/** The content of a `session` entry. */
export interface SessionBody extends SessionCommand {
  /** See `Payload`. */
  readonly timeMs: number;
}

/**
 * The body, little-endian: version (1 byte), session id (16), sequence, acknowledgedBelow, openedAt, time (uint64, 8
 * each), then the command.
 */
const VERSION = 3;
const ID_AT = 1;
const SEQUENCE_AT = 17;
const ACKNOWLEDGED_BELOW_AT = 25;
const OPENED_AT = 33;
const TIME_AT = 41;
const COMMAND_AT = TIME_AT + TIME_BYTES;

const ID_BYTES = 16;
const HEX = 16;
const HEX_OF_BYTE: readonly string[] = Array.from({ length: 256 }, (_, byte) =>
  byte.toString(HEX).padStart(2, '0'),
);

export function encodeSessionBody({ place, timeMs, command }: SessionBody): Uint8Array {
  const problem = problemWithPlace(place);
  assert(problem === undefined, `Not a place in a session: ${problem}`);
  assert(command.length > 0, 'An empty command was put into a session');
  const head = new Uint8Array(COMMAND_AT);
  head[0] = VERSION;
  head.set(bytesOfSessionId(place.session), ID_AT);
  setUint64(head, SEQUENCE_AT, place.sequence);
  setUint64(head, ACKNOWLEDGED_BELOW_AT, place.acknowledgedBelow);
  setUint64(head, OPENED_AT, place.openedAt);
  setWallTime(head, TIME_AT, timeMs);
  return concatBytes([head, command]);
}

/** Reads the body of a `session` entry; undefined if it is invalid. No leader of this version writes such an entry. */
export function decodeSessionBody(body: Uint8Array): SessionBody | undefined {
  if (body.length <= COMMAND_AT || body[0] !== VERSION) return undefined;
  const place = {
    session: sessionIdOfBytes(body.subarray(ID_AT, SEQUENCE_AT)),
    sequence: getUint64(body, SEQUENCE_AT),
    acknowledgedBelow: getUint64(body, ACKNOWLEDGED_BELOW_AT),
    openedAt: getUint64(body, OPENED_AT),
  };
  // Integers too large for a number are rounded, but stay far above these limits.
  if (problemWithPlace(place) !== undefined) return undefined;
  const timeMs = getWallTime(body, TIME_AT);
  if (timeMs === undefined) return undefined;
  return { place, timeMs, command: body.subarray(COMMAND_AT) };
}

/** Why a place is invalid, as a clause; undefined if it is valid. */
export function problemWithPlace(place: SessionPlace): string | undefined {
  const { session, sequence, acknowledgedBelow, openedAt } = place;
  if (parseSessionId(session) === undefined) return 'its session is not 32 lower-case hexadecimal digits';
  if (!isCount(sequence) || sequence < 1) return 'its sequence is not an integer from 1 to 2^52';
  if (!isCount(acknowledgedBelow) || acknowledgedBelow < 1 || acknowledgedBelow > sequence)
    return 'its acknowledged sequence is not an integer from 1 to its own';
  if (!isCount(openedAt)) return 'the index at which its session was opened is not an integer from 0 to 2^52';
  return undefined;
}

export function bytesOfSessionId(session: SessionId): Uint8Array {
  const bytes = new Uint8Array(ID_BYTES);
  for (let i = 0; i < ID_BYTES; i++) bytes[i] = Number.parseInt(session.slice(2 * i, 2 * i + 2), HEX);
  return bytes;
}

export function sessionIdOfBytes(bytes: Uint8Array): SessionId {
  assert(bytes.length === ID_BYTES, `A session id has ${ID_BYTES} bytes, not ${bytes.length}`);
  let digits = '';
  for (const byte of bytes) digits += HEX_OF_BYTE[byte] ?? '';
  const session = parseSessionId(digits);
  assert(session !== undefined, `Not the bytes of a session id: ${digits}`);
  return session;
}

function isCount(value: number): boolean {
  return Number.isSafeInteger(value) && value >= 0 && value <= INDEX_MAX;
}
