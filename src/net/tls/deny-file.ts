import { readFile, stat } from 'node:fs/promises';
import { RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { DENY_FILE_BYTES_MAX } from '../../lib/limits.ts';
import { decodeTextFile, NOT_TEXT, SAVE_AS_UTF8_SUGGESTION } from '../../lib/text/text-encoding.ts';

/** Errors: those of `createReadError`, and `configuration` unless it is a text file within the size limit. */
export async function readDenyFile(file: string): Promise<string> {
  const label = `The deny file ${file}`;
  const fail = (cause: unknown): never => {
    throw createReadError(label, cause, ['Create it, readable by the node, with one name a line. It may be empty.']);
  };
  const stats = await stat(file).catch(fail);
  if (!stats.isFile()) throw new RaftError('configuration', `${label} is not a regular file.`);
  if (stats.size > DENY_FILE_BYTES_MAX)
    throw new RaftError('configuration', `${label} is larger than ${DENY_FILE_BYTES_MAX} bytes.`);
  const text = decodeTextFile(await readFile(file).catch(fail));
  if (text !== undefined && !text.includes('\0')) return text;
  throw new RaftError('configuration', `${label} cannot be read: ${NOT_TEXT}.`, {
    suggestions: [SAVE_AS_UTF8_SUGGESTION],
  });
}

export function parseDeniedNames(text: string): ReadonlySet<string> {
  const lines = text.split(/[\r\n\u0085\u2028\u2029]/).map(normalizeName);
  return new Set(lines.filter((name) => name !== '').sort());
}

/** Removes the differences that an editor does not show. */
export function normalizeName(name: string): string {
  return name
    .replace(/\p{Cf}/gu, '')
    .trim()
    .normalize();
}
