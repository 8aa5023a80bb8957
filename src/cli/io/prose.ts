/** A template whose line breaks are for the source only. Help wraps the text to the terminal. */
export function prose(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values)
    .replaceAll(/\s+/g, ' ')
    .trim();
}
