/**
 * A template tag for help text that collapses line breaks and indentation. `--help` wraps the result to the terminal
 * width.
 */
export function prose(parts: TemplateStringsArray, ...values: readonly (string | number)[]): string {
  return String.raw({ raw: parts }, ...values)
    .replaceAll(/\s+/g, ' ')
    .trim();
}
