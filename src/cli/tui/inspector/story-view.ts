import { renderValueLines } from '../../../inspect/entry/value-lines.ts';
import type { KeyChangeContext } from '../../../inspect/replay/key-story.ts';
import type { KeyChange } from '../../../inspect/replay/log-replay.ts';
import { assertNever } from '../../../lib/assert.ts';
import { type ComparedLine, compareLines } from '../../../lib/text/difference.ts';
import { formatDuration } from '../../../lib/text/format.ts';
import { quoteValue } from '../../../lib/text/quoted-value.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { EMPTY_LINE, type Line, line, type Style, span, wrapPieces } from '../screen/line.ts';
import { cutText, textWidth, wrapWords } from '../screen/width.ts';
import type { EntryStory } from './story-loader.ts';

const READING = 'reading the log…';

/** The maximum number of lines for what an entry did. The difference below has all of it. */
const EFFECT_LINES_MAX = 3;

/** Lines around a difference that are the same. */
const CONTEXT_LINES = 2;

/** What an entry did to its key. */
export interface StoryLines {
  /** In words, then the changes of the key before and after it. */
  readonly head: readonly Line[];
  readonly difference: readonly Line[];
}

export function storyLines(story: EntryStory | undefined, columns: number): StoryLines {
  if (story?.step === undefined) return { head: [], difference: [] };
  const { step, answer, number, keyCount } = story;
  const name = `key ${number} of ${keyCount} (o): ${escapeControlCharacters(step.key)}`;
  const names = keyCount === 1 ? [] : [line(name, 'kind')];
  switch (answer.type) {
    case 'reading':
      // As many lines as there will be in most cases, so that what is below stays where it is.
      return { head: [...names, line(READING, 'dim'), EMPTY_LINE], difference: [] };
    case 'refused': {
      const reason = wrapWords(answer.reason, columns).map((text) => line(text, 'note'));
      return { head: [...names, ...reason], difference: [] };
    }
    case 'story': {
      const { change } = answer;
      const effect = change === undefined ? unchangedWords(story) : effectOf(change);
      const isChanged = change !== undefined && change.refusal == null;
      const words = firstLines(escapeControlCharacters(effect), columns);
      const effects = words.map((text) => line(text, isChanged ? 'bold' : 'note'));
      return {
        head: [...names, ...effects, ...neighbourLines(answer, columns)],
        difference: change === undefined ? [] : differenceIn(change, textWidth(effect) <= columns),
      };
    }
    default:
      return assertNever(answer, 'answer');
  }
}

/** As much of a text as there is room for. */
function firstLines(text: string, columns: number): readonly string[] {
  const lines = wrapWords(text, columns);
  if (lines.length <= EFFECT_LINES_MAX) return lines;
  const last = lines[EFFECT_LINES_MAX - 1] ?? '';
  return [...lines.slice(0, EFFECT_LINES_MAX - 1), `${cutText(last, columns - 1)}…`];
}

function effectOf(change: KeyChange): string {
  if (change.change !== undefined) return change.change;
  const { before, after } = change;
  if (after === null) return 'DELETED';
  return before === null ? `created: ${quoteValue(after)}` : `${quoteValue(before)} -> ${quoteValue(after)}`;
}

const UNCHANGED = new Map([
  ['delete', 'the key did not exist'],
  ['txn', 'the transaction was refused, or had nothing to delete'],
]);

/** Why an entry did not change its key, as far as that is clear without the state. */
function unchangedWords({ step, isRepeatable }: EntryStory): string {
  const { op = '' } = step ?? {};
  const reason = op.endsWith('cas') ? 'its condition was false' : (UNCHANGED.get(op) ?? '');
  const reasons = [reason, isRepeatable ? 'it repeats an earlier command' : ''].filter((each) => each !== '');
  return ['not changed', ...(reasons.length === 0 ? [] : [reasons.join(', or ')])].join(': ');
}

function neighbourLines(
  { change, previous, next, resumedAt, isReading }: KeyChangeContext,
  columns: number,
): readonly Line[] {
  const none =
    resumedAt === undefined
      ? 'no earlier change in the log'
      : `unknown before index ${resumedAt}: entries are missing`;
  const words = (name: string, other: KeyChange | undefined, [none, side]: readonly [string, string]) => {
    if (other === undefined) return isReading ? `${name}: ${READING}` : none;
    const apart = change === undefined ? undefined : timeBetween(change, other);
    return `${name}: index ${other.index}${apart === undefined ? '' : `, ${apart} ${side}`}`;
  };
  const pieces = [
    words('previous change (C)', previous, [none, 'before']),
    words('next (c)', next, ['no later change', 'after']),
  ];
  return wrapPieces(
    pieces.map((text) => span(text, 'dim')),
    columns,
  );
}

/** Undefined if the time of one of them is not known. `~` stands before a time that is close. */
function timeBetween(one: KeyChange, other: KeyChange): string | undefined {
  const hints = [one, other].map(({ timeIs }) => timeIs);
  if (one.time === null || other.time === null || hints.includes('after')) return undefined;
  const apartMs = Math.abs(Date.parse(one.time) - Date.parse(other.time));
  if (!hints.includes('about')) return formatDuration(apartMs, 'compact');
  return apartMs < 1_000 ? '<1 s' : `~${formatDuration(apartMs, 'compact')}`;
}

/** Long values take long to compare, and a change is drawn again with every key. */
const compared = new WeakMap<KeyChange, readonly ComparedLine[]>();

/** The former and the new value line by line. Nothing if the words say it all, or if the entry itself shows the value. */
function differenceIn(change: KeyChange, isInWords: boolean): readonly Line[] {
  const { op, before, after } = change;
  if (op === 'unknown' || before === null || before === after) return [];
  const lines =
    compared.get(change) ??
    compareLines(renderValueLines(before), after === null ? [] : renderValueLines(after));
  compared.set(change, lines);
  if (after !== null && isInWords && lines.length <= 2) return [];
  return excerpt(lines);
}

const LOOKS: Readonly<Record<ComparedLine['is'], readonly [sign: string, style: Style]>> = {
  same: [' ', 'dim'],
  removed: ['-', 'removed'],
  added: ['+', 'added'],
};

/** The lines that differ, with some around them. */
function excerpt(lines: readonly ComparedLine[]): readonly Line[] {
  const shown: Line[] = [];
  let isCut = false;
  lines.forEach(({ is, text }, i) => {
    const around = lines.slice(Math.max(0, i - CONTEXT_LINES), i + CONTEXT_LINES + 1);
    const isNear = around.some((each) => each.is !== 'same');
    const [sign, style] = LOOKS[is];
    if (isNear) shown.push(line(`${sign} ${text}`, style));
    else if (!isCut) shown.push(line('  …', 'dim'));
    isCut = !isNear;
  });
  return shown;
}
