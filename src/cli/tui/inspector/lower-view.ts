import type { StateExcerpt } from '../../../inspect/replay/movable-state.ts';
import type { ReplayedChange } from '../../../inspect/replay/replay.ts';
import type { StateLookupResult } from '../../../inspect/replay/state-timeline.ts';
import { assertNever } from '../../../lib/assert.ts';
import { pluralizeNoun } from '../../../lib/text/counted.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { cutLine, EMPTY_LINE, fittedLine, type Line, line, span } from '../screen/line.ts';
import { wrapWords } from '../screen/width.ts';
import { type Detail, detailOf, type PaneSize } from './detail-view.ts';
import { type Form, type InspectorState, layoutOf } from './inspector-state.ts';
import type { InspectorData } from './screen-content.ts';

/** The part below the list: the detail of the selected row, the key-value state after it, or both. */
export interface LowerPart {
  readonly heading: Line;
  readonly lines: readonly Line[];
  /** The number of all lines of the longer part. */
  readonly lineCount: number;
  /** Of the detail. */
  readonly form: Form;
}

export function lowerPart(
  state: InspectorState,
  { log, bytes, story, state: answer }: InspectorData,
): LowerPart {
  const { detailRows: rows, detailColumns, stateColumns } = layoutOf(state);
  const held =
    answer === undefined ? undefined : stateOf(answer, { rows, columns: stateColumns, top: state.detailTop });
  if (held !== undefined && detailColumns === 0) {
    // Fill all rows, so that the status line stays at the bottom.
    const lines = Array.from({ length: rows }, (_, i) => held.lines[i] ?? EMPTY_LINE);
    return {
      ...held,
      lines,
      form: state.drawn.form,
      heading: line(heading(held.title, stateColumns), 'dim'),
    };
  }
  const detail = detailOf(state, log, { bytes, story }, { rows, columns: detailColumns });
  const detailHeading = heading(detail.title, detailColumns);
  if (held === undefined) return { ...detail, heading: line(detailHeading, 'dim') };
  return {
    heading: line(`${detailHeading}┬${heading(held.title, stateColumns)}`, 'dim'),
    lines: Array.from({ length: rows }, (_, i) => [
      ...fittedLine(detail.lines[i] ?? EMPTY_LINE, detailColumns),
      span('│', 'dim'),
      ...cutLine(held.lines[i] ?? EMPTY_LINE, stateColumns),
    ]),
    lineCount: Math.max(detail.lineCount, held.lineCount),
    form: detail.form,
  };
}

function heading(title: string, columns: number): string {
  return cutLine([span(`── ${title} `.padEnd(columns, '─'))], columns)
    .map(({ text }) => text)
    .join('');
}

/** The key-value state, as lines. */
type Held = Omit<Detail, 'form'>;

/** If not all keys fit, this many are shown before the changed one. */
const KEYS_BEFORE = 2;

/** The maximum number of lines for the description of the change. */
const CHANGE_LINES_MAX = 3;

/** The key-value state after an entry, from its line `top` on. */
function stateOf(
  answer: StateLookupResult,
  { rows, columns, top }: PaneSize & { readonly top: number },
): Held {
  switch (answer.type) {
    case 'state':
      return known(answer, { rows, columns, top });
    case 'replaying': {
      const text = `Replaying the log: ${answer.reached} of ${answer.index} entries.`;
      return inWords('state', text, columns);
    }
    case 'refused':
      return inWords('no state', answer.reason, columns);
    default:
      return assertNever(answer, 'answer');
  }
}

function known(
  { index, keyCount, changes, items, locks }: Extract<StateLookupResult, { readonly type: 'state' }>,
  { rows, columns, top }: PaneSize & { readonly top: number },
): Held {
  const [change] = changes;
  const effects = [...locks.changes.map(lockWords), ...changes.slice(0, CHANGE_LINES_MAX).map(changeWords)];
  const count = changes.length > 1 ? `${changes.length} keys: ` : '';
  const nothing =
    locks.keyCount === 0 ? 'This entry changes nothing.' : 'This entry changes no key and no holder.';
  const head = wrapWords(effects.length === 0 ? nothing : `${count}${effects.join('; ')}`, columns)
    .slice(0, CHANGE_LINES_MAX)
    .map((text) => line(text, effects.length === 0 ? 'dim' : 'note'));
  const lines = [...itemLines(locks, ': '), ...itemLines({ items, changes }, ' = ')];
  const more = keyCount - items.length;
  if (more > 0)
    lines.push(
      line(
        `${more.toLocaleString('en')} more ${pluralizeNoun(more, 'key')}: raft log state prints all`,
        'dim',
      ),
    );
  const room = Math.max(1, rows - head.length);
  const place =
    change === undefined ? -1 : locks.items.length + items.findIndex(({ key }) => key >= change.key);
  const end = Math.max(0, lines.length - room);
  const begin = Math.min(Math.max(0, place - KEYS_BEFORE), end);
  const from = Math.min(begin + top, end);
  return {
    title: `after index ${index}: ${keyCount.toLocaleString('en')} ${pluralizeNoun(keyCount, 'key')}`,
    lines: [...head, ...lines.slice(from, from + room)],
    lineCount: head.length + lines.length - begin,
  };
}

function itemLines({ items, changes }: Omit<StateExcerpt, 'keyCount'>, between: string): readonly Line[] {
  const changed = new Set(changes.map(({ key }) => key));
  return items.map(({ key, value }) =>
    line(
      escapeControlCharacters(`${changed.has(key) ? '*' : ' '} ${key}${between}${value}`),
      changed.has(key) ? 'note' : 'plain',
    ),
  );
}

function lockWords({ key, before, after }: ReplayedChange): string {
  return escapeControlCharacters(
    `${key} ${after === null ? 'is free' : 'has a new holder'}${before === null ? '' : `, was ${before}`}`,
  );
}

function changeWords({ key, before, after }: ReplayedChange): string {
  const quoted = (text: string) => JSON.stringify(text);
  if (after === null)
    return escapeControlCharacters(`removed ${quoted(key)}, which was ${quoted(before ?? '')}`);
  if (before === null) return escapeControlCharacters(`new ${quoted(key)} = ${quoted(after)}`);
  return escapeControlCharacters(`${quoted(key)} was ${quoted(before)}, is ${quoted(after)}`);
}

function inWords(title: string, text: string, columns: number): Held {
  const lines = wrapWords(text, columns).map((piece) => line(piece, 'note'));
  return { title, lines, lineCount: lines.length };
}
