import { type Context, createContext, Script } from 'node:vm';
import { getErrorMessage, RaftError } from '../../../lib/errors.ts';
import { isObjectOrArray } from '../../../lib/json.ts';
import { compileSearchPattern } from '../../log/entry/search-pattern.ts';

export type MatchRange = readonly [from: number, to: number];

/** The scripts read their variables from `TimeLimitedPattern.#context`. `everywhere` is `pattern` with the `g` flag. */
const FIND_MATCHING_SCRIPT = new Script(
  `items.flatMap((texts, i) => (texts.some((text) => pattern.test(text)) ? [i] : []))`,
);

const FIND_RANGES_SCRIPT = new Script(
  `items.map((text) => Array.from(text.matchAll(everywhere), (match) => [match.index, match.index + match[0].length]))`,
);

/** A regular expression that runs with a timeout, because some patterns would block the process forever. */
export class TimeLimitedPattern {
  readonly source: string;
  readonly #context: Context;

  /** Throws `usage` if the expression is invalid. */
  constructor(source: string) {
    this.source = source;
    try {
      const pattern = compileSearchPattern(source);
      this.#context = createContext({ pattern, everywhere: new RegExp(pattern, `g${pattern.flags}`) });
    } catch (error) {
      // Omit the quoted pattern: a long one would push the reason off the screen.
      const reason = getErrorMessage(error).replace(/\/.*\/i?u: /s, '');
      throw new RaftError('usage', reason, { cause: error });
    }
  }

  /** Returns the positions of the items with at least one matching text. Throws `usage` after `timeoutMs`. */
  findMatchingItems(items: readonly (readonly string[])[], timeoutMs: number): readonly number[] {
    // Each run with a timeout starts a thread.
    return items.length === 0 ? [] : this.#run(FIND_MATCHING_SCRIPT, items, timeoutMs);
  }

  /** Returns all matches in each text. Throws `usage` after `timeoutMs`. */
  findMatchRanges(items: readonly string[], timeoutMs: number): readonly (readonly MatchRange[])[] {
    return this.#run(FIND_RANGES_SCRIPT, items, timeoutMs);
  }

  #run<Result>(script: Script, items: unknown, timeoutMs: number): Result {
    this.#context.items = items;
    try {
      return script.runInContext(this.#context, { timeout: timeoutMs });
    } catch (error) {
      // The error comes from another `vm` context, so `instanceof` does not work.
      if (!isObjectOrArray(error)) throw error;
      // Backtracking through a long value can overflow the stack before the time is up.
      if (error.code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT' && error.name !== 'RangeError') throw error;
      throw new RaftError('usage', 'The regular expression takes too long. Use a simpler one.', { cause: error });
    }
  }
}
