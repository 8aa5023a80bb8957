/** A shell word, or a flag with a short value. */
const UNBREAKABLE_WORDS = /(?:--[\w-]+ (?!-|\S{50}))?(?:'[^']*'|"[^"]*"|\S)+/g;

/** Breaks lines only outside quotes, so that the example can be pasted. Leaves room for an indent of two columns. */
export function wrapExample(example: string, columns: number): string {
  const [first = '', ...words] = example.match(UNBREAKABLE_WORDS) ?? [];
  const lines = [first];
  for (const word of words) {
    const fits = `  ${lines.at(-1)} ${word} \\`.length <= columns;
    const indent = `      ${word}`.length <= columns ? '    ' : '';
    lines.push(fits ? `${lines.pop()} ${word}` : indent + word);
  }
  return lines.join(' \\\n');
}
