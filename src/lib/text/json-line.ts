/**
 * JSON on one line, with a newline. A bigint becomes a string, because most readers round large numbers; undefined
 * becomes null. Control characters that a terminal would obey are escaped.
 */
export function jsonLine(value: unknown): string {
  const text = JSON.stringify(value, (_key, member: unknown) =>
    typeof member === 'bigint' ? member.toString() : member,
  );
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return `${(text ?? 'null').replaceAll(/[\u007f-\u009f]/g, escaped)}\n`;
}
