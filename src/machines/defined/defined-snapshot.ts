// The snapshot of a defined machine, as JSON lines. The first line is a header. The state follows as a flat list of
// tokens (see `state-tokens.ts`), split over as many lines as needed.

import { decodeUtf8, encodeUtf8 } from '../../lib/bytes.ts';
import { createOtherVersionError } from '../../lib/errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { runSteps, type Steps } from '../../lib/steps.ts';
import type { StateSize } from '../../raft/machine-service.ts';
import type { VersionedCommands } from '../../raft/model/machine-versions.ts';
import { createDamagedStateError, StateBuilder } from './state-builder.ts';
import { BYTES_PER_VALUE, getTextLength, type ReadListeners, type Token, TokenReader } from './state-tokens.ts';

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
  /** Set by the decoder. */
  readonly size?: StateSize;
}

/** Reads the state lazily: the state must not change until the caller has consumed the last line. */
export function* encodeDefinedSnapshot(content: DefinedState, listeners?: ReadListeners): Generator<Uint8Array, void> {
  const { machineName, nowMs, enabledCommands, version = 1, prepared } = content;
  const header =
    version === 1 && prepared === undefined
      ? [FORMAT_NAME, PLAIN_FORMAT, machineName, nowMs, enabledCommands]
      : [FORMAT_NAME, VERSIONED_FORMAT, machineName, nowMs, enabledCommands, { version, prepared }];
  yield encodeUtf8(formatLine(header));
  const reader = new TokenReader(content.state, listeners);
  let line: Token[] = [];
  let weight = 0;
  while (!reader.isDone) {
    let text = '';
    for (const token of reader.readStep()) {
      line.push(token);
      weight += TOKEN_WEIGHT + getTextLength(token);
      if (weight < LINE_WEIGHT) continue;
      text += formatLine(line);
      [line, weight] = [[], 0];
    }
    if (text !== '') yield encodeUtf8(text);
  }
  if (line.length > 0) yield encodeUtf8(formatLine(line));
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
  const content = yield* decodeState(snapshot.subarray(headerEnd));
  return { machineName: String(machineName), nowMs: Number(nowMs), enabledCommands, version, prepared, ...content };
}

function* decodeState(lines: Uint8Array): Steps<Pick<DefinedState, 'state' | 'size'>> {
  const builder = new StateBuilder();
  let bytes = 0;
  for (let start = 0; start < lines.length;) {
    const end = lines.indexOf(LINE_FEED, start) + 1 || lines.length;
    for (const token of parseLine(lines.subarray(start, end))) {
      builder.add(token);
      bytes += BYTES_PER_VALUE + getTextLength(token);
    }
    start = end;
    yield;
  }
  return { state: builder.finish(), size: { objectCount: builder.objectCount, bytes, isDone: true } };
}

function parseLine(line: Uint8Array): readonly Token[] {
  const items = tryParseJson(decodeUtf8(line));
  if (!Array.isArray(items)) throw createDamagedStateError('a line is not a JSON array');
  return items;
}
