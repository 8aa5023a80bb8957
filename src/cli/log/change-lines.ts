import { formatTextPreview, PREVIEW_CHARACTERS_MAX } from '../../inspect/entry/preview.ts';
import type { KeyChange } from '../../inspect/replay/log-replay.ts';
import type { ForeignKeyChange } from '../../inspect/source/foreign/key-history.ts';
import { formatLocalTime } from '../../lib/sys/time-text.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { entryTime } from './entry-time.ts';

const ARROW = ' -> ';

/** Two values take this much if there is no terminal. */
const VALUES_CHARACTERS = 2 * PREVIEW_CHARACTERS_MAX + ARROW.length;

/** Prints the changes of a key, with a heading before the first. */
export class ChangeLines {
  readonly #width: number | undefined;
  #hasHeading = false;

  /** `width` is that of the terminal, if there is one. Some report 0. */
  constructor(width: number | undefined) {
    this.#width = width === 0 ? undefined : width;
  }

  next(change: KeyChange | ForeignKeyChange): string {
    const isForeign = 'revision' in change;
    const heading = isForeign
      ? foreignHead('index', 'revision', 'time', 'by')
      : head('index', 'term', 'time', 'op');
    const line = isForeign ? foreignLine(change, this.#width) : changeLine(change, this.#width);
    const lines = this.#hasHeading ? [line] : [`${heading}change`, line];
    this.#hasHeading = true;
    return `${lines.join('\n')}\n`;
  }
}

function changeLine(
  { index, term, time, op, caller, before, after, lock }: KeyChange,
  width?: number,
): string {
  const start = head(index, term, time === null ? '' : formatLocalTime(Date.parse(time)), op);
  const by = `${lock === undefined ? '' : lockWords(lock)}${caller === null ? '' : ` by ${escapeControlCharacters(caller)}`}`;
  const room = width === undefined ? VALUES_CHARACTERS : width - start.length - by.length;
  const old = formatTextPreview(valueText(before), Math.max(1, Math.floor((room - ARROW.length) / 2)));
  return `${start}${old}${ARROW}${formatTextPreview(valueText(after), Math.max(1, room - ARROW.length - old.length))}${by}`;
}

function lockWords({ slot, token }: NonNullable<KeyChange['lock']>): string {
  return ` (lock${slot === 1 ? '' : `, slot ${slot}`}${token === null ? '' : `, token ${token}`})`;
}

/** The change as the operators of that system would describe it. */
function foreignLine(change: ForeignKeyChange, width?: number): string {
  const { index, revision, time, timeIs, program, caller, member } = change;
  const when = time === null ? '' : entryTime(time, timeIs ?? undefined);
  const via = member === null ? '' : `via ${member}`;
  const by = [program ?? caller ?? '', via].filter((part) => part !== '').join(', ');
  const start = foreignHead(index, revision ?? '', when, escapeControlCharacters(by));
  const words = escapeControlCharacters(change.change);
  return `${start}${width === undefined ? words : formatTextPreview(words, Math.max(1, width - start.length))}`;
}

function foreignHead(index: string, revision: string, time: string, by: string): string {
  return `${index.padStart(8)}  ${revision.padStart(8)}  ${time.padEnd(20)}  ${by.padEnd(22)}  `;
}

export function valueText(value: string | null): string {
  return value === null ? '(none)' : JSON.stringify(value);
}

function head(index: string, term: string, time: string, op: string): string {
  return `${index.padStart(8)}  ${term.padStart(6)}  ${time.padEnd(19)}  ${op.padEnd(7)} `;
}
