import { isObject, tryParseJson } from '../../lib/json.ts';
import { DETAIL_TEXT_CHARACTERS_MAX } from '../../lib/limits.ts';
import { escapeControlCharacters } from '../../lib/text/terminal-escape.ts';

/** A text line by line, as the inspector shows it. JSON is indented. */
export function valueLines(text: string): readonly string[] {
  const shown = text.slice(0, DETAIL_TEXT_CHARACTERS_MAX);
  const json = jsonIn(shown);
  return json === undefined ? shown.split('\n').map(escapeControlCharacters) : indented(json);
}

export function indented(value: unknown): readonly string[] {
  return JSON.stringify(value, undefined, 2).split('\n').map(escapeControlCharacters);
}

/** Parses a JSON object or array; undefined for everything else. */
export function jsonIn(text: string): object | undefined {
  // Long numbers would be rounded.
  if (!/^\s*[[{]/.test(text) || /\d{16}/.test(text)) return undefined;
  const value = tryParseJson(text);
  return isObject(value) ? value : undefined;
}
