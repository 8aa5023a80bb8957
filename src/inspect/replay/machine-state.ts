import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { isObjectOrArray } from '../../lib/json.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import type { MachineType } from '../../raft/create-machine.ts';
import { toTaggedJson } from '../../raft/defined/value-json.ts';
import type { LogLocation } from '../source/locate.ts';
import type { StateRequest } from './log-replay.ts';
import { type Replay, replayLog } from './replay.ts';
import { startBoundedReplay } from './replay-to-time.ts';

/** The state of a defined machine as tagged JSON. Other machines have at most a hash. */
export type MachineState = { readonly state: unknown } | { readonly hash: number | null };

/** A part of a state that is longer than this is spread over several lines. */
const INLINE_CHARACTERS_MAX = 60;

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
    throw new RaftError('unsupported', message, { suggestions: ['raft log bisect can still test its parts.'] });
  }
}

export function renderMachineState(content: MachineState): readonly string[] {
  if ('state' in content) return formatJson(content.state, '').split('\n').map(escapeControlCharacters);
  const hashText = content.hash === null ? 'This one has no hash either.' : `The hash of this one is ${content.hash}.`;
  return ['Only a machine from defineMachine has a readable state.', hashText];
}

function formatJson(json: unknown, indent: string): string {
  const text = JSON.stringify(json);
  if (!isObjectOrArray(json) || text.length <= INLINE_CHARACTERS_MAX) return text;
  const isArray = Array.isArray(json);
  const lines = Object.entries(json).map(
    ([key, item]) => `${indent}  ${isArray ? '' : `${JSON.stringify(key)}: `}${formatJson(item, `${indent}  `)}`,
  );
  return `${text[0]}\n${lines.join(',\n')}\n${indent}${text.at(-1)}`;
}
