import { tryParseJson } from '../json.ts';

/** Formats a value on one line: a JSON object or array as it is, any other text in quotes. */
export function quoteValue(text: string): string {
  if (!/^\s*[[{]/.test(text) || tryParseJson(text) === undefined) return JSON.stringify(text);
  // Joining the lines is safe, because a JSON string cannot contain a raw line break.
  return text.trim().replace(/\r?\n\s*/g, ' ');
}
