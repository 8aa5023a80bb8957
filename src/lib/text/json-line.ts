/**
 * Formats one line of JSON. A bigint becomes a string, because most parsers round large numbers. Terminal control
 * characters are escaped.
 */
export function formatJsonLine(value: unknown): string {
  const text = JSON.stringify(value, (_key, nestedValue: unknown) =>
    typeof nestedValue === 'bigint' ? nestedValue.toString() : nestedValue,
  );
  return toJsonLine(text ?? 'null');
}

/** Escapes the terminal control characters that `JSON.stringify` keeps, and ends the line. */
export function toJsonLine(json: string): string {
  // Most lines are ASCII, which is quicker to check than to search.
  if (Buffer.byteLength(json) === json.length && !json.includes('\u007f')) return `${json}\n`;
  const escapeCharacter = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${json.replaceAll(/[\u007f-\u009f]/g, escapeCharacter)}\n`;
}
