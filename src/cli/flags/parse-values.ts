// Parsers for the values of flags and arguments. They throw `usage` (exit code 2) for an invalid value.

import { isIP } from 'node:net';
import { parseNodeUrl } from '../../client/addresses.ts';
import { createInvalidValueError, createUsageError } from '../../lib/errors.ts';
import { checkDestination } from '../../lib/sys/check-path.ts';

/** The file name that stands for standard input when reading, and for standard output when writing. */
export const STDIO_PATH = '-';

/** Inclusive limits of a number. */
export type Limits = { readonly min: number; readonly max: number };

export function parseWholeNumber(text: string, { min, max }: Limits): number {
  const value = /^-?\d+$/.test(text) ? Number(text) : Number.NaN;
  if (Number.isSafeInteger(value) && value >= min && value <= max) return value;
  throw createInvalidValueError(`a whole number from ${min} to ${max}`, text);
}

/** Parses the path of a directory. Rejects `-`, because a stream cannot be a directory. */
export function parseDirectory(text: string): string {
  if (text !== STDIO_PATH) return text;
  throw createUsageError('Expected a directory, not - (standard input or output).', [
    'For a directory with this name: ./-',
  ]);
}

/** Like `parseDirectory`, for a directory that the command creates if it is missing. */
export function parseDestinationDirectory(text: string): string {
  return parseDirectory(checkDestination(text));
}

/** Parses `FILE[,FILE…]`, the PEM files of a certificate. */
export function parseTlsFiles(text: string): readonly string[] {
  const files = text.split(',');
  if (!files.includes(STDIO_PATH)) return files;
  throw createUsageError('A certificate cannot come from standard input, because it is reloaded when it changes.', [
    'Save it to a file, and pass that: --tls FILE',
  ]);
}

/** Parses `HOST[,HOST…]` to the distinct names and IP addresses for a certificate. A URL yields its host. */
export function parseHosts(text: string): readonly string[] {
  return [...new Set(text.split(',').map((each) => parseHost(each.trim())))];
}

function parseHost(text: string): string {
  if (isIP(text) !== 0) return text;
  const [, wildcard = '', host = ''] = /^(\*\.)?(.*)$/s.exec(text) ?? [];
  const url = parseNodeUrl(host, 'http', 'a host name or an IP address, such as node1.example.com');
  return `${wildcard}${new URL(url).hostname.replace(/^\[(.*)\]$/, '$1')}`;
}

/** Throws `usage` for an argument that is not UTF-8. Node.js replaces invalid bytes in arguments with U+FFFD. */
export function rejectInvalidUtf8(argv: readonly string[]): void {
  const invalidArg = argv.find((word) => word.includes('\uFFFD'));
  if (invalidArg === undefined) return;
  throw createUsageError(`"${invalidArg}" is not UTF-8.`, [
    'Convert it, or pass it on standard input (-) or with --file if the command takes one.',
  ]);
}

/** Parses `N` or `FIRST..LAST` to an inclusive range. */
export function parseRange(text: string, limits: Limits): readonly [number, number] {
  const [first = '', last = first, ...extraParts] = text.split('..');
  const range = [parseWholeNumber(first, limits), parseWholeNumber(last, limits)] as const;
  if (extraParts.length === 0 && range[0] <= range[1]) return range;
  throw createInvalidValueError('a range such as 1..20', text);
}
