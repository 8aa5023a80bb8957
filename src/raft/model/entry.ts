// Log entries, and the binary encoding of their payloads: client commands, no-ops, configurations and changes of the
// cluster's feature level. "Data format 1" is the first release's encoding, which old logs may still contain.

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
import { getWallTime, setWallTime, TIMESTAMP_BYTES } from '../../lib/time.ts';
import type { LogIndex, Term } from './brands.ts';
import { type Configuration, decodeConfiguration, encodeConfiguration } from './configuration.ts';
import { decodeFormat1Session, FORMAT_1_LEVEL, type Format1Session } from './format-1.ts';
import { decodeSessionBody, encodeSessionBody, findSessionTimeOffset, type SessionPlace } from './session-command.ts';

/** One entry of the replicated log (paper, figure 2: "log[]"). */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  /** The encoded payload (see `decodePayload`), at least one byte. It is the COMMAND field in the log file. */
  readonly command: Uint8Array;
}

/**
 * The decoded content of an entry. An encoded payload is "marked" if it begins with `ENTRY_MARK` and a kind byte.
 * Bytes without the mark are a plain client command. A command that has a time, or itself begins with the mark, is
 * wrapped in a marked payload, so every byte string is a valid command.
 *
 * `timeMs` is the wall clock of the leader that created the entry, as Unix time in milliseconds. It is informational:
 * it may decrease from one entry to the next, and no decision of a node depends on it. Entries of data format 1 have
 * no time.
 */
export type Payload =
  /** A client's command. Commands written by peterbourgon/raft, the original Go implementation, have no time. */
  | { readonly kind: 'command'; readonly timeMs?: number; readonly command: Uint8Array }
  /** The first entry of each leader's term. */
  | { readonly kind: 'noop'; readonly timeMs?: number }
  /** A client's command with its position in the client's session. */
  | { readonly kind: 'session'; readonly place: SessionPlace; readonly timeMs: number; readonly command: Uint8Array }
  | Format1Session
  /**
   * A new configuration. A node uses it as soon as the entry is in its log, committed or not (§6). It has a time from
   * `DEADLINE_LEVEL`.
   */
  | { readonly kind: 'configuration'; readonly configuration: Configuration; readonly timeMs?: number }
  /** Sets the cluster feature level for all later entries: see `LEVEL_MAX`. */
  | { readonly kind: 'level'; readonly timeMs: number; readonly level: number }
  | { readonly kind: 'unknown'; readonly kindByte: number; readonly body: Uint8Array };

/** The names of the kinds, as `raft log dump` prints them. */
export type PayloadKind = Payload['kind'];

/**
 * The prefix of every payload that has a kind byte: 0x89 'R' 'A' 'F' 'T' CR LF SUB. No UTF-8 text begins with 0x89,
 * so a plain text or JSON command is never mistaken for such a payload.
 */
export const ENTRY_MARK: Uint8Array = Uint8Array.of(0x89, 0x52, 0x41, 0x46, 0x54, 0x0d, 0x0a, 0x1a);

const KIND_WRAPPED_COMMAND = 0;
const KIND_NOOP = 1;

/** Body: JSON. With a time, that comes first, and then a caller's name as in `KIND_WITH_CALLER`, possibly empty. */
export const KIND_CONFIGURATION = 2;
const KIND_SESSION = 3;

/** Records which client sent an entry. Body: the name's length (1 byte), the name, then the wrapped entry. */
const KIND_WITH_CALLER = 4;

/** A level change. Body: the time and the level (uint64 each). */
const KIND_LEVEL = 5;
const LEVEL_BYTES = 8;

const MARK_AND_KIND_BYTES: number = ENTRY_MARK.length + 1;

/** The offset of the content in an entry that has a time. */
const TIMED_CONTENT_OFFSET: number = MARK_AND_KIND_BYTES + TIMESTAMP_BYTES;

const CALLER_NAME_OFFSET: number = MARK_AND_KIND_BYTES + 1;

/** The payloads that this version writes. */
export type WritablePayload = Exclude<Payload, Format1Session>;

/** Encodes an entry's `command`. `caller` is the client's name from its certificate or token, if it has one. */
export function encodePayload(payload: WritablePayload, caller?: string): Uint8Array {
  if (payload.kind === 'configuration' && payload.timeMs !== undefined) {
    const name = encodeUtf8(caller ?? '');
    const parts = [Uint8Array.of(name.length), name, encodeConfiguration(payload.configuration)];
    return encodeTimed(KIND_CONFIGURATION, payload.timeMs, concatBytes(parts));
  }
  const innerPayload = encodeWithoutCaller(payload);
  if (caller === undefined) return innerPayload;
  const name = encodeUtf8(caller);
  assert(name.length > 0 && name.length <= CALLER_NAME_BYTES_MAX, 'The name of a caller has a wrong length');
  const bytes = allocateUnsafe(CALLER_NAME_OFFSET + name.length + innerPayload.length);
  bytes.set(ENTRY_MARK);
  bytes[ENTRY_MARK.length] = KIND_WITH_CALLER;
  bytes[MARK_AND_KIND_BYTES] = name.length;
  bytes.set(name, CALLER_NAME_OFFSET);
  bytes.set(innerPayload, CALLER_NAME_OFFSET + name.length);
  return bytes;
}

function encodeWithoutCaller(payload: WritablePayload): Uint8Array {
  switch (payload.kind) {
    case 'command':
      return payload.timeMs === undefined && !startsWith(payload.command, ENTRY_MARK)
        ? payload.command
        : encodeTimed(KIND_WRAPPED_COMMAND, payload.timeMs ?? 0, payload.command);
    case 'noop':
      return payload.timeMs === undefined
        ? encodeMarked(KIND_NOOP)
        : encodeTimed(KIND_NOOP, payload.timeMs, EMPTY_BYTES);
    case 'configuration':
      return encodeMarked(KIND_CONFIGURATION, encodeConfiguration(payload.configuration));
    case 'session':
      return encodeMarked(KIND_SESSION, encodeSessionBody(payload));
    case 'level': {
      const level = new Uint8Array(LEVEL_BYTES);
      setUint64(level, 0, payload.level);
      return encodeTimed(KIND_LEVEL, payload.timeMs, level);
    }
    case 'unknown':
      return encodeMarked(payload.kindByte, payload.body);
  }
}

/** Never throws: an unknown kind or an invalid body decodes as `unknown`. A node stops rather than apply that. */
export function decodePayload(encoded: Uint8Array): Payload {
  const nameEnd = findCallerNameEnd(encoded);
  if (nameEnd === 0) return decodeWithoutCaller(encoded);
  const payload = decodeWithoutCaller(encoded.subarray(nameEnd));
  // Only a non-empty client command can have a caller.
  return 'command' in payload && payload.command.length > 0
    ? payload
    : { kind: 'unknown', kindByte: KIND_WITH_CALLER, body: encoded.subarray(MARK_AND_KIND_BYTES) };
}

/** Returns the name of the client that sent a command; undefined if the entry does not record it. */
export function decodeCallerName(command: Uint8Array): string | undefined {
  const end = findCallerNameEnd(command);
  if (end !== 0) return tryDecodeUtf8(command.subarray(CALLER_NAME_OFFSET, end));
  if (command[ENTRY_MARK.length] !== KIND_CONFIGURATION || !isMarked(command)) return undefined;
  return tryDecodeUtf8(splitConfigurationBody(command.subarray(MARK_AND_KIND_BYTES)).name) || undefined;
}

/** The first bytes of JSON are not a valid time. */
function splitConfigurationBody(body: Uint8Array): { timeMs?: number; name: Uint8Array; json: Uint8Array } {
  const timeMs = getWallTime(body, 0);
  if (timeMs === undefined) return { name: EMPTY_BYTES, json: body };
  const nameEnd = TIMESTAMP_BYTES + 1 + (body[TIMESTAMP_BYTES] ?? 0);
  return { timeMs, name: body.subarray(TIMESTAMP_BYTES + 1, nameEnd), json: body.subarray(nameEnd) };
}

/** Returns the offset after the client's name; 0 if the entry has no name. */
function findCallerNameEnd(command: Uint8Array): number {
  const hasCaller = command[ENTRY_MARK.length] === KIND_WITH_CALLER && isMarked(command);
  return hasCaller ? CALLER_NAME_OFFSET + (command[MARK_AND_KIND_BYTES] ?? 0) : 0;
}

function decodeWithoutCaller(encoded: Uint8Array): Payload {
  if (!startsWith(encoded, ENTRY_MARK) || encoded.length === ENTRY_MARK.length) {
    return { kind: 'command', command: encoded };
  }
  const kindByte = encoded[ENTRY_MARK.length] ?? 0;
  if (kindByte === KIND_WRAPPED_COMMAND || kindByte === KIND_NOOP) {
    const timeMs = getWallTime(encoded, MARK_AND_KIND_BYTES);
    const hasNoContent = encoded.length === TIMED_CONTENT_OFFSET;
    // A no-op must be empty after its time, and a command must not be.
    if (timeMs !== undefined && hasNoContent === (kindByte === KIND_NOOP))
      return hasNoContent
        ? { kind: 'noop', timeMs }
        : { kind: 'command', timeMs, command: encoded.subarray(TIMED_CONTENT_OFFSET) };
  }
  const body = encoded.subarray(MARK_AND_KIND_BYTES);
  // Data format 1 has no times, and wraps only commands that begin with `ENTRY_MARK`. The bytes of the mark are not a
  // valid time, so such a command never matches the timed case above.
  if (kindByte === KIND_NOOP && body.length === 0) return { kind: 'noop' };
  if (kindByte === KIND_WRAPPED_COMMAND && isMarked(body)) return { kind: 'command', command: body };
  if (kindByte === KIND_CONFIGURATION) {
    const { timeMs, json } = splitConfigurationBody(body);
    const configuration = decodeConfiguration(json);
    if (configuration !== undefined)
      return { kind: 'configuration', configuration, ...(timeMs !== undefined && { timeMs }) };
  }
  if (kindByte === KIND_SESSION) {
    const decoded = decodeSessionBody(body);
    if (decoded !== undefined)
      return { kind: 'session', place: decoded.place, timeMs: decoded.timeMs, command: decoded.command };
    const format1Session = decodeFormat1Session(body);
    if (format1Session !== undefined) return format1Session;
  }
  if (kindByte === KIND_LEVEL && body.length === TIMESTAMP_BYTES + LEVEL_BYTES) {
    const timeMs = getWallTime(body, 0);
    const level = getUint64(body, TIMESTAMP_BYTES);
    if (timeMs !== undefined && Number.isSafeInteger(level)) return { kind: 'level', timeMs, level };
  }
  return { kind: 'unknown', kindByte, body };
}

/** Returns the kind byte of an entry that decodes as `unknown`. Has a fast path for client commands. */
export function findUnknownKind(command: Uint8Array): number | undefined {
  const isTimedCommand =
    command[ENTRY_MARK.length] === KIND_WRAPPED_COMMAND && command.length > TIMED_CONTENT_OFFSET && isMarked(command);
  if (isTimedCommand && getWallTime(command, MARK_AND_KIND_BYTES) !== undefined) return undefined;
  const payload = decodePayload(command);
  return payload.kind === 'unknown' ? payload.kindByte : undefined;
}

export function getPayloadTime(payload: Payload): number | undefined {
  return 'timeMs' in payload ? payload.timeMs : undefined;
}

/** Reads the time of the entry from `start` to `end`, for scans of a whole log. It does not validate the rest. */
export function peekEntryTime(bytes: Uint8Array, start: number, end: number): number | undefined {
  for (let i = 0; i < ENTRY_MARK.length; i++) if (bytes[start + i] !== ENTRY_MARK[i]) return undefined;
  const hasCaller = bytes[start + ENTRY_MARK.length] === KIND_WITH_CALLER;
  const inner = hasCaller ? start + CALLER_NAME_OFFSET + (bytes[start + MARK_AND_KIND_BYTES] ?? 0) : start;
  if (bytes[inner] !== ENTRY_MARK[0]) return undefined;
  const offset = findTimeOffset(bytes, inner);
  return offset !== undefined && offset + TIMESTAMP_BYTES <= end ? getWallTime(bytes, offset) : undefined;
}

function findTimeOffset(bytes: Uint8Array, start: number): number | undefined {
  const kindByte = bytes[start + ENTRY_MARK.length];
  const body = start + MARK_AND_KIND_BYTES;
  if (kindByte === KIND_SESSION) return findSessionTimeOffset(bytes, body);
  return kindByte !== undefined && (kindByte <= KIND_CONFIGURATION || kindByte === KIND_LEVEL) ? body : undefined;
}

/** Returns the level whose rules apply to an entry. An entry without a time is from data format 1. */
export function getEntryFeatureLevel(payload: Payload, clusterLevel = 0): number {
  return getPayloadTime(payload) === undefined ? FORMAT_1_LEVEL : clusterLevel;
}

/** Decodes a configuration entry. Returns undefined for any other entry, without decoding it. */
export function decodeConfigurationEntry(command: Uint8Array): Configuration | undefined {
  if (command[ENTRY_MARK.length] !== KIND_CONFIGURATION || !isMarked(command)) return undefined;
  const payload = decodePayload(command);
  return payload.kind === 'configuration' ? payload.configuration : undefined;
}

/** Decodes the level that a `level` entry sets. Returns undefined for any other entry, without decoding it. */
export function decodeLevelEntry(command: Uint8Array): number | undefined {
  if (command[ENTRY_MARK.length] !== KIND_LEVEL || !isMarked(command)) return undefined;
  const payload = decodePayload(command);
  return payload.kind === 'level' ? payload.level : undefined;
}

/** Whether this version knows an entry's kind and, for a level change, supports the new feature level. */
export function isSupportedEntry(command: Uint8Array, levelMax: number): boolean {
  const kindByte = command[ENTRY_MARK.length] ?? 0;
  // All kinds up to `KIND_WITH_CALLER` are supported. A damaged body is detected when the entry is applied.
  if (kindByte <= KIND_WITH_CALLER || !isMarked(command)) return true;
  const level = decodeLevelEntry(command);
  return level !== undefined && level <= levelMax;
}

/** Whether an entry begins with `ENTRY_MARK`: it is one of the protocol's own, or a wrapped command. */
function isMarked(command: Uint8Array): boolean {
  return startsWith(command, ENTRY_MARK);
}

function encodeMarked(kindByte: number, ...body: readonly Uint8Array[]): Uint8Array {
  return concatBytes([ENTRY_MARK, Uint8Array.of(kindByte), ...body]);
}

/** Like `encodeMarked`, with a time before the content. On the hot path of commands outside a session. */
function encodeTimed(kindByte: number, timeMs: number, content: Uint8Array): Uint8Array {
  const bytes = allocateUnsafe(TIMED_CONTENT_OFFSET + content.length);
  bytes.set(ENTRY_MARK);
  bytes[ENTRY_MARK.length] = kindByte;
  setWallTime(bytes, MARK_AND_KIND_BYTES, timeMs);
  bytes.set(content, TIMED_CONTENT_OFFSET);
  return bytes;
}

/** Consecutive entries in one file of the log. */
export interface LogExtent {
  /** The first index of the file, which is also its name. */
  readonly segment: number;
  readonly offset: number;
  readonly bytes: number;
}
