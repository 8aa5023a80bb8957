import { readFile, stat } from 'node:fs/promises';
import { stripVTControlCharacters } from 'node:util';
import { RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { CALLER_NAME_BYTES_MAX, DENY_FILE_BYTES_MAX } from '../../lib/limits.ts';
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

/** The comment in `old-job # left in May`. */
const COMMENT_PATTERN = /#|\/\//;
const SEPARATORS = new RegExp(`${COMMENT_PATTERN.source}|[,;]`, 'g');
const LINE_BREAK = /\r\n|[\r\n\u0085\u2028\u2029]/;
const WORDS = /[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.@-]*/gu;
const PLAIN_NAME = /^(node )?[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.@-]{0,63}$/u;

export function parseDeniedLines(text: string): ReadonlySet<string> {
  const lines = text.split(LINE_BREAK).map(normalizeName);
  return new Set(lines.filter((name) => name !== '').sort());
}

/** A name from another CA may itself contain a comma or `#`, so a line denies every name that it can mean. */
export function listNamesInLine(line: string): readonly string[] {
  // Most lines are one name, and a long file would otherwise delay heartbeats.
  if (isBareName(line)) return [line];
  const starts = [...line.slice(0, CALLER_NAME_BYTES_MAX + 1).matchAll(SEPARATORS)].map(({ index }) =>
    line.slice(0, index),
  );
  const { quoted = '', words } = splitLine(line);
  const names = [...listPlainParts(line), words[0] ?? ''];
  return [...new Set([line, ...starts, quoted, ...names, ...names.map(stripPem)])]
    .map(normalizeName)
    .filter((name) => name !== '');
}

/** Returns the likeliest names of a line, for messages. It omits a word that is too long, which may be a token. */
export function listClientsInLine(line: string): readonly string[] {
  if (isBareName(line)) return [line];
  const { quoted, words } = splitLine(line);
  if (quoted !== undefined) return [normalizeName(quoted)];
  const parts = listPlainParts(line);
  return (parts.every(isPlainName) ? parts : words.slice(0, 1).filter(isPlainName)).map(stripPem);
}

const isPlainName = (text: string) => PLAIN_NAME.test(text);
const isBareName = (line: string) => /^\w[\w@-]{0,63}$/.test(line);
const stripPem = (name: string) => name.replace(/\.pem$/, '');

/** Returns the number of the first line that may not deny what its author meant, such as `ann bob` or a token. */
export function findUnclearLine(text: string): number | undefined {
  const index = text.split(LINE_BREAK).findIndex((each) => {
    const line = normalizeName(each);
    if (listPlainParts(line).every(isPlainName)) return false;
    const { quoted, words } = splitLine(line);
    return quoted === undefined && (words.length > 1 || !words.every(isPlainName));
  });
  return index === -1 ? undefined : index + 1;
}

function splitLine(line: string): { readonly quoted: string | undefined; readonly words: readonly string[] } {
  const [text = ''] = stripVTControlCharacters(line).split(COMMENT_PATTERN, 1);
  return { quoted: /^"([^"]{1,64})"\s*$/.exec(text)?.[1], words: text.match(WORDS) ?? [] };
}

/** Returns the names between the commas or semicolons of a line, without its comment. */
export function listPlainParts(line: string): readonly string[] {
  const [text = ''] = line.split(COMMENT_PATTERN, 1);
  return text.split(/[,;]/).flatMap((part) => part.trim() || []);
}

/** Removes the differences that an editor does not show. */
export function normalizeName(name: string): string {
  return name
    .replace(/\p{Cf}/gu, '')
    .trim()
    .normalize();
}
