import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

/** The default length of a preview. */
export const PREVIEW_CHARACTERS_MAX = 60;

/**
 * A command on one line: its text if it is UTF-8, else hexadecimal digits after `0x`. Control characters become dots.
 */
export function previewOf(command: Uint8Array, charactersMax: number = PREVIEW_CHARACTERS_MAX): string {
  // A character has at most four bytes. With `stream`, an incomplete last one is ignored.
  const head = command.subarray(0, 4 * (charactersMax + 1));
  const text = new TextDecoder('utf-8', { ignoreBOM: true }).decode(head, {
    stream: head.length < command.length,
  });
  const isText = !text.includes('\uFFFD');
  return shortText(isText ? text : `0x${Buffer.from(head).toString('hex')}`, charactersMax);
}

/** A text on one line, cut to `charactersMax`. Control characters become dots. */
export function shortText(text: string, charactersMax: number = PREVIEW_CHARACTERS_MAX): string {
  // A character has at most two UTF-16 units.
  const head = text.slice(0, 2 * (charactersMax + 1));
  // Most texts are ASCII, where each character is one unit and few need to be replaced.
  if (/^[ -~]*$/.test(head))
    return head.length > charactersMax ? `${head.slice(0, charactersMax - 1)}…` : head;
  const characters = Array.from(escapeControlCharacters(head));
  return characters.length > charactersMax
    ? `${characters.slice(0, charactersMax - 1).join('')}…`
    : characters.join('');
}
