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

/** `change` (from blame) and `words` (from bisect) are set only for the log of another system. */
type Values = Pick<KeyChange, 'before' | 'after' | 'change'> & { readonly words?: string };

/** A change that needs several lines: a remark, and two values to compare. */
interface ChangeParts {
  readonly remark: string | undefined;
  readonly values?: { readonly before: string; readonly after: string } | undefined;
}

/** Appends `text` to `row` if it fits, and otherwise puts it below. */
export function fitChange(row: string, text: string, width: number, values?: Values): string {
  if (fitsWidth(row + text, width)) return escapeControlCharacters(row + text);
  return `${escapeControlCharacters(row.trimEnd())}${renderBelow(text, width, values)}`;
}

/** Returns indented lines, each after a line break. If `text` quotes two long `values`, their diff replaces them. */
export function renderBelow(text: string, width: number, values?: Values): string {
  const room = Math.max(2 * CONTEXT_CHARACTERS, width - INDENT.length);
  const lines = fitsWidth(text, room)
    ? [text]
    : renderParts(values ? describeChange(values, text) : { remark: text }, room);
  return lines.map((each) => `\n${INDENT}${escapeControlCharacters(each)}`).join('');
}

export function formatValues({ before, after }: Values, charactersMax?: number): string {
  const cut = (text: string) => (charactersMax === undefined ? text : formatTextPreview(text, charactersMax));
  return [before, after].map((value) => (value === null ? '(none)' : cut(quoteValue(value)))).join(' -> ');
}

function describeChange({ before, after, change, words = change }: Values, text: string): ChangeParts {
  const values = before === null || after === null ? undefined : { before, after };
  const verdict = before === after ? 'written again, unchanged' : 'changed';
  if (words === undefined && values) return { remark: before === after ? verdict : undefined, values };
  if (words === undefined) return { remark: formatValues({ before, after }, VALUE_CHARACTERS_MAX) };
  // Another system describes a change only in words. They may hide the values, and then no diff must show them.
  const both = formatValues({ before, after });
  if (values && text.includes(both))
    return { remark: text === both && before !== after ? undefined : text.replace(both, verdict), values };
  const value = quoteValue(after ?? before ?? '');
  return { remark: text.replace(value, () => formatTextPreview(value, VALUE_CHARACTERS_MAX)) };
}

function renderParts({ remark, values }: ChangeParts, room: number): readonly string[] {
  const remarkLines = remark?.split(FIELD_GAP).flatMap((field) => wrapParagraph(field, room)) ?? [];
  return [...remarkLines, ...(values ? renderDiff(values.before, values.after, room) : [])];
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
