import { getUint64 } from '../../lib/bytes.ts';
import { problemWithPlace, type SessionPlace, sessionIdOfBytes } from './session-command.ts';

/** The level of the rules for entries of format 1. Those of later entries have a level of at least 0. */
export const FORMAT_1_LEVEL = -1;

/**
 * A command's place in its session, in an entry of format 1. Log time is the sum of what the leaders have counted, in
 * milliseconds.
 */
export interface Format1Place extends Omit<SessionPlace, 'openedAt'> {
  /** The log time when the leader took the command. */
  readonly logTimeMs: number;
  /** The log time when the client opened the session. */
  readonly openedAtMs: number;
}

/** The content of a `session` entry of format 1. It has no wall clock. */
export interface Format1Session {
  readonly kind: 'session';
  readonly place: Format1Place;
  readonly command: Uint8Array;
}

/** Like the body of later entries (`session-command.ts`), with the two log times in place of `openedAt` and the time. */
const VERSION = 1;
const ID_AT = 1;
const SEQUENCE_AT = 17;
const ACKNOWLEDGED_BELOW_AT = 25;
const LOG_TIME_AT = 33;
const OPENED_AT = 41;
const COMMAND_AT = 49;

/** Reads the body of a `session` entry; undefined if it is not one of format 1. */
export function decodeFormat1Session(body: Uint8Array): Format1Session | undefined {
  if (body.length <= COMMAND_AT || body[0] !== VERSION) return undefined;
  const place = {
    session: sessionIdOfBytes(body.subarray(ID_AT, SEQUENCE_AT)),
    sequence: getUint64(body, SEQUENCE_AT),
    acknowledgedBelow: getUint64(body, ACKNOWLEDGED_BELOW_AT),
    logTimeMs: getUint64(body, LOG_TIME_AT),
    openedAtMs: getUint64(body, OPENED_AT),
  };
  // Log times have the same limits as indexes.
  const isValid = [place.logTimeMs, place.openedAtMs].every(
    (openedAt) => problemWithPlace({ ...place, openedAt }) === undefined,
  );
  return isValid ? { kind: 'session', place, command: body.subarray(COMMAND_AT) } : undefined;
}
