import { isObject, tryParseJson } from '../../lib/json.ts';
import { DETAIL_TEXT_CHARACTERS_MAX } from '../../lib/limits.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

/** Splits a value into escaped lines for the inspector. JSON is pretty-printed. */
export function renderValueLines(text: string): readonly string[] {
  const shown = text.slice(0, DETAIL_TEXT_CHARACTERS_MAX);
  const json = parseJsonContainer(shown);
  return json === undefined ? shown.split('\n').map(escapeControlCharacters) : renderIndentedJson(json);
}

export function renderIndentedJson(value: unknown): readonly string[] {
  return JSON.stringify(value, undefined, 2).split('\n').map(escapeControlCharacters);
}

/** Parses a JSON object or array. Returns undefined for any other text. */
export function parseJsonContainer(text: string): object | undefined {
  // Reject text with 16 digits in a row: `JSON.parse` could round such a number.
  if (!/^\s*[[{]/.test(text) || /\d{16}/.test(text)) return undefined;
  const value = tryParseJson(text);
  return isObject(value) ? value : undefined;
}
