// Reads a file with any number of JSON objects and arrays, each on one line or indented.

import { constants } from 'node:buffer';
import { createReadStream } from 'node:fs';
import { encodeUtf8 } from '../../lib/bytes.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { createReadError } from '../../lib/fs-errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { reserveHeap } from '../../lib/sys/heap-guard.ts';
import { describeInvalidJson } from '../../lib/text/error-place.ts';
import { decodeTextFile } from '../../lib/text/text-encoding.ts';
import { STDIO_PATH } from '../flags/parse-values.ts';
import { EXPORT_SUGGESTION } from './import-items.ts';

/** The least that the parsed form of an item and its put need besides their strings. */
const OBJECT_BYTES = 64;

/** Reads standard input for `-`. Documents are parsed on demand, so iterating can throw `usage`. */
export async function readJsonDocuments(path: string): Promise<Iterable<unknown>> {
  const name = path === STDIO_PATH ? 'Standard input' : path;
  const chunks: Uint8Array[] = [];
  let length = 0;
  try {
    for await (const chunk of path === STDIO_PATH ? process.stdin : createReadStream(path)) {
      length += chunk.length;
      if (length > constants.MAX_STRING_LENGTH)
        throw new RaftError('too-large', `${name} is larger than 512 MiB. Export one prefix at a time.`);
      chunks.push(chunk);
    }
  } catch (cause) {
    throw cause instanceof RaftError ? cause : createReadError(name, cause);
  }
  return parseJsonDocuments(Buffer.concat(chunks), name);
}

export function* parseJsonDocuments(bytes: Uint8Array, name: string): Generator<unknown> {
  const createError = (invalid: Uint8Array) =>
    createUsageError(`${name} is not JSON: ${describeInvalidJson(invalid)}.`, [EXPORT_SUGGESTION]);
  if (bytes[0] === 0x1f && bytes[1] === 0x8b)
    throw createUsageError(`${name} is compressed with gzip.`, [
      'Pass the output of "gunzip -c FILE" or, for a Consul snapshot, of "raft log state FILE --json".',
    ]);
  const text = decodeTextFile(bytes)?.trimEnd();
  if (text === undefined) throw createError(bytes);
  for (let start = 0; start < text.length;) {
    const { end, heapBytes } = measureDocument(text, start);
    const source = text.slice(start, end);
    // One document can be the whole export, and parsing it cannot be interrupted.
    reserveHeap('The import', heapBytes);
    // Trimming also removes the byte-order mark of a file that was appended.
    const document = tryParseJson(source.trim());
    // Keep the earlier line breaks, so that the error has the line's number in the file.
    if (document === undefined) throw createError(encodeUtf8(text.slice(0, start).replaceAll(/[^\n]+/g, '') + source));
    yield document;
    start += source.length;
  }
}

function measureDocument(text: string, start: number): { end: number; heapBytes: number } {
  let [depth, heapBytes] = [0, 0];
  let isInString = false;
  for (let at = start; at < text.length; at++) {
    const character = text.charAt(at);
    heapBytes += isInString ? 1 : character === '{' ? OBJECT_BYTES : 0;
    if (character === '\\') at += text.charAt(at + 1) === 'u' ? 5 : 1;
    else if (character === '"') isInString = !isInString;
    else if (!isInString && '{['.includes(character)) depth++;
    else if (!isInString && '}]'.includes(character) && --depth <= 0) return { end: at + 1, heapBytes };
  }
  return { end: text.length, heapBytes };
}
