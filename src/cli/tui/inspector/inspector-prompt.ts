import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import type { SearchRequest } from '../../../inspect/browse/search.ts';
import type { Key } from '../screen/keys.ts';
import { jumpIfFound, jumpToIndex } from './inspector-moves.ts';
import type { InspectorState, Prompt, TimeSearch } from './inspector-state.ts';
import { addToPromptHistory, editPrompt } from './prompt-line.ts';

const UINT64_MAX = 2n ** 64n - 1n;

/** Matches a decimal number, or a hexadecimal one with the prefix `0x`. */
const NUMBER_PATTERN = /^\s*(\d+|0x[0-9a-fA-F]+)\s*$/;

/** Handles a key while the prompt is open. */
export function handlePromptKey(
  state: InspectorState,
  prompt: Prompt,
  key: Key,
  log: RowLookup,
): InspectorState {
  const closed = { ...state, prompt: undefined };
  if (key.type === 'escape' || (key.type === 'backspace' && prompt.text === '')) return closed;
  if (key.type !== 'enter') return { ...state, prompt: editPrompt(prompt, key, state.typed) };
  const isJump = prompt.type === 'index' || prompt.type === 'offset';
  if (prompt.text === '' && isJump) return closed;
  return submitPrompt({ ...closed, typed: addToPromptHistory(state.typed, prompt) }, prompt, log);
}

function submitPrompt(state: InspectorState, { type, text }: Prompt, log: RowLookup): InspectorState {
  if (type === 'search')
    return searchForPattern({ ...state, pattern: text === '' ? state.pattern : text }, 'forward');
  if (type === 'filter') return setFilter(state, text);
  const number = parseUint64(text);
  if (number === undefined && type === 'index' && !NUMBER_PATTERN.test(text))
    return startSearch(state, { time: text.trim(), fromRow: state.cursor });
  if (number === undefined) return { ...state, message: `"${text}" is not a number from 0 to 2^64-1.` };
  if (type === 'index') return jumpToIndex(state, number, log);
  return jumpIfFound(state, log.findRowByOffset(Number(number), state.cursor), 'The log is empty.', log);
}

export function searchForPattern(state: InspectorState, direction: 'forward' | 'backward'): InspectorState {
  const { pattern, cursor } = state;
  if (pattern === undefined) return { ...state, message: 'No search yet. Press / to search.' };
  return startSearch(state, { pattern, direction, fromRow: cursor });
}

function startSearch(state: InspectorState, request: SearchRequest | TimeSearch): InspectorState {
  const number = state.searchCount + 1;
  return { ...state, search: { ...request, number, atRow: request.fromRow }, searchCount: number };
}

/** Restricts the list to the rows that match `pattern`. An empty pattern removes the filter. */
function setFilter(state: InspectorState, pattern: string): InspectorState {
  const number = state.searchCount + 1;
  const filter = pattern === '' ? undefined : { pattern, number, done: 0, isStopped: false };
  return { ...state, filter, searchCount: number };
}

/** Returns undefined if the text is not a number from 0 to 2^64-1. */
function parseUint64(text: string): bigint | undefined {
  if (!NUMBER_PATTERN.test(text)) return undefined;
  const value = BigInt(text.trim());
  return value <= UINT64_MAX ? value : undefined;
}
