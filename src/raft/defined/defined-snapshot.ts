// The snapshot of a defined machine, as JSON lines. The first line is a header. The state follows as a flat list of
// tokens (see `state-tokens.ts`), split over as many lines as needed.

import { decodeUtf8, encodeUtf8 } from '../../lib/bytes.ts';
import { createOtherVersionError } from '../../lib/errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { buildState, createDamagedStateError, generateTokens, type Token } from './state-tokens.ts';

const FORMAT_NAME = 'raft-machine';
const FORMAT_VERSION = 1;
const LINE_FEED = 0x0a;

/**
 * A line ends once its tokens weigh this much. A token weighs `TOKEN_WEIGHT` plus the length of its text. This rule is
 * part of the format: nodes compare hashes of their snapshots, so they must all break lines at the same places.
 */
const LINE_WEIGHT = 64 * 1024;
const TOKEN_WEIGHT = 16;

/** Everything that a defined machine replicates. */
export interface DefinedState {
  readonly machineName: string;
  /** The highest timestamp of all applied commands. */
  readonly nowMs: number;
  readonly enabledCommands: readonly string[];
  readonly state: unknown;
}

/** Reads the state lazily: the state must not change until the caller has consumed the last line. */
export function* encodeDefinedSnapshot(content: DefinedState): Generator<Uint8Array, void> {
  yield encodeLine([FORMAT_NAME, FORMAT_VERSION, content.machineName, content.nowMs, content.enabledCommands]);
  let line: Token[] = [];
  let weight = 0;
  for (const token of generateTokens(content.state)) {
    line.push(token);
    const text = Array.isArray(token) ? token[1] : token;
    weight += TOKEN_WEIGHT + (typeof text === 'string' ? text.length : 0);
    if (weight < LINE_WEIGHT) continue;
    yield encodeLine(line);
    line = [];
    weight = 0;
  }
  if (line.length > 0) yield encodeLine(line);
}

function encodeLine(items: readonly unknown[]): Uint8Array {
  return encodeUtf8(`${JSON.stringify(items)}\n`);
}

/** Works without the machine's definition. Errors: `damaged`, `unsupported`. */
export function decodeDefinedSnapshot(snapshot: Uint8Array): DefinedState {
  const headerEnd = snapshot.indexOf(LINE_FEED) + 1;
  const [format, version, machineName, nowMs, enabledCommands] = parseLine(snapshot.subarray(0, headerEnd));
  if (format === FORMAT_NAME && version !== FORMAT_VERSION)
    throw createOtherVersionError(`Could not read a state of version ${String(version)}`);
  if (format !== FORMAT_NAME || !Array.isArray(enabledCommands)) throw createDamagedStateError('it has no header');
  const state = buildState(readTokens(snapshot.subarray(headerEnd)));
  return { machineName: String(machineName), nowMs: Number(nowMs), enabledCommands, state };
}

function* readTokens(lines: Uint8Array): Generator<Token, void> {
  for (let start = 0; start < lines.length; ) {
    const end = lines.indexOf(LINE_FEED, start) + 1 || lines.length;
    yield* parseLine(lines.subarray(start, end));
    start = end;
  }
}

function parseLine(line: Uint8Array): readonly Token[] {
  const items = tryParseJson(decodeUtf8(line));
  if (!Array.isArray(items)) throw createDamagedStateError('a line is not a JSON array');
  return items;
}
