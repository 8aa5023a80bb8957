// Decodes the session entries of the first release (data format 1), which existing logs may still contain. They use
// "log time" instead of a wall clock: the sum of the milliseconds that successive leaders have counted.

import { getUint64 } from '../../lib/bytes.ts';
import { decodeSessionId, type SessionPlace, validateSessionPlace } from './session-command.ts';

/** A pseudo feature level that selects the rules of data format 1. Real levels start at 0. */
export const FORMAT_1_LEVEL = -1;

/** A command's session id and sequence number, in data format 1. */
export interface Format1Place extends Omit<SessionPlace, 'openedAt'> {
  /** The log time when the leader accepted the command. */
  readonly logTimeMs: number;
  /** The log time when the client opened the session. */
  readonly openedAtMs: number;
}

/** The payload of a `session` entry in data format 1. It has no wall-clock time. */
export interface Format1Session {
  readonly kind: 'session';
  readonly place: Format1Place;
  readonly command: Uint8Array;
}

/** The first byte of the body. The offsets below give the other fields; numbers are little-endian uint64s. */
const VERSION = 1;
const SESSION_ID_OFFSET = 1;
const SEQUENCE_OFFSET = 17;
const ACKNOWLEDGED_BELOW_OFFSET = 25;
const LOG_TIME_OFFSET = 33;
const OPENED_AT_OFFSET = 41;
const COMMAND_OFFSET = 49;

/** Decodes the body of a `session` entry; undefined if it is not valid in data format 1. */
export function decodeFormat1Session(body: Uint8Array): Format1Session | undefined {
  if (body.length <= COMMAND_OFFSET || body[0] !== VERSION) return undefined;
  const place = {
    session: decodeSessionId(body.subarray(SESSION_ID_OFFSET, SEQUENCE_OFFSET)),
    sequence: getUint64(body, SEQUENCE_OFFSET),
    acknowledgedBelow: getUint64(body, ACKNOWLEDGED_BELOW_OFFSET),
    logTimeMs: getUint64(body, LOG_TIME_OFFSET),
    openedAtMs: getUint64(body, OPENED_AT_OFFSET),
  };
  // Log times have the same valid range as log indexes, so validate each one by passing it as `openedAt`.
  const isValid = [place.logTimeMs, place.openedAtMs].every(
    (openedAt) => validateSessionPlace({ ...place, openedAt }) === undefined,
  );
  return isValid ? { kind: 'session', place, command: body.subarray(COMMAND_OFFSET) } : undefined;
}
