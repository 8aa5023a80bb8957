// Renders the effect of an entry on its key for the detail pane: a summary, the neighbouring changes and a diff.
// Letters in parentheses, such as `(o)`, are keyboard shortcuts.

import { formatTextPreview, renderValueLines } from '../../../inspect/entry/preview.ts';
import type { KeyChangeContext } from '../../../inspect/replay/key-history-loader.ts';
import type { KeyChange } from '../../../inspect/replay/log-replay.ts';
import type { IndexName } from '../../../inspect/source/foreign/etcd-past.ts';
import { assertNever } from '../../../lib/assert.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import { computeLineDiff, type DiffLine } from '../../../lib/text/line-diff.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { EMPTY_LINE, type Line, line, type Style, span, wrapSpans, wrapToLines } from '../screen/line.ts';
import { measureText, truncateToWidth, wrapParagraph } from '../screen/text-width.ts';
import { FIELD_CHARACTERS_MAX } from './describe-entry.ts';
import type { EntryEffect, KeyOperation } from './history-loader.ts';

const LOADING_TEXT = 'reading the log…';

/** The maximum number of lines for the summary of an effect. The diff below it shows the full change. */
const SUMMARY_LINES_MAX = 3;

const DIFF_CONTEXT_LINES = 2;

export interface EffectLines {
  /** The summary of the effect, followed by the key's previous and next change. */
  readonly summaryLines: readonly Line[];
  readonly diffLines: readonly Line[];
}

export function renderEntryEffect(
  entryEffect: EntryEffect | undefined,
  columns: number,
  indexName: IndexName,
): EffectLines {
  if (entryEffect?.operation === undefined) return { summaryLines: [], diffLines: [] };
  const { operation, history, keyPosition, keyCount } = entryEffect;
  const keyLabel = `key ${keyPosition} of ${keyCount} (o): ${escapeControlCharacters(operation.key)}`;
  const keyLabelLines = keyCount === 1 ? [] : [line(keyLabel, 'kind')];
  switch (history.type) {
    case 'reading':
      // Reserve the usual number of lines, so that the content below does not jump when loading finishes.
      return { summaryLines: [...keyLabelLines, line(LOADING_TEXT, 'dim'), EMPTY_LINE], diffLines: [] };
    case 'unavailable': {
      const reason = wrapToLines(history.reason, columns, 'note');
      return { summaryLines: [...keyLabelLines, ...reason], diffLines: [] };
    }
    // The key's history has been loaded.
    case 'changes': {
      const { change } = history;
      const { summary, diff } =
        change === undefined ? { summary: describeNoChange(entryEffect), diff: [] } : describeChange(operation, change);
      const tookEffect = change !== undefined && change.refusal == null;
      const wrappedSummary = wrapAndTruncate(summary, columns, SUMMARY_LINES_MAX);
      const styledSummary = wrappedSummary.map((text) => line(text, tookEffect ? 'plain' : 'note'));
      // A diff of at most one removed and one added line would only repeat the summary.
      const isRepetition = diff.length <= 2 && measureText(summary) <= columns && change?.after !== null;
      return {
        summaryLines: [...keyLabelLines, ...styledSummary, ...renderNeighbourChanges(history, columns, indexName)],
        diffLines: isRepetition ? [] : renderDiffHunks(diff),
      };
    }
    default:
      return assertNever(history, 'answer');
  }
}

export function wrapAndTruncate(text: string, columns: number, linesMax: number): readonly string[] {
  const lines = wrapParagraph(text, columns);
  if (lines.length <= linesMax) return lines;
  const last = lines[linesMax - 1] ?? '';
  return [...lines.slice(0, linesMax - 1), `${truncateToWidth(last, columns - 1)}…`];
}

function describeEffect(change: KeyChange): string {
  // `change.change` is a ready-made description, which some changes have.
  if (change.change !== undefined) return change.change;
  const { before, after } = change;
  if (after === null) return 'DELETED';
  return before === null ? `created: ${quoteValue(after)}` : `${quoteValue(before)} -> ${quoteValue(after)}`;
}

const NO_CHANGE_REASONS = new Map([
  ['delete', 'the key did not exist'],
  ['txn', 'the transaction was refused, or had nothing to delete'],
]);

/** Describes why an entry did not change its key, as far as that is clear without the state. */
function describeNoChange({ operation, mayBeRetry }: EntryEffect): string {
  const { op = '' } = operation ?? {};
  const reason = op.endsWith('cas') ? 'its condition was false' : (NO_CHANGE_REASONS.get(op) ?? '');
  const reasons = [reason, mayBeRetry ? 'it repeats an earlier command' : ''].filter((each) => each !== '');
  return ['not changed', ...(reasons.length === 0 ? [] : [reasons.join(', or ')])].join(': ');
}

function renderNeighbourChanges(
  { change, previous, next, resumedAt: resumedAtIndex, isReading }: KeyChangeContext,
  columns: number,
  indexName: IndexName,
): readonly Line[] {
  const noEarlierText =
    resumedAtIndex === undefined
      ? 'no earlier change in the log'
      : `unknown before ${indexName} ${resumedAtIndex}: entries are missing`;
  const describeNeighbour = (name: string, other: KeyChange | undefined, textIfNone: string, direction: string) => {
    if (other === undefined) return isReading ? `${name}: ${LOADING_TEXT}` : textIfNone;
    const interval = change === undefined ? undefined : formatTimeBetween(change, other);
    return `${name}: ${indexName} ${other.index}${interval === undefined ? '' : `, ${interval} ${direction}`}`;
  };
  const previousText = describeNeighbour('previous change (C)', previous, noEarlierText, 'before');
  const nextText = describeNeighbour('next (c)', next, 'no later change', 'after');
  return wrapSpans([span(previousText, 'dim'), span(nextText, 'dim')], columns);
}

/**
 * Formats the time between two changes, with `~` if either time is an estimate (`timeIs` is `about`). Returns
 * undefined if either is unknown or only a lower bound (`after`).
 */
function formatTimeBetween(one: KeyChange, other: KeyChange): string | undefined {
  const accuracies = [one, other].map(({ timeIs }) => timeIs);
  if (one.time === null || other.time === null || accuracies.includes('after')) return undefined;
  const intervalMs = Math.abs(Date.parse(one.time) - Date.parse(other.time));
  if (!accuracies.includes('about')) return formatDuration(intervalMs, 'compact');
  return intervalMs < 1_000 ? '<1 s' : `~${formatDuration(intervalMs, 'compact')}`;
}

/** Descriptions are cached, because long values are slow to decode and compare, and each keystroke redraws the pane. */
const descriptions = new WeakMap<KeyOperation, { readonly summary: string; readonly diff: readonly DiffLine[] }>();

function describeChange(operation: KeyOperation, change: KeyChange) {
  const cached = descriptions.get(operation);
  if (cached !== undefined) return cached;
  const diff = computeValueDiff(change);
  // Two values of several lines each are easier to compare in the diff alone.
  const isLeftToDiff = diff.length > 2 && change.change === undefined && change.after !== null;
  const summary = isLeftToDiff ? 'changed' : formatTextPreview(describeEffect(change), FIELD_CHARACTERS_MAX);
  const description = { summary, diff };
  descriptions.set(operation, description);
  return description;
}

function computeValueDiff({ op, before, after }: KeyChange): readonly DiffLine[] {
  if (op === 'unknown' || before === null || before === after) return [];
  return computeLineDiff(renderValueLines(before), after === null ? [] : renderValueLines(after));
}

const DIFF_APPEARANCE: Readonly<Record<DiffLine['kind'], readonly [sign: string, style: Style]>> = {
  same: [' ', 'dim'],
  removed: ['-', 'removed'],
  added: ['+', 'added'],
};

/** Renders the changed lines with their context, and an ellipsis for each skipped range. */
function renderDiffHunks(lines: readonly DiffLine[]): readonly Line[] {
  const shown: Line[] = [];
  let isSkipping = false;
  lines.forEach(({ kind, text }, i) => {
    const nearbyLines = lines.slice(Math.max(0, i - DIFF_CONTEXT_LINES), i + DIFF_CONTEXT_LINES + 1);
    const isNearChange = nearbyLines.some((each) => each.kind !== 'same');
    const [sign, style] = DIFF_APPEARANCE[kind];
    if (isNearChange) shown.push(line(`${sign} ${text}`, style));
    else if (!isSkipping) shown.push(line('  …', 'dim'));
    isSkipping = !isNearChange;
  });
  return shown;
}
