// Renders the effect of an entry on its key for the detail pane: a summary, the neighbouring changes and a diff.

import { renderValueLines } from '../../../inspect/entry/preview.ts';
import type { KeyChangeContext } from '../../../inspect/replay/key-history-loader.ts';
import type { KeyChange } from '../../../inspect/replay/log-replay.ts';
import { assertNever } from '../../../lib/assert.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import { type ComparedLine, compareLines } from '../../../lib/text/line-diff.ts';
import { quoteValue } from '../../../lib/text/quote.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { EMPTY_LINE, type Line, line, type Style, span, wrapSpans } from '../screen/line.ts';
import { measureText, truncateToWidth, wrapParagraph } from '../screen/text-width.ts';
import type { EntryEffect } from './history-loader.ts';

const LOADING_TEXT = 'reading the log…';

/** The maximum number of lines for the summary of an effect. The diff below it shows the full change. */
const EFFECT_LINES_MAX = 3;

/** The number of unchanged lines shown around each change in a diff. */
const CONTEXT_LINES = 2;

/** The rendered effect of an entry on its key. */
export interface EffectLines {
  /** The summary of the effect, followed by the key's previous and next change. */
  readonly head: readonly Line[];
  readonly difference: readonly Line[];
}

export function renderEntryEffect(entryEffect: EntryEffect | undefined, columns: number): EffectLines {
  if (entryEffect?.step === undefined) return { head: [], difference: [] };
  const { step, answer, number, keyCount } = entryEffect;
  const name = `key ${number} of ${keyCount} (o): ${escapeControlCharacters(step.key)}`;
  const names = keyCount === 1 ? [] : [line(name, 'kind')];
  switch (answer.type) {
    case 'reading':
      // Reserve the usual number of lines, so that the content below does not jump when loading finishes.
      return { head: [...names, line(LOADING_TEXT, 'dim'), EMPTY_LINE], difference: [] };
    case 'refused': {
      const reason = wrapParagraph(answer.reason, columns).map((text) => line(text, 'note'));
      return { head: [...names, ...reason], difference: [] };
    }
    case 'story': {
      const { change } = answer;
      const effect = change === undefined ? describeNoChange(entryEffect) : describeEffect(change);
      const isChanged = change !== undefined && change.refusal == null;
      const summaryLines = wrapAndTruncate(escapeControlCharacters(effect), columns);
      const effects = summaryLines.map((text) => line(text, isChanged ? 'bold' : 'note'));
      return {
        head: [...names, ...effects, ...renderNeighbourChanges(answer, columns)],
        difference: change === undefined ? [] : renderValueDiff(change, measureText(effect) <= columns),
      };
    }
    default:
      return assertNever(answer, 'answer');
  }
}

/** Wraps text to at most `EFFECT_LINES_MAX` lines, ending with an ellipsis if it is longer. */
function wrapAndTruncate(text: string, columns: number): readonly string[] {
  const lines = wrapParagraph(text, columns);
  if (lines.length <= EFFECT_LINES_MAX) return lines;
  const last = lines[EFFECT_LINES_MAX - 1] ?? '';
  return [...lines.slice(0, EFFECT_LINES_MAX - 1), `${truncateToWidth(last, columns - 1)}…`];
}

function describeEffect(change: KeyChange): string {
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
function describeNoChange({ step, isRepeatable }: EntryEffect): string {
  const { op = '' } = step ?? {};
  const reason = op.endsWith('cas') ? 'its condition was false' : (NO_CHANGE_REASONS.get(op) ?? '');
  const reasons = [reason, isRepeatable ? 'it repeats an earlier command' : ''].filter((each) => each !== '');
  return ['not changed', ...(reasons.length === 0 ? [] : [reasons.join(', or ')])].join(': ');
}

function renderNeighbourChanges(
  { change, previous, next, resumedAt, isReading }: KeyChangeContext,
  columns: number,
): readonly Line[] {
  const none =
    resumedAt === undefined
      ? 'no earlier change in the log'
      : `unknown before index ${resumedAt}: entries are missing`;
  const describeNeighbour = (
    name: string,
    other: KeyChange | undefined,
    [none, side]: readonly [string, string],
  ) => {
    if (other === undefined) return isReading ? `${name}: ${LOADING_TEXT}` : none;
    const apart = change === undefined ? undefined : formatTimeBetween(change, other);
    return `${name}: index ${other.index}${apart === undefined ? '' : `, ${apart} ${side}`}`;
  };
  const pieces = [
    describeNeighbour('previous change (C)', previous, [none, 'before']),
    describeNeighbour('next (c)', next, ['no later change', 'after']),
  ];
  return wrapSpans(
    pieces.map((text) => span(text, 'dim')),
    columns,
  );
}

/** Formats the time between two changes, with `~` if it is approximate. Returns undefined if either time is unknown. */
function formatTimeBetween(one: KeyChange, other: KeyChange): string | undefined {
  const hints = [one, other].map(({ timeIs }) => timeIs);
  if (one.time === null || other.time === null || hints.includes('after')) return undefined;
  const apartMs = Math.abs(Date.parse(one.time) - Date.parse(other.time));
  if (!hints.includes('about')) return formatDuration(apartMs, 'compact');
  return apartMs < 1_000 ? '<1 s' : `~${formatDuration(apartMs, 'compact')}`;
}

/** Diffs are cached, because long values are slow to compare and each key press redraws the change. */
const diffCache = new WeakMap<KeyChange, readonly ComparedLine[]>();

/**
 * Renders a line diff of the old and the new value. Returns no lines if the summary or the entry itself already shows
 * the change.
 */
function renderValueDiff(change: KeyChange, fitsInSummary: boolean): readonly Line[] {
  const { op, before, after } = change;
  if (op === 'unknown' || before === null || before === after) return [];
  const lines =
    diffCache.get(change) ??
    compareLines(renderValueLines(before), after === null ? [] : renderValueLines(after));
  diffCache.set(change, lines);
  if (after !== null && fitsInSummary && lines.length <= 2) return [];
  return renderDiffHunks(lines);
}

const DIFF_APPEARANCE: Readonly<Record<ComparedLine['kind'], readonly [sign: string, style: Style]>> = {
  same: [' ', 'dim'],
  removed: ['-', 'removed'],
  added: ['+', 'added'],
};

/** Renders the changed lines with their context, and an ellipsis for each skipped range. */
function renderDiffHunks(lines: readonly ComparedLine[]): readonly Line[] {
  const shown: Line[] = [];
  let isSkipping = false;
  lines.forEach(({ kind, text }, i) => {
    const around = lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1);
    const isNear = around.some((each) => each.kind !== 'same');
    const [sign, style] = DIFF_APPEARANCE[kind];
    if (isNear) shown.push(line(`${sign} ${text}`, style));
    else if (!isSkipping) shown.push(line('  …', 'dim'));
    isSkipping = !isNear;
  });
  return shown;
}
