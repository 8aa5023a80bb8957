/** Replaces with a dot each character that could move the cursor, change colours or reverse the writing direction. */
export function escapeControlCharacters(text: string): string {
  return text.replaceAll(/[\p{C}\p{Zl}\p{Zp}]/gu, '.');
}

/** Like `escapeControlCharacters`, but keeps line feeds and tabs, which cannot overwrite other text. */
export function escapeMultilineText(text: string): string {
  return text.replaceAll(/(?![\n\t])[\p{C}\p{Zl}\p{Zp}]/gu, '.');
}
