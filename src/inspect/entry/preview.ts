// Formats commands and values for the terminal, with control characters made safe.

import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

/** The default length of a preview. */
export const PREVIEW_CHARACTERS_MAX = 60;

/**
 * Formats a command on one line: as text if it is UTF-8, else as hexadecimal after `0x`. Control characters become
 * dots.
 */
export function formatCommandPreview(
  command: Uint8Array,
  charactersMax: number = PREVIEW_CHARACTERS_MAX,
): string {
  // A character has at most four bytes. With `stream`, the decoder ignores an incomplete last character.
  const head = command.subarray(0, 4 * (charactersMax + 1));
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(head, {
    stream: head.length < command.length,
  });
  const isText = !text.includes('\uFFFD');
  return formatTextPreview(isText ? text : `0x${Buffer.from(head).toString('hex')}`, charactersMax);
}

/** Formats text on one line, truncated to `charactersMax`. Control characters become dots. */
export function formatTextPreview(text: string, charactersMax: number = PREVIEW_CHARACTERS_MAX): string {
  // A character has at most two UTF-16 code units.
  const head = text.slice(0, 2 * (charactersMax + 1));
  // Fast path: printable ASCII has one code unit per character and needs no escaping.
  if (/^[ -~]*$/.test(head))
    return head.length > charactersMax ? `${head.slice(0, charactersMax - 1)}…` : head;
  const characters = Array.from(escapeControlCharacters(head));
  return characters.length > charactersMax
    ? `${characters.slice(0, charactersMax - 1).join('')}…`
    : characters.join('');
}
