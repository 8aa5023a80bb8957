import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import type { Key } from '../screen/keys.ts';
import { jumpAndMark, jumpIfFound, jumpToIndex } from './inspector-moves.ts';
import type { InspectorState } from './inspector-state.ts';

const DIGIT = /^\d$/;
const LETTER = /^\p{L}$/u;
const INDEX_DIGITS_MAX = 19;

/**
 * Handles multi-key sequences as in `less`: `1000G`, `50%`, `ma`, `'a`, `''`. Returns undefined if the key is not
 * part of one.
 */
export function handleKeySequence(
  state: InspectorState,
  key: Key,
  log: RowLookup,
): InspectorState | undefined {
  if (key.type !== 'text') return undefined;
  const { character } = key;
  // After `m`, only a letter names a mark. Any other key keeps its usual meaning.
  const prefix = state.prefix === 'm' && !LETTER.test(character) ? '' : state.prefix;
  const withoutPrefix = { ...state, prefix: '' };
  if (prefix === 'm') return setMark(withoutPrefix, character, log);
  if (prefix === "'") return jumpToMark(withoutPrefix, character === "'" ? '' : character, log);
  if (DIGIT.test(character)) {
    const digits = `${prefix}${character}`.slice(0, INDEX_DIGITS_MAX);
    return {
      ...state,
      prefix: digits,
      message: `${digits}: G goes to this index, % to this part of the log`,
    };
  }
  if (prefix === '') {
    if (character === 'm') return { ...setMark(withoutPrefix, '', log), prefix: 'm' };
    return character === "'"
      ? { ...withoutPrefix, prefix: "'", message: "Go back to which mark? ' or a letter" }
      : undefined;
  }
  if (character === 'G' || character === 'g') return jumpToIndex(withoutPrefix, BigInt(prefix), log);
  if (character !== '%') return undefined;
  return jumpAndMark(withoutPrefix, Math.floor((log.rowCount * Math.min(100, Number(prefix))) / 100), log);
}

/** Marks the selected row. An empty `name` sets the unnamed mark, to which `''` returns. */
function setMark(state: InspectorState, name: string, log: RowLookup): InspectorState {
  const marks = new Map(state.marks).set(name, log.toUnfilteredRow(state.cursor));
  if (name === '')
    return { ...state, marks, message: "Row marked. '' returns to it. A letter now names the mark." };
  marks.delete('');
  return { ...state, marks, message: `Row marked. '${name} returns to it.` };
}

function jumpToMark(state: InspectorState, name: string, log: RowLookup): InspectorState {
  const unfilteredRow = state.marks.get(name) ?? (name === '' ? state.before : undefined);
  const row = unfilteredRow === undefined ? undefined : log.fromUnfilteredRow(unfilteredRow);
  return jumpIfFound(state, row, `No row is marked. Press m${name} to mark one.`, log);
}
