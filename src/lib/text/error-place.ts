import { tryDecodeUtf8 } from '../bytes.ts';
import { getErrorMessage } from '../errors.ts';
import { decodeTextFile, NOT_TEXT } from './text-encoding.ts';

/** Returns a clause that says where a file stops being valid JSON. */
export function describeInvalidJson(bytes: Uint8Array): string {
  const text = decodeTextFile(bytes)?.trimEnd();
  // With a NUL, the whole file is in another encoding, and no line is to blame.
  if (text === undefined) return bytes.includes(0) ? NOT_TEXT : `line ${findNonUtf8Line(bytes)} is not UTF-8`;
  // Some errors of `JSON.parse` have no position, so search for the longest prefix that could still become valid.
  let [valid, invalid] = [0, text.length + 1];
  while (invalid - valid > 1) {
    const middle = Math.floor((valid + invalid) / 2);
    if (isJsonPrefix(text.slice(0, middle))) valid = middle;
    else invalid = middle;
  }
  const lines = text.slice(0, valid).split('\n');
  const place = `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
  return `the JSON ${valid === text.length ? 'ends too early' : 'has a syntax error'} at ${place}`;
}

/** Returns the number of the first line that is not UTF-8, counting from 1. */
export function findNonUtf8Line(bytes: Uint8Array): number {
  const lines = Buffer.from(bytes).toString('latin1').split('\n');
  return lines.findIndex((line) => tryDecodeUtf8(Buffer.from(line, 'latin1')) === undefined) + 1;
}

function isJsonPrefix(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch (error) {
    return new RegExp(`^Unexpected end|JSON at position ${text.length}\\b`).test(getErrorMessage(error));
  }
}
