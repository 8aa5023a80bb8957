/**
 * Makes a text safe to print on one line: a character that could move the cursor, change colours or reverse the
 * direction of writing becomes a dot.
 */
export function harmlessLine(text: string): string {
  return text.replaceAll(/[\p{C}\p{Zl}\p{Zp}]/gu, '.');
}

/** As `harmlessLine`, but keeps line feeds and tabs, which cannot overwrite other text. */
export function harmlessLines(text: string): string {
  return text.replaceAll(/(?![\n\t])[\p{C}\p{Zl}\p{Zp}]/gu, '.');
}
