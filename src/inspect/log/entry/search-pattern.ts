// The syntax of `--grep` and of the viewer's searches.

const IGNORE_CASE_PREFIX = /^(\(\?i\))+/;

/** Unicode mode refuses a backslash before anything but a letter, a digit or one of its own special characters. */
const PLAIN_PUNCTUATION = /[^\p{L}\p{N}^$\\.*+?()[\]{}|/]/u;

/** Like `RegExp` in Unicode mode, but accepts a leading `(?i)` and any escaped punctuation. Throws `SyntaxError`. */
export function compileSearchPattern(pattern: string): RegExp {
  const source = pattern
    .replace(IGNORE_CASE_PREFIX, '')
    .replace(/\\(.)/gsu, (escaped, character: string) =>
      PLAIN_PUNCTUATION.test(character) ? `\\u{${character.codePointAt(0)?.toString(16)}}` : escaped,
    );
  return new RegExp(source, IGNORE_CASE_PREFIX.test(pattern) ? 'iu' : 'u');
}

export function applyIgnoreCase(pattern: string, ignoresCase = false): string {
  return ignoresCase && pattern !== '' ? `(?i)${pattern}` : pattern;
}
