import { getErrorMessage, RaftError } from '../../../lib/errors.ts';
import { isObjectOrArray } from '../../../lib/json.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { toTaggedJson } from '../../../machines/defined/value-json.ts';
import type { MachineType } from '../../../machines/machine-type.ts';
import type { LogLocation } from '../locate.ts';
import type { StateRequest } from './log-replay.ts';
import { type Replay, replayLog } from './replay.ts';
import { startBoundedReplay } from './replay-to-time.ts';

/** The state of a defined machine as tagged JSON. Other machines have at most a hash. */
export type MachineState = { readonly state: unknown } | { readonly hash: number | null };

/** An array or object that exceeds this length is split over several lines, to fit the inspector's pane. */
const LINE_CHARACTERS_MAX = 48;

/** Replays a log up to an index or a time. Errors: `usage`, `configuration`, `unsupported`, `damaged`. */
export async function readMachineState(
  location: LogLocation,
  options: Omit<StateRequest, 'goal' | 'needsValue'> & { readonly machine: MachineType },
) {
  const { replay, at, note } = await startBoundedReplay(location, options);
  let last = { index: replay.startIndex, term: replay.startTerm };
  for await (const { frame } of replayLog(location, replay, { ...options, at })) last = frame;
  return { index: last.index, term: last.term, note, content: captureMachineState(replay, last.index) };
}

/** Throws `unsupported` if JSON cannot express the state. */
export function captureMachineState(replay: Replay, index: bigint): MachineState {
  if (replay.definedState === undefined) return { hash: replay.hash ?? null };
  try {
    return { state: toTaggedJson(replay.definedState) };
  } catch (error) {
    const message = `The state after index ${index} cannot be shown as JSON. ${getErrorMessage(error)}`;
    throw new RaftError('unsupported', message, {
      suggestions: [suggest('log bisect', [{ help: true }], 'can still test conditions on it')],
    });
  }
}

export function renderMachineState(content: MachineState): readonly string[] {
  if ('state' in content) return formatJson(content.state).split('\n').map(escapeControlCharacters);
  const hashText = content.hash === null ? 'It has no state hash either.' : `Its state hash is ${content.hash}.`;
  return ['Only a machine from defineMachine has a readable state.', hashText];
}

function formatJson(json: unknown, indent = '', label = ''): string {
  const line = `${indent}${label}${JSON.stringify(json)}`;
  if (!isObjectOrArray(json) || line.length <= LINE_CHARACTERS_MAX || Object.keys(json).length === 0) return line;
  const [open, close] = Array.isArray(json) ? '[]' : '{}';
  const lines = Object.entries(json).map(([key, item]) =>
    formatJson(item, `${indent}  `, Array.isArray(json) ? '' : `${JSON.stringify(key)}: `),
  );
  return `${indent}${label}${open}\n${lines.join(',\n')}\n${indent}${close}`;
}
