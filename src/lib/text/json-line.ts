/**
 * Formats `value` as one line of JSON, ending in a newline. A bigint becomes a string, because most parsers round
 * large numbers; undefined becomes null. Terminal control characters are escaped.
 */
export function formatJsonLine(value: unknown): string {
  const text = JSON.stringify(value, (_key, member: unknown) =>
    typeof member === 'bigint' ? member.toString() : member,
  );
  const escapeCharacter = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${(text ?? 'null').replaceAll(/[\u007f-\u009f]/g, escapeCharacter)}\n`;
}
