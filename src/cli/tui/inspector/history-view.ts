// Renders the effect of an entry on its key for the detail pane: a summary, a diff and the neighbouring changes.

import { formatTextPreview } from '../../../inspect/log/entry/preview.ts';
import type { IndexName } from '../../../inspect/log/locate.ts';
import type { KeyChange } from '../../../inspect/log/replay/log-replay.ts';
import type { KeyChangeContext } from '../../../inspect/tools/history/key-history-loader.ts';
import { assertNever } from '../../../lib/assert.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import type { DiffLine } from '../../../lib/text/line-diff.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { findOperation } from '../../../machines/kv/operations.ts';
import { EMPTY_LINE, type Line } from '../screen/line.ts';
import { computeValueDiff, renderDiffHunks } from '../value-diff.ts';
import { FIELD_CHARACTERS_MAX, renderField, wrapField } from './describe-entry.ts';
import type { EntryEffect, KeyOperation } from './history-loader.ts';

const LOADING_TEXT = 'reading the log…';

/** The summary of a change that only its diff can show. The diff then follows directly. */
const SEE_DIFF_TEXT = 'changed';

/** The maximum number of lines for the summary of an effect. The diff below it shows the full change. */
const SUMMARY_LINES_MAX = 3;

const LEASE_KEY_LINES_MAX = 2;

export function renderEntryEffect(
  entryEffect: EntryEffect | undefined,
  columns: number,
  indexName: IndexName,
): readonly Line[] {
  if (entryEffect === undefined) return [];
  const { operation, history, leaseKeys } = entryEffect;
  if (operation === undefined && leaseKeys === undefined) return [];
  const keyLabelLines = renderKeyLabels(entryEffect, columns);
  switch (history.type) {
    case 'reading':
      // Reserve the usual number of lines, so that the content below does not jump when loading finishes.
      return [...keyLabelLines, renderField('effect', LOADING_TEXT, 'dim'), EMPTY_LINE, EMPTY_LINE];
    case 'unavailable':
      return [...keyLabelLines, ...wrapField('effect', history.reason, columns, 'note')];
    // The key's history has been loaded.
    case 'changes': {
      const { change } = history;
      const { summary, diff } =
        change === undefined || operation === undefined
          ? { summary: describeNoChange(entryEffect), diff: [] }
          : describeChange(operation, change);
      const style = change !== undefined && change.refusal == null ? 'plain' : 'note';
      const summaryLines = wrapField('effect', summary, columns, style, SUMMARY_LINES_MAX);
      // A diff of at most one removed and one added line would only repeat the summary.
      const isRepetition = diff.length <= 2 && summaryLines.length === 1 && change?.after !== null;
      const diffLines = isRepetition || entryEffect.deletedValue !== undefined ? [] : renderDiffHunks(diff);
      const neighbours = renderNeighbourChanges(history, indexName);
      const details = summary === SEE_DIFF_TEXT ? [...diffLines, ...neighbours] : [...neighbours, ...diffLines];
      return [...keyLabelLines, ...summaryLines, ...details];
    }
    default:
      return assertNever(history, 'answer');
  }
}

/** Names the keys that the headline does not, and the selected one of several. */
function renderKeyLabels({ operation, keyPosition, keyCount, leaseKeys = [] }: EntryEffect, columns: number): Line[] {
  // More keys than columns cannot be visible, and are slow to wrap.
  const names = leaseKeys.slice(0, columns).map((key) => JSON.stringify(key));
  const label = names.length === 1 ? 'key' : 'keys';
  const selection = `${operation?.key} (${keyPosition} of ${keyCount}; o shows the next)`;
  return [
    ...(names.length === 0 ? [] : wrapField(label, names.join(', '), columns, 'kind', LEASE_KEY_LINES_MAX)),
    ...(keyCount > 1 ? [renderField('key', selection, 'kind')] : []),
  ];
}

function describeEffect(change: KeyChange): string {
  // `change.change` is a ready-made description, which some changes have.
  if (change.change !== undefined) return change.change;
  const { before, after } = change;
  if (after === null) return 'DELETED';
  return before === null ? `created: ${quoteValue(after)}` : `${quoteValue(before)} -> ${quoteValue(after)}`;
}

/** Describes why an entry did not change its key, as far as that is clear without the state. */
function describeNoChange({ operation, mayBeRetry }: EntryEffect): string {
  const { op = '' } = operation ?? {};
  const reason = op.endsWith('cas') ? 'its condition was false' : (findOperation(op)?.noChangeReason ?? '');
  const reasons = [reason, mayBeRetry ? 'it was a retry' : ''].filter((each) => each !== '');
  return ['not changed', ...(reasons.length === 0 ? [] : [reasons.join(', or ')])].join(': ');
}

function renderNeighbourChanges(
  { change, previous, next, resumedAt: resumedAtIndex, isReading }: KeyChangeContext,
  indexName: IndexName,
): readonly Line[] {
  const noEarlierText =
    resumedAtIndex === undefined
      ? 'none in this log'
      : `unknown before ${indexName} ${resumedAtIndex}: entries are missing`;
  const describeNeighbour = (other: KeyChange | undefined, textIfNone: string, direction: string) => {
    if (other === undefined) return isReading ? LOADING_TEXT : textIfNone;
    const interval = change === undefined ? undefined : formatTimeBetween(change, other);
    return `${indexName} ${other.index}${interval === undefined ? '' : `, ${interval} ${direction}`}`;
  };
  return [
    renderField('previous', describeNeighbour(previous, noEarlierText, 'earlier')),
    renderField('next', describeNeighbour(next, 'none', 'later')),
  ];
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
const descriptions = new WeakMap<
  KeyOperation,
  Readonly<{ term: string; summary: string; diff: readonly DiffLine[] }>
>();

function describeChange(operation: KeyOperation, change: KeyChange) {
  const cached = descriptions.get(operation);
  // Until the replay notices a truncation, it reports the change of the entry that was replaced.
  if (cached?.term === change.term) return cached;
  const diff = change.op === 'unknown' ? [] : computeValueDiff(change.before, change.after);
  // Two values of several lines each are easier to compare in the diff alone.
  const isLeftToDiff = diff.length > 2 && change.change === undefined && change.after !== null;
  const summary = isLeftToDiff ? SEE_DIFF_TEXT : formatTextPreview(describeEffect(change), FIELD_CHARACTERS_MAX);
  const description = { term: change.term, summary, diff };
  descriptions.set(operation, description);
  return description;
}
