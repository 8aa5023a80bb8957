import { assert } from '../../lib/assert.ts';
import {
  allocateUnsafe,
  concatBytes,
  EMPTY_BYTES,
  encodeUtf8,
  getUint64,
  setUint64,
  startsWith,
  tryDecodeUtf8,
} from '../../lib/bytes.ts';
import { CALLER_NAME_BYTES_MAX } from '../../lib/limits.ts';
import { getWallTime, setWallTime, TIME_BYTES } from '../../lib/wall-time.ts';
import type { LogIndex, Term } from './brands.ts';
import { type Configuration, decodeConfiguration, encodeConfiguration } from './configuration.ts';
import { decodeFormat1Session, FORMAT_1_LEVEL, type Format1Session } from './format-1.ts';
import { decodeSessionBody, encodeSessionBody, type SessionPlace } from './session-command.ts';

/** One entry of the replicated log (paper, figure 2: "log[]"). */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  /** The COMMAND bytes of the frame, at least one. `decodePayload` interprets them. */
  readonly command: Uint8Array;
}

/**
 * The meaning of an entry. Entries of the protocol itself are commands that begin with `ENTRY_MARK` and a kind byte. A
 * user's command that happens to begin with the mark is wrapped in the same way, so every byte string is allowed.
 *
 * `timeMs` is the wall clock of the leader that made the entry, in milliseconds since 1970. It is for people: it may go
 * back from one entry to the next, and no decision of a node depends on it. Entries of format 1 have none.
 */
export type Payload =
  /** A client's command. Those of peterbourgon/raft have no time. */
  | {
      readonly kind: 'command';
      readonly timeMs?: number;
      readonly command: Uint8Array;
    }
  /** The first entry of each leader. */
  | { readonly kind: 'noop'; readonly timeMs?: number }
  /** A client's command with its place in the session. */
  | {
      readonly kind: 'session';
      readonly place: SessionPlace;
      readonly timeMs: number;
      readonly command: Uint8Array;
    }
  | Format1Session
  /** §6: a node uses it as soon as the entry is in its log, committed or not. */
  | { readonly kind: 'configuration'; readonly configuration: Configuration }
  /** The level of all entries after this one: see `LEVEL_MAX`. */
  | { readonly kind: 'level'; readonly timeMs: number; readonly level: number }
  | { readonly kind: 'unknown'; readonly kindByte: number; readonly body: Uint8Array };

/** The names of the kinds, as `raft log dump` prints them. */
export type PayloadKind = Payload['kind'];

/**
 * 0x89 'R' 'A' 'F' 'T' CR LF SUB. No UTF-8 text begins with 0x89, so text and JSON are never mistaken for an entry of
 * the protocol.
 */
export const ENTRY_MARK: Uint8Array = Uint8Array.of(0x89, 0x52, 0x41, 0x46, 0x54, 0x0d, 0x0a, 0x1a);

const KIND_WRAPPED_COMMAND = 0;
const KIND_NOOP = 1;
const KIND_CONFIGURATION = 2;
const KIND_SESSION = 3;

/** The length of the caller's name in one byte, the name, and then the entry as it would be without it. */
const KIND_CALLED = 4;

/** The time and the level (uint64 each). */
const KIND_LEVEL = 5;
const LEVEL_BYTES = 8;

/** How many bytes longer a command becomes when it is wrapped. */
const WRAPPING_BYTES: number = ENTRY_MARK.length + 1;

/** Where the content of an entry begins that has a time. */
const TIMED_AT: number = WRAPPING_BYTES + TIME_BYTES;

/** Where the name of the client begins, after its length. */
const CALLER_AT: number = WRAPPING_BYTES + 1;

/** What this version writes. */
export type NewPayload = Exclude<Payload, Format1Session>;

/** `caller` is the name of the client that sent a command, if its certificate or token has one. */
export function encodePayload(payload: NewPayload, caller?: string): Uint8Array {
  const entry = encodeUncalled(payload);
  if (caller === undefined) return entry;
  const name = encodeUtf8(caller);
  assert(name.length > 0 && name.length <= CALLER_NAME_BYTES_MAX, 'The name of a caller has a wrong length');
  const bytes = allocateUnsafe(CALLER_AT + name.length + entry.length);
  bytes.set(ENTRY_MARK);
  bytes[ENTRY_MARK.length] = KIND_CALLED;
  bytes[WRAPPING_BYTES] = name.length;
  bytes.set(name, CALLER_AT);
  bytes.set(entry, CALLER_AT + name.length);
  return bytes;
}

function encodeUncalled(payload: NewPayload): Uint8Array {
  switch (payload.kind) {
    case 'command':
      return payload.timeMs === undefined && !startsWith(payload.command, ENTRY_MARK)
        ? payload.command
        : timed(KIND_WRAPPED_COMMAND, payload.timeMs ?? 0, payload.command);
    case 'noop':
      return payload.timeMs === undefined ? marked(KIND_NOOP) : timed(KIND_NOOP, payload.timeMs, EMPTY_BYTES);
    case 'configuration':
      return marked(KIND_CONFIGURATION, encodeConfiguration(payload.configuration));
    case 'session':
      return marked(KIND_SESSION, encodeSessionBody(payload));
    case 'level': {
      const level = new Uint8Array(LEVEL_BYTES);
      setUint64(level, 0, payload.level);
      return timed(KIND_LEVEL, payload.timeMs, level);
    }
    case 'unknown':
      return marked(payload.kindByte, payload.body);
  }
}

/**
 * Interprets COMMAND bytes. It never fails: if marked bytes have an unknown kind or an invalid body, the result is
 * `unknown`, and all nodes stop at that entry.
 */
export function decodePayload(command: Uint8Array): Payload {
  const start = calledEnd(command);
  if (start === 0) return decodeUncalled(command);
  const payload = decodeUncalled(command.subarray(start));
  return 'command' in payload && payload.command.length > 0
    ? payload
    : { kind: 'unknown', kindByte: KIND_CALLED, body: command.subarray(WRAPPING_BYTES) };
}

/** The name of the client that sent a command; undefined if the entry does not have it. */
export function callerNameIn(command: Uint8Array): string | undefined {
  const end = calledEnd(command);
  return end === 0 ? undefined : tryDecodeUtf8(command.subarray(CALLER_AT, end));
}

/** Where the name of the client ends; 0 if there is none. */
function calledEnd(command: Uint8Array): number {
  const isCalled = command[ENTRY_MARK.length] === KIND_CALLED && isMarked(command);
  return isCalled ? CALLER_AT + (command[WRAPPING_BYTES] ?? 0) : 0;
}

function decodeUncalled(command: Uint8Array): Payload {
  if (!startsWith(command, ENTRY_MARK) || command.length === ENTRY_MARK.length) {
    return { kind: 'command', command };
  }
  const kindByte = command[ENTRY_MARK.length] ?? 0;
  if (kindByte === KIND_WRAPPED_COMMAND || kindByte === KIND_NOOP) {
    const timeMs = getWallTime(command, WRAPPING_BYTES);
    const isNoop = command.length === TIMED_AT;
    if (timeMs !== undefined && isNoop === (kindByte === KIND_NOOP))
      return isNoop
        ? { kind: 'noop', timeMs }
        : { kind: 'command', timeMs, command: command.subarray(TIMED_AT) };
  }
  const body = command.subarray(WRAPPING_BYTES);
  // Format 1 wraps only commands that begin with the mark. As a time, the mark would be too late.
  if (kindByte === KIND_NOOP && body.length === 0) return { kind: 'noop' };
  if (kindByte === KIND_WRAPPED_COMMAND && isMarked(body)) return { kind: 'command', command: body };
  if (kindByte === KIND_CONFIGURATION) {
    const configuration = decodeConfiguration(body);
    if (configuration !== undefined) return { kind: 'configuration', configuration };
  }
  if (kindByte === KIND_SESSION) {
    const decoded = decodeSessionBody(body);
    if (decoded !== undefined) return { kind: 'session', ...decoded };
    const former = decodeFormat1Session(body);
    if (former !== undefined) return former;
  }
  if (kindByte === KIND_LEVEL && body.length === TIME_BYTES + LEVEL_BYTES) {
    const timeMs = getWallTime(body, 0);
    const level = getUint64(body, TIME_BYTES);
    if (timeMs !== undefined && Number.isSafeInteger(level)) return { kind: 'level', timeMs, level };
  }
  return { kind: 'unknown', kindByte, body };
}

/** The kind byte of an entry whose kind is `unknown`; undefined for all others. Fast for clients' commands. */
export function unknownKindIn(command: Uint8Array): number | undefined {
  const isTimedCommand =
    command[ENTRY_MARK.length] === KIND_WRAPPED_COMMAND && command.length > TIMED_AT && isMarked(command);
  if (isTimedCommand && getWallTime(command, WRAPPING_BYTES) !== undefined) return undefined;
  const payload = decodePayload(command);
  return payload.kind === 'unknown' ? payload.kindByte : undefined;
}

/** The time in an entry; undefined if it has none. */
export function timeOf(payload: Payload): number | undefined {
  return 'timeMs' in payload ? payload.timeMs : undefined;
}

/**
 * The level of the rules by which an entry is applied: `current`, which earlier entries have raised. Entries of format 1
 * keep their own rules. They are recognized by their missing time.
 */
export function levelOf(payload: Payload, current = 0): number {
  return timeOf(payload) === undefined ? FORMAT_1_LEVEL : current;
}

/** The configuration in COMMAND bytes, if they are a configuration entry. Fast for all others. */
export function configurationIn(command: Uint8Array): Configuration | undefined {
  if (command[ENTRY_MARK.length] !== KIND_CONFIGURATION || !isMarked(command)) return undefined;
  const payload = decodePayload(command);
  return payload.kind === 'configuration' ? payload.configuration : undefined;
}

/** The level in COMMAND bytes, if they raise it. Fast for all others. */
export function levelIn(command: Uint8Array): number | undefined {
  if (command[ENTRY_MARK.length] !== KIND_LEVEL || !isMarked(command)) return undefined;
  const payload = decodePayload(command);
  return payload.kind === 'level' ? payload.level : undefined;
}

/** Whether this program knows an entry that is in a log. `levelMax` is the highest level that it knows. */
export function isKnown(command: Uint8Array, levelMax: number): boolean {
  const kindByte = command[ENTRY_MARK.length] ?? 0;
  // Damaged bodies are noticed when they are applied.
  if (kindByte <= KIND_CALLED || !isMarked(command)) return true;
  const level = levelIn(command);
  return level !== undefined && level <= levelMax;
}

/** Whether an entry belongs to the protocol, or is a wrapped command. */
function isMarked(command: Uint8Array): boolean {
  return startsWith(command, ENTRY_MARK);
}

function marked(kindByte: number, ...body: readonly Uint8Array[]): Uint8Array {
  return concatBytes([ENTRY_MARK, Uint8Array.of(kindByte), ...body]);
}

/** The same as `marked`, with a time before the content. Every command is encoded here, so it must be fast. */
function timed(kindByte: number, timeMs: number, content: Uint8Array): Uint8Array {
  const bytes = allocateUnsafe(TIMED_AT + content.length);
  bytes.set(ENTRY_MARK);
  bytes[ENTRY_MARK.length] = kindByte;
  setWallTime(bytes, WRAPPING_BYTES, timeMs);
  bytes.set(content, TIMED_AT);
  return bytes;
}
