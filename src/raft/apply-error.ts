import { types } from 'node:util';
import { getErrorMessage, isError, RaftError } from '../lib/errors.ts';
import type { LogIndex } from './model/brands.ts';

/** V8 reports an exhausted stack or memory as a `RangeError` with no code, so only the message identifies it. */
const RESOURCE_ERROR_PATTERN = /^(Maximum call stack size exceeded|Array buffer allocation failed)$/;

/** V8's size limits. No flag raises them, but they can differ between versions of Node.js. */
const SIZE_LIMIT_PATTERN = /^(Invalid string length|(Map|Set) maximum size exceeded)$/;

interface ApplyFault {
  /** What `apply` did, such as "returned a string". */
  readonly behavior: string;
  readonly advice: string;
  readonly cause?: unknown;
}

/**
 * Thrown if a state machine's `apply` fails. The node stops, because the state after this command is unknown. The
 * command is committed, so it fails again on every restart until `apply` is fixed.
 */
export class ApplyError extends RaftError {
  readonly index: LogIndex;
  readonly #behavior: string;

  constructor(index: LogIndex, { behavior, advice, cause }: ApplyFault) {
    super(
      'machine-error',
      `apply ${behavior} for the command at index ${index}, so the node stopped. The command is committed, and will fail again after a restart until apply is fixed.`,
      {
        suggestions: [advice, 'Then restart the servers. Do not send the command again: they apply it from the log.'],
        cause,
      },
    );
    this.index = index;
    this.#behavior = behavior;
  }

  /** Words this error for a log or backup tool. Its replay failed, which does not mean that any node has stopped. */
  toReplayError(): RaftError {
    const { code, index, cause } = this;
    const suggestions = isResourceError(cause) ? [] : ['Check that --machine has the code that the nodes ran.'];
    return new RaftError(code, `Could not replay entry ${index}: the machine ${this.#behavior}.`, {
      suggestions,
      cause,
    });
  }

  /** Formats the error for the node's log, with the stack trace of the exception that `apply` threw. */
  formatForLog(): string {
    const stack = isError(this.cause) ? `\n${this.cause.stack}` : '';
    return `${this.message} ${this.suggestions.join(' ')}${stack}`;
  }
}

/** Whether `error` shows that the process has run out of stack or memory, which may differ between nodes. */
function isResourceError(error: unknown): boolean {
  // Inspect only native errors: a machine may throw a client's input, which could imitate a `RangeError`.
  const { name, message, code } = Object(types.isNativeError(error) && error);
  if (code === 'ERR_MEMORY_ALLOCATION_FAILED') return true;
  return name === 'RangeError' && (RESOURCE_ERROR_PATTERN.test(message) || SIZE_LIMIT_PATTERN.test(message));
}

export function diagnoseApplyException(cause: unknown): ApplyFault {
  const text = getErrorMessage(cause);
  const resourceAdvice = SIZE_LIMIT_PATTERN.test(text)
    ? 'More memory does not raise this limit. Restart every server with equivalent code that stays below it.'
    : 'Restart every server with more stack or memory, or with equivalent code that needs less.';
  return {
    behavior: `threw "${text}"`,
    advice: isResourceError(cause)
      ? resourceAdvice
      : 'Fix apply on every server. Report an invalid command in the response, not with an exception.',
    cause,
  };
}

/** Describes a return value of `apply` that is not a `Uint8Array`. */
export function diagnoseApplyResult(value: unknown): ApplyFault {
  if (types.isPromise(value)) {
    // An unhandled rejection would crash the whole process.
    value.catch(() => {});
    return { behavior: 'returned a promise', advice: 'Make apply synchronous on every server: it cannot wait.' };
  }
  if (typeof value === 'string')
    return { behavior: 'returned a string', advice: 'Return Buffer.from(text) on every server.' };
  if (value === undefined)
    return { behavior: 'returned nothing', advice: 'Return a Uint8Array on every server. It may be empty.' };
  return {
    behavior: `returned ${value === null ? 'null' : `a value of type ${typeof value}`}`,
    advice: 'Return a Uint8Array on every server.',
  };
}

/** A failure of a plain machine's code. A `RaftError` from it keeps its code, because the tools act on `damaged`. */
export class MethodError extends RaftError {
  constructor(method: string, cause: unknown) {
    const { code, suggestions } = cause instanceof RaftError ? cause : new RaftError('machine-error', '');
    super(code, `The machine's ${method} failed: ${getErrorMessage(cause)}`, { suggestions, cause });
  }
}
