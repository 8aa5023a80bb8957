import { isPastCommitIndex } from '../../../inspect/log/known-commit.ts';
import type { ReplayedChange } from '../../../inspect/log/replay/replay.ts';
import type { StateExcerpt } from '../../../inspect/log/replay/undoable-state.ts';
import type { StateLookupResult } from '../../../inspect/tools/history/state-timeline.ts';
import { assertNever } from '../../../lib/assert.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { type Line, line, span, type TerminalSize, wrapToLines } from '../screen/line.ts';
import type { DetailPane } from './detail-view.ts';
import { formatCountWithNoun, PAST_COMMIT_TEXT } from './list-view.ts';

/** `initialTop` is the number of lines above the view before the user scrolls. */
export type KvPane = Pick<DetailPane, 'title' | 'lines' | 'lineCount'> & { readonly initialTop?: number };
type Viewport = TerminalSize & { readonly top: number; readonly hasDetail: boolean };

/** How many keys are shown above the changed key when the list is too long for the pane. */
const CONTEXT_KEY_COUNT = 2;

const CHANGE_LINES_MAX = 3;

/** Renders the key-value state after an entry, scrolled down by `top` lines. */
export function renderKvPane(kvState: StateLookupResult, viewport: Viewport, commitIndex?: bigint): KvPane {
  const hasState = kvState.type === 'state' || kvState.type === 'machine';
  if (hasState && isPastCommitIndex({ index: BigInt(kvState.index) }, commitIndex)) {
    const pane = renderKvPane(kvState, { ...viewport, rows: viewport.rows - 1 });
    return { ...pane, lines: [line(PAST_COMMIT_TEXT, 'note'), ...pane.lines], lineCount: pane.lineCount + 1 };
  }
  const { rows, columns, top } = viewport;
  switch (kvState.type) {
    case 'state':
      return renderKvContents(kvState, viewport);
    // A machine other than the key-value store: its state is already lines of text.
    case 'machine': {
      const firstLine = Math.max(0, Math.min(top, kvState.lines.length - rows));
      const lines = kvState.lines.slice(firstLine, firstLine + rows).map((text) => line(text, 'plain'));
      return { title: `State after index ${kvState.index}`, lines, lineCount: kvState.lines.length };
    }
    case 'replaying': {
      const text = `Replaying the log: ${kvState.appliedIndex} of ${kvState.index} entries.`;
      return renderMessagePane('State', text, columns);
    }
    case 'refused':
      return renderMessagePane('No state', kvState.reason, columns);
    default:
      return assertNever(kvState, 'answer');
  }
}

/** Renders what the entry changed, then the locks and keys. Until the user scrolls, the changed key is in view. */
function renderKvContents(
  { index, keyCount, changes, items, locks }: Extract<StateLookupResult, { readonly type: 'state' }>,
  { rows, columns, top, hasDetail }: Viewport,
): KvPane {
  const [firstChange] = changes;
  const changeDescriptions = [
    ...locks.changes.map(describeLockChange),
    ...changes.slice(0, CHANGE_LINES_MAX).map(describeKeyChange),
  ];
  const countPrefix = changes.length > 1 ? `${changes.length} keys: ` : '';
  const noChangeText =
    // Locks are listed like keys, so `locks.keyCount` is 0 if no lock is held.
    locks.keyCount === 0 ? 'This entry changes no value.' : 'This entry changes no value or lock.';
  const summary =
    changeDescriptions.length === 0
      ? wrapToLines(noChangeText, columns, 'dim')
      : wrapToLines(`${countPrefix}${changeDescriptions.join('; ')}`, columns, 'note');
  // The detail already describes the change of a single key.
  const isRepetition = hasDetail && changes.length === 1 && locks.changes.length === 0;
  const summaryLines = isRepetition ? [] : summary.slice(0, CHANGE_LINES_MAX);
  const itemLines = [...renderKeyValueLines(locks, ': '), ...renderKeyValueLines({ items, changes }, ' = ')];
  const omittedKeyCount = keyCount - items.length;
  if (omittedKeyCount > 0)
    itemLines.push(line(`${formatCountWithNoun(omittedKeyCount, 'more key')}: raft log state prints all`, 'dim'));
  const bodyRows = Math.max(1, rows - summaryLines.length);
  const changedLine =
    firstChange === undefined ? -1 : locks.items.length + items.findIndex(({ key }) => key >= firstChange.key);
  const topMax = Math.max(0, itemLines.length - bodyRows);
  const initialTop = Math.min(Math.max(0, changedLine - CONTEXT_KEY_COUNT), topMax);
  const firstLine = Math.max(0, Math.min(initialTop + top, topMax));
  return {
    title: `State after index ${index}: ${formatCountWithNoun(keyCount, 'key')}`,
    lines: [...summaryLines, ...itemLines.slice(firstLine, firstLine + bodyRows)],
    lineCount: summaryLines.length + itemLines.length,
    initialTop,
  };
}

/** Renders one line for each key, with `*` in front of the changed ones. */
function renderKeyValueLines({ items, changes }: Omit<StateExcerpt, 'keyCount'>, separator: string): readonly Line[] {
  const changed = new Set(changes.map(({ key }) => key));
  return items.map(({ key, value }) =>
    changed.has(key)
      ? line(escapeControlCharacters(`* ${key}${separator}${value}`), 'note')
      : [
          span(escapeControlCharacters(`  ${key}`), 'kind'),
          span(separator, 'dim'),
          span(escapeControlCharacters(value)),
        ],
  );
}

function describeLockChange({ key, before, after }: ReplayedChange): string {
  return escapeControlCharacters(
    `${key} ${after === null ? 'is free' : 'has a new holder'}${before === null ? '' : `, was ${before}`}`,
  );
}

function describeKeyChange({ key, before, after }: ReplayedChange): string {
  const quote = (text: string) => JSON.stringify(text);
  if (after === null) return escapeControlCharacters(`removed ${quote(key)}, which was ${quoteValue(before ?? '')}`);
  if (before === null) return escapeControlCharacters(`new ${quote(key)} = ${quoteValue(after)}`);
  return escapeControlCharacters(`${quote(key)}: ${quoteValue(before)} -> ${quoteValue(after)}`);
}

function renderMessagePane(title: string, text: string, columns: number): KvPane {
  const lines = text.split('\n').flatMap((paragraph) => wrapToLines(paragraph, columns, 'note'));
  return { title, lines, lineCount: lines.length };
}
