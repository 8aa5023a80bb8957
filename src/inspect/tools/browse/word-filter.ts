// Rules out entries of a search by their bytes. Building the texts of an entry takes many times as long.

import { isUtf8 } from 'node:buffer';
import { decodePayload } from '../../../raft/model/entry.ts';
import { RESERVATION_PREFIX } from '../../../raft/model/lock.ts';
import { KV_SUMMARY_WORDS } from '../../log/entry/entry-summary.ts';

/** A pattern that matches only itself, and has no space or quote with which to span two parts of a summary. */
const PLAIN_WORD = /^[\p{L}\p{N}_/:@-]+$/u;
/** A summary reformats numbers: `2e3` milliseconds become `2` seconds. */
const NUMBER_PART = /^[\de-]+$/;
/** The summary of a binary command is hexadecimal. */
const HEX_PART = /^(0?x)?[\da-f]*$/;

/**
 * Matches a command whose summary may spell a word that its bytes do not: it resolves the JSON escapes `\u` and `\/`,
 * names the node of a stop reservation, and escapes the control characters of the text form.
 */
const RESPELLED_COMMAND = `\\\\[u/]|${RESERVATION_PREFIX}|^(?:put|get|delete) [^]*[\\0-\\x1f]`;

/**
 * Returns a test of a native entry's payload that is false only if none of its searchable texts matches `pattern`.
 * Returns undefined if the bytes cannot decide that for this pattern.
 */
export function createWordFilter(pattern: string): ((payload: Uint8Array) => boolean) | undefined {
  if (!PLAIN_WORD.test(pattern) || NUMBER_PART.test(pattern) || KV_SUMMARY_WORDS.includes(pattern)) return undefined;
  // In Latin-1, each byte is one character, so no UTF-8 needs decoding.
  const candidate = new RegExp(`${Buffer.from(pattern).toString('latin1')}|${RESPELLED_COMMAND}`);
  const isHex = HEX_PART.test(pattern);
  return (encoded) => {
    const payload = decodePayload(encoded);
    if (!('command' in payload)) return true;
    const { buffer, byteOffset, length } = payload.command;
    const command = Buffer.from(buffer, byteOffset, length);
    return candidate.test(command.toString('latin1')) || (isHex && !isUtf8(command));
  };
}
