// The flags with which the `raft log` commands select entries.

import * as Flags from '@oclif/core/flags';
import {
  type MatchCount,
  SELECTABLE_OPERATIONS,
  type SelectionLabel,
  type SelectionRequest,
} from '../../inspect/log/entry/selection.ts';
import { createUsageError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { integerFlag } from '../flags/flags.ts';
import { createTimeFlag, parseTime } from '../flags/time-flag.ts';

const UINT64_MAX = 2n ** 64n - 1n;

/** A `session` entry is a command with a deduplication id. A `level` entry raises the cluster's feature level. */
const ENTRY_KINDS = ['command', 'noop', 'session', 'configuration', 'config', 'level', 'unknown'];

/** A flag for a uint64. `what` names the value in the error message, as in "an index". */
const uint64Flag = Flags.custom<bigint, { readonly what: string }>({
  parse: async (text, _context, { what }) => parseUint64(text, what),
});

export const createIndexFlag = (description: string) =>
  uint64Flag({ description, helpValue: 'INDEX', what: 'an index' });

/** A time is rounded up (`isEnd`), so that `14:05:07` includes everything up to 14:05:07.999. */
export const createIndexOrTimeFlag = (description: string) =>
  Flags.custom<bigint | Date>({
    description,
    helpValue: 'INDEX|TIME',
    parse: async (text) =>
      /^\d+$/.test(text) ? parseUint64(text, 'an index') : parseTime(text, { what: 'an index or a time', isEnd: true }),
  })();

export const selectionFlags = {
  from: createIndexFlag('Start at this index.'),
  to: createIndexFlag('Stop after this index.'),
  since: createTimeFlag('Only entries since this time: 2026-12-21T14:05:00Z, 14:05 (today) or 15m (ago).'),
  until: createTimeFlag('Only entries up to this time.', { isEnd: true }),
  term: uint64Flag({ description: 'Only entries from this term.', helpValue: 'TERM', what: 'a term' }),
  kind: Flags.string({
    description:
      'Only entries of this kind, or with this operation. "session" selects commands that are safe to retry. Can be repeated.',
    helpValue: 'KIND',
    options: [...ENTRY_KINDS, ...SELECTABLE_OPERATIONS.keys()],
    multiple: true,
    // Otherwise the name of the log would be read as a kind.
    multipleNonGreedy: true,
  }),
  grep: Flags.string({ description: 'Only entries whose text matches this regular expression.', helpValue: 'PATTERN' }),
  'ignore-case': Flags.boolean({ char: 'i', description: 'Ignore case in search patterns.' }),
  where: Flags.string({
    description:
      'Only entries that match this Common Expression Language (CEL) condition. Its variables are index, term, offset, size, kind, text, op, key, value, session, sequence, time and caller.',
    helpValue: 'CONDITION',
  }),
};

export const tailFlag = {
  tail: integerFlag({
    description: 'Only the last N entries that match.',
    helpValue: 'N',
    min: 0,
    max: Number.MAX_SAFE_INTEGER,
  }),
};

/** Formats the selection as command-line flags. Returns undefined if no selection flag was given. */
export function describeSelection(flags: SelectionRequest): SelectionLabel | undefined {
  const { from, to, since, until, term, kind = [], grep, where, tail } = flags;
  const flagValues: readonly (readonly [string, unknown])[] = [
    ['from', from],
    ['to', to],
    ['since', since?.toISOString()],
    ['until', until?.toISOString()],
    ['term', term],
    ...kind.map((each) => ['kind', each] as const),
    ['grep', grep],
    ['where', where],
    ['tail', tail],
  ];
  const formattedFlags = flagValues
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `--${name} ${quoteShellArg(String(value))}`);
  if (grep !== undefined && flags['ignore-case']) formattedFlags.push('--ignore-case');
  if (formattedFlags.length === 0) return undefined;
  return { flagsText: formattedFlags.join(' '), hasIndexRange: (from ?? to ?? tail) !== undefined };
}

/** Returns a note if the selection matched nothing, so that the log does not look empty. */
export function describeNoMatch(flags: SelectionRequest, { readCount, selectedCount }: MatchCount): string | undefined {
  const label = describeSelection(flags);
  if (selectedCount > 0 || label === undefined || flags.tail === 0) return undefined;
  return `0 of ${pluralize(readCount, 'entry', 'entries')}${label.hasIndexRange ? ' that were read' : ''} match.${explainKinds(flags)}`;
}

/** The table's labels are not the values of `kind`, which scripts rely on. */
function explainKinds({ kind = [], where = '' }: SelectionRequest): string {
  const comparedKind = /\bkind *== *["'](\w+)/.exec(where)?.[1] ?? '';
  if (SELECTABLE_OPERATIONS.has(comparedKind)) return ` Try --kind ${comparedKind}.`;
  const omitsSessions = [...kind, comparedKind].includes('command') && !kind.includes('session');
  return omitsSessions ? ' Commands from the CLI and the library have the kind session.' : '';
}

function parseUint64(text: string, valueLabel: string): bigint {
  const value = /^\d{1,20}$/.test(text) ? BigInt(text) : -1n;
  if (value >= 0n && value <= UINT64_MAX) return value;
  throw createUsageError(`Expected ${valueLabel}, a whole number from 0 to ${UINT64_MAX}, not "${text}".`);
}
