import { type Context, createContext, Script } from 'node:vm';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';

/** Where a match begins in a text, and where it ends. */
export type MatchRange = readonly [from: number, to: number];

const MATCHING = new Script(
  `items.flatMap((texts, i) => (texts.some((text) => pattern.test(text)) ? [i] : []))`,
);

const RANGES = new Script(
  `items.map((text) => Array.from(text.matchAll(everywhere), (match) => [match.index, match.index + match[0].length]))`,
);

/** A regular expression with a time limit: some would block the program for ever. */
export class Pattern {
  readonly #scope: Context;

  /** Errors: `usage` for an invalid expression. */
  constructor(source: string) {
    try {
      this.#scope = createContext({
        pattern: new RegExp(source, 'u'),
        everywhere: new RegExp(source, 'gu'),
      });
    } catch (error) {
      const reason = getErrorMessage(error);
      throw new RaftError('usage', reason, { cause: error });
    }
  }

  /** The positions of the items that have a matching text. Errors: `usage` if it takes longer than `limitMs`. */
  matching(items: readonly (readonly string[])[], limitMs: number): readonly number[] {
    return this.#run(MATCHING, items, limitMs);
  }

  /** All matches in each text. Errors: `usage` if it takes longer than `limitMs`. */
  rangesIn(items: readonly string[], limitMs: number): readonly (readonly MatchRange[])[] {
    return this.#run(RANGES, items, limitMs);
  }

  #run<Result>(script: Script, items: unknown, timeout: number): Result {
    this.#scope.items = items;
    try {
      return script.runInContext(this.#scope, { timeout });
    } catch (error) {
      if (!isTimeout(error)) throw error;
      throw new RaftError('usage', 'The regular expression takes too long. Use a simpler one.', {
        cause: error,
      });
    }
  }
}

/** The error comes from another context, so `instanceof` does not recognize it. */
function isTimeout(error: unknown): boolean {
  return (
    typeof error === 'object' &&
    error !== null &&
    'code' in error &&
    error.code === 'ERR_SCRIPT_EXECUTION_TIMEOUT'
  );
}
