import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import type { Key } from '../screen/keys.ts';
import { jumped, jumpedIf, toIndex } from './inspector-moves.ts';
import type { InspectorState } from './inspector-state.ts';

const DIGIT = /^\d$/;
const LETTER = /^\p{L}$/u;
const INDEX_DIGITS_MAX = 19;

/** Keys of several characters, as in less: `1000G`, `50%`, `ma`, `'a`, `''`. Undefined if this key is no part of one. */
export function prefixed(state: InspectorState, key: Key, log: RowLookup): InspectorState | undefined {
  if (key.type !== 'text') return undefined;
  const { character } = key;
  // Another key than a letter does what it always does.
  const prefix = state.prefix === 'm' && !LETTER.test(character) ? '' : state.prefix;
  const rest = { ...state, prefix: '' };
  if (prefix === 'm') return marked(rest, character, log);
  if (prefix === "'") return toMark(rest, character === "'" ? '' : character, log);
  if (DIGIT.test(character)) {
    const digits = `${prefix}${character}`.slice(0, INDEX_DIGITS_MAX);
    return {
      ...state,
      prefix: digits,
      message: `${digits}: G goes to this index, % to this part of the log`,
    };
  }
  if (prefix === '') {
    if (character === 'm') return { ...marked(rest, '', log), prefix: 'm' };
    return character === "'"
      ? { ...rest, prefix: "'", message: "Go back to which mark? ' or a letter" }
      : undefined;
  }
  if (character === 'G' || character === 'g') return toIndex(rest, BigInt(prefix), log);
  if (character !== '%') return undefined;
  return jumped(rest, Math.floor((log.rowCount * Math.min(100, Number(prefix))) / 100), log);
}

/** The mark without a name is where `''` returns to. */
function marked(state: InspectorState, name: string, log: RowLookup): InspectorState {
  const marks = new Map(state.marks).set(name, log.toUnfilteredRow(state.cursor));
  if (name === '')
    return { ...state, marks, message: "Row marked. '' returns to it. A letter now names the mark." };
  marks.delete('');
  return { ...state, marks, message: `Row marked. '${name} returns to it.` };
}

function toMark(state: InspectorState, name: string, log: RowLookup): InspectorState {
  const place = state.marks.get(name) ?? (name === '' ? state.before : undefined);
  const row = place === undefined ? undefined : log.fromUnfilteredRow(place);
  return jumpedIf(state, row, `No row is marked. Press m${name} to mark one.`, log);
}
