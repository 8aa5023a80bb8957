// Formats commands and values for the terminal, with control characters made safe.

import { decodeUtf8 } from '../../../lib/bytes.ts';
import { isObjectOrArray, isShallowJson, tryParseJson } from '../../../lib/json.ts';
import { DETAIL_TEXT_CHARACTERS_MAX } from '../../../lib/limits.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';

/** The default length of a preview. */
export const PREVIEW_CHARACTERS_MAX = 60;

/** Formats a command on one line: as text if it is UTF-8, else as hexadecimal. Control characters become dots. */
export function formatCommandPreview(command: Uint8Array, charactersMax: number = PREVIEW_CHARACTERS_MAX): string {
  // A character has at most four bytes. With `stream`, the decoder ignores an incomplete last character.
  const leadingPart = command.subarray(0, 4 * (charactersMax + 1));
  // Only a cut needs a decoder of its own, which is slow to create.
  const isCut = leadingPart.length < command.length;
  const text = isCut
    ? new TextDecoder('utf-8', { ignoreBOM: true }).decode(leadingPart, { stream: true })
    : decodeUtf8(command);
  const isText = !text.includes('\uFFFD');
  return formatTextPreview(isText ? text : `0x${Buffer.from(leadingPart).toString('hex')}`, charactersMax);
}

/** Formats text on one line, truncated to `charactersMax`. Control characters become dots. */
export function formatTextPreview(text: string, charactersMax: number = PREVIEW_CHARACTERS_MAX): string {
  // A character has at most two UTF-16 code units.
  const leadingPart = text.slice(0, 2 * (charactersMax + 1));
  // Fast path: printable ASCII has one code unit per character and needs no escaping.
  if (/^[ -~]*$/.test(leadingPart))
    return leadingPart.length > charactersMax ? `${leadingPart.slice(0, charactersMax - 1)}…` : leadingPart;
  const escaped = escapeControlCharacters(leadingPart);
  if (escaped.length <= charactersMax) return escaped;
  const characters = Array.from(escaped);
  if (characters.length <= charactersMax) return escaped;
  const kept = characters.slice(0, charactersMax - 1).join('');
  // A cut inside an emoji can leave a joiner with nothing to join.
  return `${kept.replace(/\u200D$/, '')}…`;
}

/** Splits a value into escaped lines for the inspector. JSON is pretty-printed, unless it is nested too deeply. */
export function renderValueLines(text: string): readonly string[] {
  const truncated = text.slice(0, DETAIL_TEXT_CHARACTERS_MAX);
  const json = parseJsonObjectOrArray(truncated);
  return json === undefined ? truncated.split('\n').map(escapeControlCharacters) : renderIndentedJson(json);
}

export function renderIndentedJson(value: unknown): readonly string[] {
  return JSON.stringify(value, undefined, 2).split('\n').map(escapeControlCharacters);
}

export function parseJsonObjectOrArray(text: string): object | undefined {
  // Reject text with 16 digits in a row: `JSON.parse` could round such a number.
  if (!/^\s*[[{]/.test(text) || /\d{16}/.test(text)) return undefined;
  const value = tryParseJson(text);
  return isObjectOrArray(value) && isShallowJson(value) ? value : undefined;
}
