import { type Context, createContext, Script } from 'node:vm';
import { getErrorMessage, RaftError } from '../../../lib/errors.ts';
import { isObjectOrArray } from '../../../lib/json.ts';
import { compileSearchPattern } from '../../log/entry/search-pattern.ts';

export type MatchRange = readonly [from: number, to: number];

const CALL_SCRIPT = new Script('work()');

let callContext: Context | undefined;

/** Runs `work`, which tests a regular expression. Throws `usage` after `timeoutMs`. */
export function runWithTimeout<Result>(work: () => Result, timeoutMs: number): Result {
  callContext ??= createContext();
  callContext.work = work;
  try {
    return CALL_SCRIPT.runInContext(callContext, { timeout: timeoutMs });
  } catch (error) {
    // The error comes from another `vm` context, so `instanceof` does not work.
    if (!isObjectOrArray(error)) throw error;
    // Backtracking through a long value can overflow the stack before the time is up.
    if (error.code !== 'ERR_SCRIPT_EXECUTION_TIMEOUT' && error.name !== 'RangeError') throw error;
    throw new RaftError('usage', 'The regular expression takes too long. Use a simpler one.', { cause: error });
  }
}

/** A regular expression that runs with a timeout, because some patterns would block the process forever. */
export class TimeLimitedPattern {
  readonly source: string;
  readonly #pattern: RegExp;

  /** Throws `usage` if the expression is invalid. */
  constructor(source: string) {
    this.source = source;
    try {
      this.#pattern = compileSearchPattern(source);
    } catch (error) {
      // Omit the quoted pattern: a long one would push the reason off the screen.
      const reason = getErrorMessage(error).replace(/\/.*\/i?u: /s, '');
      throw new RaftError('usage', reason, { cause: error });
    }
  }

  /** Returns the positions of the items with at least one matching text. Throws `usage` after `timeoutMs`. */
  findMatchingItems(items: readonly (readonly string[])[], timeoutMs: number): readonly number[] {
    const find = () => items.flatMap((texts, i) => (texts.some((text) => this.#pattern.test(text)) ? [i] : []));
    // Each run with a timeout starts a thread.
    return items.length === 0 ? [] : runWithTimeout(find, timeoutMs);
  }

  /** Returns all matches in each text. Throws `usage` after `timeoutMs`. */
  findMatchRanges(items: readonly string[], timeoutMs: number): readonly (readonly MatchRange[])[] {
    const everywhere = new RegExp(this.#pattern, `g${this.#pattern.flags}`);
    const toRange = (match: RegExpExecArray): MatchRange => [match.index, match.index + match[0].length];
    return runWithTimeout(() => items.map((text) => Array.from(text.matchAll(everywhere), toRange)), timeoutMs);
  }
}
