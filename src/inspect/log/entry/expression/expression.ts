import type { ParseResult } from '@marcbachmann/cel-js';
import { RaftError } from '../../../../lib/errors.ts';
import { getSystemErrorCode } from '../../../../lib/fs-errors.ts';
import { isObjectOrArray } from '../../../../lib/json.ts';
import { EXPRESSION_DEPTH_MAX, EXPRESSION_NODES_MAX } from '../../../../lib/limits.ts';

/** The types of variables, as CEL names them. */
export type VariableType = 'int' | 'string' | 'map<string, string>' | 'dyn';

export interface ExpressionContext {
  /** The command-line flag, for error messages. */
  readonly flag: string;
  readonly variables: Readonly<Record<string, VariableType>>;
  /** A valid condition, for error messages. */
  readonly example: string;
}

/** The position of an error in the text, in characters. */
interface TextRange {
  readonly start: number;
  readonly end: number;
}

/** A type-checked condition in the Common Expression Language (https://cel.dev): no loops, no side effects. */
export class Expression<Values extends object> {
  readonly stringLiterals: readonly string[];
  readonly #text: string;
  readonly #context: ExpressionContext;
  readonly #evaluateParsed: ParseResult;

  private constructor(text: string, context: ExpressionContext, parsed: ParseResult) {
    this.stringLiterals = Array.from(text.matchAll(/"([^"\\]*)"|'([^'\\]*)'/g), ([literal]) => literal.slice(1, -1));
    this.#text = text;
    this.#context = context;
    this.#evaluateParsed = parsed;
  }

  /** Parses and type-checks a condition. Throws `usage` with the position of the mistake. */
  static async compile<Values extends object>(text: string, context: ExpressionContext): Promise<Expression<Values>> {
    // Imported lazily, because loading the library takes as long as the rest of the command.
    const { Environment } = await import('@marcbachmann/cel-js');
    const environment = new Environment({
      limits: { maxAstNodes: EXPRESSION_NODES_MAX, maxDepth: EXPRESSION_DEPTH_MAX },
    });
    for (const [name, type] of Object.entries(context.variables)) environment.registerVariable(name, type);
    let parsed: ParseResult;
    try {
      parsed = environment.parse(text);
    } catch (error) {
      throw toUsageError(text, context, error);
    }
    const checkResult = parsed.check();
    if (!checkResult.valid) throw toUsageError(text, context, checkResult.error);
    if (checkResult.type !== 'bool') {
      const summary = `it has the type ${checkResult.type}, but must be true or false`;
      throw createExpressionError(text, context, summary, { start: 0, end: text.length });
    }
    return new Expression(text, context, parsed);
  }

  /** A missing map key makes the condition false. Throws `usage` for other failures, such as a division by zero. */
  evaluate(values: Values): boolean {
    try {
      return this.#evaluateParsed(values) === true;
    } catch (error) {
      const code = getSystemErrorCode(error);
      // A missing list item is also false in the `state` of a defined machine (type `dyn`): lists usually start empty.
      if (code === 'no_such_key' || (code === 'index_out_of_bounds' && this.#context.variables.state === 'dyn'))
        return false;
      throw toUsageError(this.#text, this.#context, error);
    }
  }
}

function toUsageError(text: string, context: ExpressionContext, error: unknown): RaftError {
  const summary =
    error instanceof Error && 'summary' in error ? String(error.summary) : error instanceof Error ? error.message : '';
  return createExpressionError(text, context, toLowercaseClause(summary), findErrorRange(error));
}

function createExpressionError(
  text: string,
  { flag, variables, example }: ExpressionContext,
  summary: string,
  range: TextRange | undefined,
): RaftError {
  const positionText = range === undefined ? '' : ` at character ${range.start + 1}`;
  return new RaftError('usage', `${flag} is invalid${positionText}: ${summary}.`, {
    suggestions: [
      ...(range === undefined ? [] : renderErrorMarker(text, range)),
      `Known names: ${Object.keys(variables).join(', ')}.`,
      `For example: ${flag} '${example}'`,
    ],
  });
}

/** Returns the line with the mistake, and a line of carets that points at it. */
function renderErrorMarker(text: string, range: TextRange): readonly string[] {
  const textBeforeError = text.slice(0, range.start);
  const column = textBeforeError.length - (textBeforeError.lastIndexOf('\n') + 1);
  const [line = ''] = text.slice(textBeforeError.length - column).split('\n');
  // Control characters and tabs would misalign the carets.
  const printableLine = line.replaceAll(/\p{C}/gu, ' ');
  const length = Math.max(1, Math.min(range.end - range.start, line.length - column));
  return [printableLine, `${' '.repeat(column)}${'^'.repeat(length)}`];
}

function findErrorRange(error: unknown): TextRange | undefined {
  return isObjectOrArray(error) ? [error.range, error.node].find(isTextRange) : undefined;
}

function isTextRange(value: unknown): value is TextRange {
  return isObjectOrArray(value) && Number.isInteger(value.start) && Number.isInteger(value.end);
}

/** Shortens an error message of the CEL library so that it can follow a colon in a sentence. */
function toLowercaseClause(summary: string): string {
  const [line = ''] = summary.trim().split('\n');
  const clause = line.replace('Unexpected token: EOF', 'the expression is incomplete').replace(/\.$/, '');
  return clause === '' ? 'it cannot be evaluated' : clause.charAt(0).toLowerCase() + clause.slice(1);
}
