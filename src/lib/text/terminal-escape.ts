/** Matches each character that could move the cursor, change colours or reverse the writing direction. */
export const CONTROL_CHARACTERS: RegExp = /[\p{C}\p{Zl}\p{Zp}]/gu;

/** Replaces each control character with a dot. */
export function escapeControlCharacters(text: string): string {
  if (!text.includes('\u200D')) return text.replaceAll(CONTROL_CHARACTERS, '.');
  // A zero-width joiner between two pictographs makes them one emoji, and stays. This pattern is slower to compile.
  return text.replaceAll(/[\p{C}\p{Zl}\p{Zp}](?<!\p{ExtPict}(?:\p{EMod}|\uFE0F)?\u200D(?=\p{ExtPict}))/gu, '.');
}

/** Like `escapeControlCharacters`, but keeps line feeds and tabs, which cannot overwrite other text. */
export function escapeMultilineText(text: string): string {
  return text.replaceAll(/[^\n\t]+/g, escapeControlCharacters);
}

/** Keeps a name inside its row, sentence or comment. Unlike other control characters, these also harm a pipe. */
export function escapeLineBreaks(text: string): string {
  return text.replaceAll(/[\n\v\f\r\u0085\u2028\u2029]/g, '.');
}
