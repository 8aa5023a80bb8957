import { EntryVariables, WHERE_CONTEXT } from '../../log/entry/expression/entry-values.ts';
import { Expression } from '../../log/entry/expression/expression.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import { runWithTimeout } from './pattern.ts';

const VARIABLE = `(?:${Object.keys(WHERE_CONTEXT.variables).join('|')})`;

/** Any name counts before ` == `, so that a misspelled variable is reported and does not just match nothing. */
const CONDITION_START = new RegExp(
  String.raw`^[!( ]*(?:\w+ [=!]= |"[^"]*" *[=!]= *${VARIABLE}|${VARIABLE} = "|(?:\w+\()?${VARIABLE}\)? *(?:[=!]=|[<>]|[-+*/%] | in |\.\w+\())`,
);

/** Whether a filter is a condition as for `--where`. To search for such text instead, a user writes `(?:index > 5)`. */
export function isCondition(filter: string): boolean {
  return CONDITION_START.test(filter);
}

/** A condition that runs with a timeout, because `matches` in it takes a regular expression. */
export class TimeLimitedCondition {
  readonly #source: string;
  #expression: Expression<EntryVariables> | undefined;

  constructor(source: string) {
    this.#source = source;
  }

  /** Returns the positions of the matching entries. Throws `usage` if the condition is invalid, or after `timeoutMs`. */
  async findMatchingEntries(entries: readonly LogEntry[], timeoutMs: number): Promise<readonly number[]> {
    this.#expression ??= await Expression.compile(this.#source, { ...WHERE_CONTEXT, flag: 'The condition' });
    const expression = this.#expression;
    const keys = expression.stringLiterals;
    const isMatch = (entry: LogEntry) =>
      EntryVariables.listPerChangedKey(entry, keys).some((each) => expression.evaluate(each));
    return runWithTimeout(() => entries.flatMap((entry, i) => (isMatch(entry) ? [i] : [])), timeoutMs);
  }
}
