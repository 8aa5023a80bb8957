// Gives a change that is too wide for its row lines of its own.

import { formatTextPreview } from '../../inspect/log/entry/preview.ts';
import type { KeyChange } from '../../inspect/log/replay/log-replay.ts';
import { quoteValue } from '../../lib/text/quote.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { toPlainText } from '../tui/screen/line.ts';
import { fitsWidth, truncateToWidth, wrapParagraph } from '../tui/screen/text-width.ts';
import { computeValueDiff, renderDiffHunks } from '../tui/value-diff.ts';

const INDENT = ' '.repeat(10);
const VALUE_CHARACTERS_MAX = 160;
const CONTEXT_CHARACTERS = 12;
const DIFF_END_LINES = 10;

/** The space before each field in a list of changed fields. */
const FIELD_GAP = /(?<=,) (?=[^\s"]+: )/;

type Values = Pick<KeyChange, 'before' | 'after'>;

/** Appends `text` to `row` if it fits, and otherwise puts it below. */
export function fitChange(row: string, text: string, width: number, values?: Values): string {
  if (fitsWidth(row + text, width)) return escapeControlCharacters(row + text);
  return `${escapeControlCharacters(row.trimEnd())}${renderBelow(text, width, values)}`;
}

/** Returns indented lines, each after a line break. If `text` quotes two long `values`, their diff replaces them. */
export function renderBelow(text: string, width: number, values?: Values): string {
  const room = Math.max(2 * CONTEXT_CHARACTERS, width - INDENT.length);
  const lines = fitsWidth(text, room) ? [text] : renderLongChange(text, room, values);
  return lines.map((each) => `\n${INDENT}${escapeControlCharacters(each)}`).join('');
}

export function formatValues({ before, after }: Values): string {
  return [before, after].map((value) => (value === null ? '(none)' : quoteValue(value))).join(' -> ');
}

function renderLongChange(text: string, room: number, { before, after }: Values = { before: null, after: null }) {
  const wrap = (words: string) => words.split(FIELD_GAP).flatMap((field) => wrapParagraph(field, room));
  const both = formatValues({ before, after });
  if (before !== null && after !== null && text.includes(both)) {
    const summary = text.replace(both, before === after ? 'written again, unchanged' : 'changed');
    const diff = renderDiff(before, after, room);
    return summary === 'changed' ? diff : [...wrap(summary), ...diff];
  }
  const value = quoteValue(after ?? before ?? '');
  return wrap(text.replace(value, () => formatTextPreview(value, VALUE_CHARACTERS_MAX)));
}

function renderDiff(before: string, after: string, room: number): readonly string[] {
  const diff = computeValueDiff(before, after);
  // The diff does not see the layout of JSON, the kind of a control character, or the end of a very long value.
  const isHidden = before !== after && diff.every(({ kind }) => kind === 'same');
  const lines = isHidden
    ? [`- ${JSON.stringify(before)}`, `+ ${JSON.stringify(after)}`]
    : renderDiffHunks(diff, 1).map(toPlainText);
  // Both ends stay, because a rewritten value has all its removed lines first.
  const omittedCount = lines.length - 2 * DIFF_END_LINES;
  const shown =
    omittedCount > 1 ? lines.toSpliced(DIFF_END_LINES, omittedCount, `  … ${omittedCount} more lines`) : lines;
  return shown.map((each) => {
    const part = dropCommonStart(each, shown, room);
    return fitsWidth(part, room) ? part : `${truncateToWidth(part, room - 1)}…`;
  });
}

/** Skips what a long line shares with the most similar line of the other sign, except its field name. */
function dropCommonStart(text: string, lines: readonly string[], room: number): string {
  const others = lines.filter((other) => ['+-', '-+'].includes(`${text[0]}${other[0]}`));
  let end = 1;
  for (const other of others)
    if (other.startsWith(text.slice(1, end), 1)) while (end < text.length && text[end] === other[end]) end++;
  const [label = ''] = /^. (?: *"[^"]{1,20}": )?/.exec(text) ?? [];
  const isVisible = end <= label.length + CONTEXT_CHARACTERS || fitsWidth(text, room);
  return isVisible ? text : `${label}…${text.slice(end - CONTEXT_CHARACTERS)}`;
}
