import type { ReplayedChange } from '../../../inspect/replay/replay.ts';
import type { StateLookupResult } from '../../../inspect/replay/state-timeline.ts';
import type { StateExcerpt } from '../../../inspect/replay/undoable-state.ts';
import { assertNever } from '../../../lib/assert.ts';
import { pluralizeNoun } from '../../../lib/text/pluralize.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { EMPTY_LINE, fitLine, type Line, line, span, truncateLine } from '../screen/line.ts';
import { wrapParagraph } from '../screen/text-width.ts';
import { type DetailPane, type PaneSize, renderDetailPane } from './detail-view.ts';
import { computeInspectorLayout, type DetailFormat, type InspectorState } from './inspector-state.ts';
import type { InspectorData } from './screen-content.ts';

/** The inspector's pane below the list: the detail of the selected row, the key-value state after it, or both. */
export interface LowerPane {
  readonly heading: Line;
  readonly lines: readonly Line[];
  /** The total number of lines, including those scrolled out of view. With two parts, that of the longer one. */
  readonly lineCount: number;
  /** The format in which the detail is shown. */
  readonly format: DetailFormat;
}

export function renderLowerPane(
  state: InspectorState,
  { log, bytes, entryEffect, kvState: kvState }: InspectorData,
): LowerPane {
  const { detailRows: rows, detailColumns, stateColumns } = computeInspectorLayout(state);
  const statePane =
    kvState === undefined
      ? undefined
      : renderStatePane(kvState, { rows, columns: stateColumns, top: state.detailTop });
  if (statePane !== undefined && detailColumns === 0) {
    // Fill all rows, so that the status line stays at the bottom.
    const lines = Array.from({ length: rows }, (_, i) => statePane.lines[i] ?? EMPTY_LINE);
    return {
      ...statePane,
      lines,
      format: state.frameMetrics.format,
      heading: line(formatHeading(statePane.title, stateColumns), 'dim'),
    };
  }
  const detail = renderDetailPane(state, log, { bytes, entryEffect }, { rows, columns: detailColumns });
  const detailHeading = formatHeading(detail.title, detailColumns);
  if (statePane === undefined) return { ...detail, heading: line(detailHeading, 'dim') };
  return {
    heading: line(`${detailHeading}┬${formatHeading(statePane.title, stateColumns)}`, 'dim'),
    lines: Array.from({ length: rows }, (_, i) => [
      ...fitLine(detail.lines[i] ?? EMPTY_LINE, detailColumns),
      span('│', 'dim'),
      ...truncateLine(statePane.lines[i] ?? EMPTY_LINE, stateColumns),
    ]),
    lineCount: Math.max(detail.lineCount, statePane.lineCount),
    format: detail.format,
  };
}

function formatHeading(title: string, columns: number): string {
  return truncateLine([span(`── ${title} `.padEnd(columns, '─'))], columns)
    .map(({ text }) => text)
    .join('');
}

/** The rendered key-value state. */
type StatePane = Omit<DetailPane, 'format'>;

/** If not all keys fit, the number of keys shown above the changed one. */
const KEYS_BEFORE_CHANGE = 2;

/** The maximum number of lines for the description of the change. */
const CHANGE_LINES_MAX = 3;

/** Renders the key-value state after an entry, scrolled down by `top` lines. */
function renderStatePane(
  kvState: StateLookupResult,
  { rows, columns, top }: PaneSize & { readonly top: number },
): StatePane {
  switch (kvState.type) {
    case 'state':
      return renderKeys(kvState, { rows, columns, top });
    case 'replaying': {
      const text = `Replaying the log: ${kvState.appliedIndex} of ${kvState.index} entries.`;
      return renderMessagePane('state', text, columns);
    }
    case 'refused':
      return renderMessagePane('no state', kvState.reason, columns);
    default:
      return assertNever(kvState, 'answer');
  }
}

/**
 * Renders what the entry changed, followed by the locks and keys. Before the user scrolls, the changed key is in
 * view.
 */
function renderKeys(
  { index, keyCount, changes, items, locks }: Extract<StateLookupResult, { readonly type: 'state' }>,
  { rows, columns, top }: PaneSize & { readonly top: number },
): StatePane {
  const [change] = changes;
  const effects = [
    ...locks.changes.map(describeLockChange),
    ...changes.slice(0, CHANGE_LINES_MAX).map(describeKeyChange),
  ];
  const countPrefix = changes.length > 1 ? `${changes.length} keys: ` : '';
  const noChangeText =
    locks.keyCount === 0 ? 'This entry changes nothing.' : 'This entry changes no key and no holder.';
  const summaryLines = wrapParagraph(
    effects.length === 0 ? noChangeText : `${countPrefix}${effects.join('; ')}`,
    columns,
  )
    .slice(0, CHANGE_LINES_MAX)
    .map((text) => line(text, effects.length === 0 ? 'dim' : 'note'));
  const lines = [...renderItems(locks, ': '), ...renderItems({ items, changes }, ' = ')];
  const omittedKeyCount = keyCount - items.length;
  if (omittedKeyCount > 0)
    lines.push(
      line(
        `${omittedKeyCount.toLocaleString('en')} more ${pluralizeNoun(omittedKeyCount, 'key')}: raft log state prints all`,
        'dim',
      ),
    );
  const bodyRows = Math.max(1, rows - summaryLines.length);
  const changedLine =
    change === undefined ? -1 : locks.items.length + items.findIndex(({ key }) => key >= change.key);
  const topMax = Math.max(0, lines.length - bodyRows);
  const initialTop = Math.min(Math.max(0, changedLine - KEYS_BEFORE_CHANGE), topMax);
  const firstLine = Math.min(initialTop + top, topMax);
  return {
    title: `after index ${index}: ${keyCount.toLocaleString('en')} ${pluralizeNoun(keyCount, 'key')}`,
    lines: [...summaryLines, ...lines.slice(firstLine, firstLine + bodyRows)],
    lineCount: summaryLines.length + lines.length - initialTop,
  };
}

function renderItems({ items, changes }: Omit<StateExcerpt, 'keyCount'>, separator: string): readonly Line[] {
  const changed = new Set(changes.map(({ key }) => key));
  return items.map(({ key, value }) =>
    line(
      escapeControlCharacters(`${changed.has(key) ? '*' : ' '} ${key}${separator}${value}`),
      changed.has(key) ? 'note' : 'plain',
    ),
  );
}

function describeLockChange({ key, before, after }: ReplayedChange): string {
  return escapeControlCharacters(
    `${key} ${after === null ? 'is free' : 'has a new holder'}${before === null ? '' : `, was ${before}`}`,
  );
}

function describeKeyChange({ key, before, after }: ReplayedChange): string {
  const quote = (text: string) => JSON.stringify(text);
  if (after === null)
    return escapeControlCharacters(`removed ${quote(key)}, which was ${quote(before ?? '')}`);
  if (before === null) return escapeControlCharacters(`new ${quote(key)} = ${quote(after)}`);
  return escapeControlCharacters(`${quote(key)} was ${quote(before)}, is ${quote(after)}`);
}

function renderMessagePane(title: string, text: string, columns: number): StatePane {
  const lines = wrapParagraph(text, columns).map((piece) => line(piece, 'note'));
  return { title, lines, lineCount: lines.length };
}
