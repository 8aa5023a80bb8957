// Text output for the history of a key. A native change comes from this program's log, and a foreign one from a log
// of etcd, Consul, Nomad or Vault.

import { formatTextPreview, PREVIEW_CHARACTERS_MAX } from '../../inspect/log/entry/preview.ts';
import type { ForeignKeyChange } from '../../inspect/log/foreign/key-history.ts';
import type { KeyChange } from '../../inspect/log/replay/log-replay.ts';
import type { AuditUser } from '../../inspect/model/kubernetes-write.ts';
import { formatLocalTime } from '../../lib/sys/format-time.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';
import { formatOperation } from '../../machines/kv/operations.ts';
import { fitsWidth } from '../tui/screen/text-width.ts';
import { fitChange, formatValues, renderBelow } from './fit-change.ts';
import { formatEntryTime } from './log-lines.ts';

const ARROW = ' -> ';

/** Further lines of a change begin below its time. */
const DETAILS_INDENT = 20;

/** Renders the changes of a key, with a heading before the first. A pipe gets one line for each. */
export class KeyChangeRenderer {
  readonly #width: number | undefined;
  #hasRenderedHeading = false;

  /** `width` is the terminal width, or undefined without a terminal. Some terminals report 0. */
  constructor(width: number | undefined) {
    this.#width = width === 0 ? undefined : width;
  }

  render(change: KeyChange | ForeignKeyChange, sender?: AuditUser): string {
    const isForeign = isForeignChange(change);
    const heading = isForeign
      ? formatForeignColumns('index', 'revision', 'time', 'by')
      : formatNativeColumns('index', 'term', 'time', 'op');
    const line = isForeign ? formatForeignChange(change, sender, this.#width) : formatNativeChange(change, this.#width);
    const fullHeading = `${heading}change`;
    const shownHeading = fullHeading.length > (this.#width ?? Infinity) ? heading.trimEnd() : fullHeading;
    const lines = this.#hasRenderedHeading ? [line] : [shownHeading, line];
    this.#hasRenderedHeading = true;
    return `${lines.join('\n')}\n`;
  }
}

export function isForeignChange(change: KeyChange): change is ForeignKeyChange {
  return 'revision' in change;
}

function formatNativeChange(change: KeyChange, width?: number): string {
  const { index, term, time, op, caller, before, after, lock } = change;
  const label = formatKeyLabel(change);
  const columns = formatNativeColumns(index, term, time === null ? '' : formatLocalTime(Date.parse(time)), op);
  const suffix = `${lock === undefined ? '' : describeLockChange(lock)}${caller === null ? '' : ` by ${escapeControlCharacters(caller)}`}`;
  if (change.change !== undefined) {
    const text = `${label}${change.change}${suffix}`;
    return width === undefined ? `${columns}${text}` : fitChange(columns, text, width);
  }
  if (width !== undefined) {
    const row = `${columns}${label}${formatKvValue(before)}${ARROW}${formatKvValue(after)}${suffix}`;
    if (fitsWidth(row, width)) return escapeControlCharacters(row);
    return `${fitChange(columns, `${label}${suffix.trim()}`, width).trimEnd()}${renderBelow(formatValues({ before, after }), width, { before, after })}`;
  }
  const oldValue = formatTextPreview(formatKvValue(before), PREVIEW_CHARACTERS_MAX);
  return `${columns}${label}${oldValue}${ARROW}${formatTextPreview(formatKvValue(after), 2 * PREVIEW_CHARACTERS_MAX - oldValue.length)}${suffix}`;
}

function formatKeyLabel({ key }: KeyChange): string {
  return key === undefined ? '' : `${escapeControlCharacters(key)}: `;
}

function describeLockChange({ slot, token }: NonNullable<KeyChange['lock']>): string {
  return ` (lock${slot === 1 ? '' : `, slot ${slot}`}${token === null ? '' : `, token ${token}`})`;
}

function formatForeignChange(change: ForeignKeyChange, sender: AuditUser | undefined, width?: number): string {
  const { index, revision, time, timeIs: timeAccuracy, member } = change;
  const timeText = time === null ? '' : formatEntryTime(time, timeAccuracy ?? undefined);
  const via = member === null ? '' : `via ${member}`;
  const author = [describeAuthor(change, sender), via].filter((part) => part !== '').join(', ');
  const position = [change.term === '0' ? '' : index, revision ?? '', timeText] as const;
  const columns = formatForeignColumns(...position, escapeControlCharacters(author));
  const description = `${change.namespace === undefined ? '' : `[${change.namespace}] `}${formatKeyLabel(change)}${change.change}`;
  const details = (change.details ?? []).map(
    (line) => `\n${' '.repeat(DETAILS_INDENT)}${escapeControlCharacters(line)}`,
  );
  if (width === undefined) return `${columns}${escapeControlCharacters(description)}${details.join('')}`;
  const row = fitsWidth(columns.trimEnd(), width)
    ? fitChange(columns, description, width, change)
    : `${formatForeignColumns(...position, '').trimEnd()}${renderBelow(`by ${author}`, width)}${renderBelow(description, width, change)}`;
  return `${row}${details.join('')}`;
}

function describeAuthor(change: ForeignKeyChange, sender: AuditUser | undefined): string {
  const { program, caller } = change;
  // The API server's certificate is the same for all its clients, so it does not show who made a change.
  if (sender === undefined) return program ?? (change.getKubernetesWrite?.() ? 'unknown' : (caller ?? ''));
  const { user, impersonatedUser } = sender;
  return `${user}${impersonatedUser === null ? '' : ` as ${impersonatedUser}`}${program === null ? '' : ` (${program})`}`;
}

function formatForeignColumns(index: string, revision: string, time: string, author: string): string {
  return `${index.padStart(8)}  ${revision.padStart(8)}  ${time.padEnd(20)}  ${author.padEnd(22)}  `;
}

export function formatKvValue(value: string | null): string {
  return value === null ? '(none)' : JSON.stringify(value);
}

function formatNativeColumns(index: string, term: string, time: string, op: string): string {
  return `${index.padStart(8)}  ${term.padStart(6)}  ${time.padEnd(19)}  ${formatOperation(op).padEnd(7)} `;
}
