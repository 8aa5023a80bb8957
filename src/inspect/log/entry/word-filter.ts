// Rules out entries of a search by their bytes. Building the texts of an entry takes many times as long.

import { isUtf8 } from 'node:buffer';
import { decodeConfigurationEntry, decodePayload } from '../../../raft/model/entry.ts';
import { RESERVATION_PREFIX } from '../../../raft/model/lock.ts';
import { SUMMARY_WORDS } from './entry-summary.ts';

/** A pattern that matches only itself, and has no space or quote with which to span two parts of a summary. */
const PLAIN_WORD = /^[\p{L}\p{N}_/:@-]+$/u;
/** A summary reformats numbers: `2e3` milliseconds become `2` seconds, and a deadline becomes a date. */
const NUMBER_PART = /^[\deTZ:-]+$/;
/** The summary of a binary command is hexadecimal. */
const HEX_PART = /^(0?x)?[\da-f]*$/;

/** A summary resolves the JSON escapes `\u` and `\/`, and names the node of a stop reservation. */
const RESPELLED = `\\\\[u/]|${RESERVATION_PREFIX}`;

/**
 * Returns a test of a native entry's payload that is false only if none of its searchable texts matches `pattern`.
 * Returns undefined if the bytes cannot decide that for this pattern.
 */
export function createWordFilter(pattern: string): ((payload: Uint8Array) => boolean) | undefined {
  if (!PLAIN_WORD.test(pattern) || NUMBER_PART.test(pattern) || SUMMARY_WORDS.includes(pattern)) return undefined;
  // In Latin-1, each byte is one character, so no UTF-8 needs decoding.
  const candidate = new RegExp(`${Buffer.from(pattern).toString('latin1')}|${RESPELLED}`);
  const isHex = HEX_PART.test(pattern);
  return (payload) => {
    const text = Buffer.from(payload.buffer, payload.byteOffset, payload.length).toString('latin1');
    if (candidate.test(text) || mayEscapeControl(text)) return true;
    return decodeConfigurationEntry(payload) !== undefined || (isHex && isBinaryCommand(payload));
  };
}

/** The summary of `put KEY VALUE` writes a line break as `\n`, whose letter can begin a word. */
function mayEscapeControl(text: string): boolean {
  const start = text.search(/(?:put|get|delete) /);
  return start !== -1 && /[^ -\xff]/.test(text.slice(start));
}

function isBinaryCommand(encoded: Uint8Array): boolean {
  const payload = decodePayload(encoded);
  return 'command' in payload && !isUtf8(payload.command);
}
