// Colours and aligns the one-line descriptions of commands in the inspector's list, such as `put "key" = "value"`.

import { type Line, type Style, span } from '../screen/line.ts';
import { measureText } from '../screen/text-width.ts';

/** Red is reserved for damage. */
const VERB_STYLES: readonly (readonly [verb: RegExp, style: Style])[] = [
  [/^(?:put|cas|set)(?= )/, 'added'],
  [/^delete(?= )/, 'note'],
  [/^(?:stop reservation|lock|unlock|grant|release|revoke|expire)(?= )/, 'term'],
];

/** Captures the operation, the quoted key and the equals sign. Consul's operations start with `KV:`. */
const KEY_COMMAND = /^((?:KV: )?[a-z-]+) ("(?:[^"\\]|\\.)*")( =(?= ))?/;

const VERB_COLUMNS_MIN = 'delete'.length;

/** The key column grows in steps, so that it rarely moves while the list scrolls. */
const KEY_COLUMNS_STEP = 8;

export function colourCommand(text: string): Line {
  const [pattern, style] = VERB_STYLES.find(([verb]) => verb.test(text)) ?? [];
  const [start = pattern?.exec(text)?.[0] ?? '', verb = start, key, equals = ''] = KEY_COMMAND.exec(text) ?? [];
  const keySpans = key === undefined ? [] : [span(` ${key}`, 'kind'), span(equals, 'dim')];
  return [span(verb, style), ...keySpans, span(text.slice(start.length))];
}

/** Pads the operations and keys of commands to columns. A key wider than `keyColumnsMax` sticks out. */
export function alignCommands(lines: readonly Line[], keyColumnsMax: number): readonly Line[] {
  const matches = lines.map((spans) => KEY_COMMAND.exec(spans.map(({ text }) => text).join('')));
  const verbColumns = Math.max(VERB_COLUMNS_MIN, ...matches.map((match) => match?.[1]?.length ?? 0));
  const keyWidths = matches.map((match) => measureText(match?.[2] ?? ''));
  const keyWidthMax = Math.max(0, ...keyWidths.filter((width) => width <= keyColumnsMax));
  const keyColumns = Math.min(keyColumnsMax, Math.ceil(keyWidthMax / KEY_COLUMNS_STEP) * KEY_COLUMNS_STEP);
  return lines.map((spans, i) => {
    const [, verb, key, equals] = matches[i] ?? [];
    if (verb === undefined || key === undefined) return spans;
    const keyPadding = equals === undefined ? 0 : Math.max(0, keyColumns - measureText(key));
    const withPaddedKey = insertSpaces(spans, verb.length + 1 + key.length, keyPadding);
    return insertSpaces(withPaddedKey, verb.length, verbColumns - verb.length);
  });
}

/** Inserts spaces before the character at `offset`, in that character's style. */
function insertSpaces(spans: Line, offset: number, count: number): Line {
  let start = 0;
  return spans.map(({ text, style }) => {
    const at = offset - start;
    start += text.length;
    return span(at >= 0 && at < text.length ? text.slice(0, at) + ' '.repeat(count) + text.slice(at) : text, style);
  });
}
