import type { ParseResult } from '@marcbachmann/cel-js';
import { RaftError } from '../../../lib/errors.ts';
import { EXPRESSION_DEPTH_MAX, EXPRESSION_NODES_MAX } from '../../../lib/limits.ts';

/** The types of variables, as CEL names them. */
export type VariableType = 'int' | 'string' | 'map<string, string>';

export interface ExpressionSubject {
  /** The flag of the command line, for messages. */
  readonly flag: string;
  readonly variables: Readonly<Record<string, VariableType>>;
  /** A valid condition, for messages. */
  readonly example: string;
}

/** The position of an error in the text, in characters. */
interface Place {
  readonly start: number;
  readonly end: number;
}

/**
 * A condition in the Common Expression Language (CEL, https://cel.dev). It cannot loop or have side effects, and its
 * types are checked before it is evaluated.
 */
export class Expression<Values extends object> {
  readonly #text: string;
  readonly #subject: ExpressionSubject;
  readonly #parsed: ParseResult;

  private constructor(text: string, subject: ExpressionSubject, parsed: ParseResult) {
    this.#text = text;
    this.#subject = subject;
    this.#parsed = parsed;
  }

  /** Errors: `usage` with the position of the mistake. */
  static async compile<Values extends object>(
    text: string,
    subject: ExpressionSubject,
  ): Promise<Expression<Values>> {
    // Load the library only if there is an expression: it takes as long as the rest of the command.
    const { Environment } = await import('@marcbachmann/cel-js');
    const environment = new Environment({
      limits: { maxAstNodes: EXPRESSION_NODES_MAX, maxDepth: EXPRESSION_DEPTH_MAX },
    });
    for (const [name, type] of Object.entries(subject.variables)) environment.registerVariable(name, type);
    let parsed: ParseResult;
    try {
      parsed = environment.parse(text);
    } catch (error) {
      throw misunderstood(text, subject, error);
    }
    const check = parsed.check();
    if (!check.valid) throw misunderstood(text, subject, check.error);
    if (check.type !== 'bool') {
      const whole = { start: 0, end: text.length };
      throw refusal(text, subject, {
        place: whole,
        summary: `it has the type ${check.type}, but must be true or false`,
      });
    }
    return new Expression(text, subject, parsed);
  }

  /** The texts in the condition. */
  get texts(): readonly string[] {
    return [...this.#text.matchAll(/"([^"\\]*)"|'([^'\\]*)'/g)].map(
      ([, double, single]) => double ?? single ?? '',
    );
  }

  /**
   * Evaluates the condition. A missing key of a map makes it false. Errors: `usage`, for example for a division by
   * zero.
   */
  holds(values: Values): boolean {
    try {
      return this.#parsed(values) === true;
    } catch (error) {
      if (codeOf(error) === 'no_such_key') return false;
      throw misunderstood(this.#text, this.#subject, error);
    }
  }
}

/** Converts an error of the library. */
function misunderstood(text: string, subject: ExpressionSubject, error: unknown): RaftError {
  const summary =
    error instanceof Error && 'summary' in error
      ? String(error.summary)
      : error instanceof Error
        ? error.message
        : '';
  return refusal(text, subject, { place: placeOf(error), summary: clauseOf(summary) });
}

function refusal(
  text: string,
  { flag, variables, example }: ExpressionSubject,
  { place, summary }: { readonly place: Place | undefined; readonly summary: string },
): RaftError {
  const where = place === undefined ? '' : ` at character ${place.start + 1}`;
  return new RaftError('usage', `${flag} is not understood${where}: ${summary}.`, {
    suggestions: [
      ...(place === undefined ? [] : pointingAt(text, place)),
      `Known names: ${Object.keys(variables).join(', ')}.`,
      `For example: ${flag} '${example}'`,
    ],
  });
}

/** The line with the mistake, and a mark under it. */
function pointingAt(text: string, place: Place): readonly string[] {
  const before = text.slice(0, place.start);
  const column = before.length - (before.lastIndexOf('\n') + 1);
  const [line = ''] = text.slice(before.length - column).split('\n');
  // Control characters and tabs would move the mark.
  const shown = line.replaceAll(/\p{C}/gu, ' ');
  const length = Math.max(1, Math.min(place.end - place.start, line.length - column));
  return [shown, `${' '.repeat(column)}${'^'.repeat(length)}`];
}

function placeOf(error: unknown): Place | undefined {
  if (typeof error !== 'object' || error === null) return undefined;
  if ('range' in error && isPlace(error.range)) return { start: error.range.start, end: error.range.end };
  if ('node' in error && isPlace(error.node)) return { start: error.node.start, end: error.node.end };
  return undefined;
}

function isPlace(value: unknown): value is Place {
  return (
    typeof value === 'object' &&
    value !== null &&
    'start' in value &&
    'end' in value &&
    Number.isInteger(value.start) &&
    Number.isInteger(value.end)
  );
}

function codeOf(error: unknown): unknown {
  return typeof error === 'object' && error !== null && 'code' in error ? error.code : undefined;
}

function clauseOf(summary: string): string {
  const [line = ''] = summary.trim().split('\n');
  const clause = line.replace('Unexpected token: EOF', 'something is missing here').replace(/\.$/, '');
  return clause === '' ? 'it cannot be evaluated' : clause.charAt(0).toLowerCase() + clause.slice(1);
}
