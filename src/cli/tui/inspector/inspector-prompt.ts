import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import type { SearchRequest } from '../../../inspect/browse/search.ts';
import type { Key } from '../screen/keys.ts';
import { jumpedIf, toIndex } from './inspector-moves.ts';
import type { InspectorState, Prompt, TimeSearch } from './inspector-state.ts';
import { edited, remembered } from './prompt-line.ts';

const UINT64_MAX = 2n ** 64n - 1n;

/** Decimal, or hexadecimal after 0x. */
const NUMBER = /^\s*(\d+|0x[0-9a-fA-F]+)\s*$/;

/** The state after a key that was pressed while the user types a line. */
export function typed(state: InspectorState, prompt: Prompt, key: Key, log: RowLookup): InspectorState {
  const closed = { ...state, prompt: undefined };
  if (key.type === 'escape' || (key.type === 'backspace' && prompt.text === '')) return closed;
  if (key.type !== 'enter') return { ...state, prompt: edited(prompt, key, state.typed) };
  const isPlace = prompt.type === 'index' || prompt.type === 'offset';
  if (prompt.text === '' && isPlace) return closed;
  return entered({ ...closed, typed: remembered(state.typed, prompt) }, prompt, log);
}

function entered(state: InspectorState, { type, text }: Prompt, log: RowLookup): InspectorState {
  if (type === 'search')
    return searched({ ...state, pattern: text === '' ? state.pattern : text }, 'forward');
  if (type === 'filter') return filteredBy(state, text);
  const number = numberOf(text);
  if (number === undefined && type === 'index' && !NUMBER.test(text))
    return searching(state, { time: text.trim(), fromRow: state.cursor });
  if (number === undefined) return { ...state, message: `"${text}" is not a number from 0 to 2^64-1.` };
  if (type === 'index') return toIndex(state, number, log);
  return jumpedIf(state, log.findRowByOffset(Number(number), state.cursor), 'The log is empty.', log);
}

export function searched(state: InspectorState, direction: 'forward' | 'backward'): InspectorState {
  const { pattern, cursor } = state;
  if (pattern === undefined) return { ...state, message: 'No search yet. Press / to search.' };
  return searching(state, { pattern, direction, fromRow: cursor });
}

function searching(state: InspectorState, request: SearchRequest | TimeSearch): InspectorState {
  const number = state.searchCount + 1;
  return { ...state, search: { ...request, number, atRow: request.fromRow }, searchCount: number };
}

/** Lists only the rows that match, or all of them without a pattern. */
function filteredBy(state: InspectorState, pattern: string): InspectorState {
  const number = state.searchCount + 1;
  const filter = pattern === '' ? undefined : { pattern, number, done: 0, isStopped: false };
  return { ...state, filter, searchCount: number };
}

/** Reads a uint64. */
function numberOf(text: string): bigint | undefined {
  if (!NUMBER.test(text)) return undefined;
  const value = BigInt(text.trim());
  return value <= UINT64_MAX ? value : undefined;
}
