import { tryParseJson } from '../json.ts';

/** A value on one line: a JSON object or array as it is, any other text in quotation marks. */
export function quotedValue(text: string): string {
  if (!/^\s*[[{]/.test(text) || tryParseJson(text) === undefined) return JSON.stringify(text);
  // In JSON, no string has a line break.
  return text.trim().replace(/\r?\n\s*/g, ' ');
}
