// The snapshot of a defined machine, as JSON lines. The first line is a header. The state follows as a flat list of
// tokens (see `state-tokens.ts`), split over as many lines as needed.

import { decodeUtf8, encodeUtf8 } from '../../lib/bytes.ts';
import { createOtherVersionError } from '../../lib/errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { runSteps, type Steps } from '../../lib/steps.ts';
import type { VersionedCommands } from '../../raft/model/machine-versions.ts';
import type { OnSparseArray } from './sparse-arrays.ts';
import { createDamagedStateError, StateBuilder } from './state-builder.ts';
import { getTextLength, type Token, TokenReader } from './state-tokens.ts';

const FORMAT_NAME = 'raft-machine';
/** 0.3.0 reads only the plain format, so it is written whenever it can hold the content. */
const PLAIN_FORMAT = 1;
const VERSIONED_FORMAT = 2;
const LINE_FEED = 0x0a;

/**
 * A line ends once its tokens weigh this much. A token weighs `TOKEN_WEIGHT` plus the length of its text. This rule is
 * part of the format: backups of release 0.3.0 hold hashes of snapshots, which a replay must reproduce.
 */
const LINE_WEIGHT = 64 * 1024;
const TOKEN_WEIGHT = 16;

interface OpenLine {
  tokens: Token[];
  weight: number;
}

/** Everything that a defined machine replicates. */
export interface DefinedState {
  readonly machineName: string;
  /** The highest timestamp of all applied commands. */
  readonly nowMs: number;
  readonly enabledCommands: readonly string[];
  /** The version of the machine; 1 if absent. */
  readonly version?: number;
  /** See `CommandSet.prepared`. */
  readonly prepared?: VersionedCommands | undefined;
  readonly state: unknown;
}

/** Reads the state lazily: the state must not change until the caller has consumed the last line. */
export function* encodeDefinedSnapshot(content: DefinedState, onSparse?: OnSparseArray): Generator<Uint8Array, void> {
  const { machineName, nowMs, enabledCommands, version = 1, prepared } = content;
  const header =
    version === 1 && prepared === undefined
      ? [FORMAT_NAME, PLAIN_FORMAT, machineName, nowMs, enabledCommands]
      : [FORMAT_NAME, VERSIONED_FORMAT, machineName, nowMs, enabledCommands, { version, prepared }];
  yield encodeUtf8(formatLine(header));
  const reader = new TokenReader(content.state, onSparse);
  const line: OpenLine = { tokens: [], weight: 0 };
  while (!reader.isDone) {
    const text = fillLines(line, reader.readStep());
    if (text !== '') yield encodeUtf8(text);
  }
  if (line.tokens.length > 0) yield encodeUtf8(formatLine(line.tokens));
}

/** Adds tokens to `line`, and returns the text of the lines that they complete. */
function fillLines(line: OpenLine, tokens: readonly Token[]): string {
  let text = '';
  for (const token of tokens) {
    line.tokens.push(token);
    line.weight += TOKEN_WEIGHT + getTextLength(token);
    if (line.weight < LINE_WEIGHT) continue;
    text += formatLine(line.tokens);
    line.tokens = [];
    line.weight = 0;
  }
  return text;
}

function formatLine(items: readonly unknown[]): string {
  return `${JSON.stringify(items)}\n`;
}

/** Works without the machine's definition. Errors: `damaged`, `unsupported`. */
export function decodeDefinedSnapshot(snapshot: Uint8Array): DefinedState {
  return runSteps(decodeDefinedSnapshotInSteps(snapshot));
}

export function* decodeDefinedSnapshotInSteps(snapshot: Uint8Array): Steps<DefinedState> {
  const headerEnd = snapshot.indexOf(LINE_FEED) + 1;
  const [format, formatVersion, machineName, nowMs, enabledCommands, versions] = parseLine(
    snapshot.subarray(0, headerEnd),
  );
  if (format === FORMAT_NAME && formatVersion !== PLAIN_FORMAT && formatVersion !== VERSIONED_FORMAT)
    throw createOtherVersionError(`Could not read a state of version ${String(formatVersion)}`);
  if (format !== FORMAT_NAME || !Array.isArray(enabledCommands)) throw createDamagedStateError('it has no header');
  const { version, prepared } = formatVersion === PLAIN_FORMAT ? { version: 1 } : Object(versions);
  if (!Number.isInteger(version)) throw createDamagedStateError('its header has no version');
  const state = yield* decodeState(snapshot.subarray(headerEnd));
  return { machineName: String(machineName), nowMs: Number(nowMs), enabledCommands, version, prepared, state };
}

function* decodeState(lines: Uint8Array): Steps<unknown> {
  const builder = new StateBuilder();
  for (let start = 0; start < lines.length;) {
    const end = lines.indexOf(LINE_FEED, start) + 1 || lines.length;
    for (const token of parseLine(lines.subarray(start, end))) builder.add(token);
    start = end;
    yield;
  }
  return builder.finish();
}

function parseLine(line: Uint8Array): readonly Token[] {
  const items = tryParseJson(decodeUtf8(line));
  if (!Array.isArray(items)) throw createDamagedStateError('a line is not a JSON array');
  return items;
}
