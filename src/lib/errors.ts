/**
 * All errors that users see. The codes are stable, because scripts and other nodes rely on them. The table below gives
 * the exit code and the HTTP status of each.
 */
export type RaftErrorCode =
  | 'usage'
  | 'bad-request'
  | 'not-found'
  | 'method-not-allowed'
  | 'not-permitted'
  | 'too-large'
  | 'too-many'
  | 'no-leader'
  | 'not-leader'
  | 'unreachable'
  | 'outcome-unknown'
  | 'session-expired'
  | 'lease-lost'
  | 'answered-no'
  | 'quorum-at-risk'
  | 'change-in-progress'
  | 'machine-error'
  | 'compacted'
  | 'damaged'
  | 'no-such-file'
  | 'already-running'
  | 'address-in-use'
  | 'cannot-create'
  | 'configuration'
  | 'removed'
  | 'unsupported'
  | 'state-full'
  | 'disk-full'
  | 'disk-failed'
  | 'stopping'
  | 'unexpected';

interface ErrorMeaning {
  /** Exit code of a command that ends with this error, from sysexits.h if possible. */
  readonly exitCode: number;
  /** Status of an HTTP response that carries this error. */
  readonly httpStatus: number;
}

const MEANINGS: Readonly<Record<RaftErrorCode, ErrorMeaning>> = {
  usage: { exitCode: 2, httpStatus: 400 },
  'bad-request': { exitCode: 2, httpStatus: 400 },
  'not-found': { exitCode: 2, httpStatus: 404 },
  'method-not-allowed': { exitCode: 2, httpStatus: 405 },
  'not-permitted': { exitCode: 77, httpStatus: 403 },
  'too-large': { exitCode: 2, httpStatus: 413 },
  'too-many': { exitCode: 69, httpStatus: 503 },
  'no-leader': { exitCode: 69, httpStatus: 503 },
  'not-leader': { exitCode: 69, httpStatus: 421 },
  unreachable: { exitCode: 69, httpStatus: 502 },
  'outcome-unknown': { exitCode: 75, httpStatus: 504 },
  'session-expired': { exitCode: 75, httpStatus: 410 },
  'lease-lost': { exitCode: 75, httpStatus: 410 },
  'answered-no': { exitCode: 3, httpStatus: 409 },
  'quorum-at-risk': { exitCode: 3, httpStatus: 409 },
  'change-in-progress': { exitCode: 69, httpStatus: 409 },
  'machine-error': { exitCode: 2, httpStatus: 400 },
  compacted: { exitCode: 3, httpStatus: 410 },
  damaged: { exitCode: 65, httpStatus: 500 },
  'no-such-file': { exitCode: 66, httpStatus: 404 },
  'already-running': { exitCode: 73, httpStatus: 409 },
  'address-in-use': { exitCode: 73, httpStatus: 409 },
  'cannot-create': { exitCode: 73, httpStatus: 409 },
  configuration: { exitCode: 78, httpStatus: 409 },
  removed: { exitCode: 0, httpStatus: 503 },
  unsupported: { exitCode: 78, httpStatus: 501 },
  'state-full': { exitCode: 1, httpStatus: 507 },
  'disk-full': { exitCode: 1, httpStatus: 507 },
  'disk-failed': { exitCode: 1, httpStatus: 500 },
  stopping: { exitCode: 69, httpStatus: 503 },
  unexpected: { exitCode: 1, httpStatus: 500 },
};

export interface RaftErrorOptions {
  /** What the user can do next, one line each: if possible, a command to paste. */
  readonly suggestions?: readonly string[];
  readonly cause?: unknown;
  /** The leader, if known. */
  readonly leader?: LeaderHint;
}

/** The leader, as far as the node that returned the error knows. */
export interface LeaderHint {
  readonly id: string;
  readonly url?: string;
}

/** An error for users: a stable code, a sentence, and what to do next. */
export class RaftError extends Error {
  override readonly name = 'RaftError';
  readonly code: RaftErrorCode;
  readonly suggestions: readonly string[];
  readonly leader: LeaderHint | undefined;

  constructor(code: RaftErrorCode, message: string, options: RaftErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.suggestions = options.suggestions ?? [];
    this.leader = options.leader;
  }
}

/** The exit code of a command that ends with this error. */
export function exitCodeOf(code: RaftErrorCode): number {
  return MEANINGS[code].exitCode;
}

/** The HTTP status of a response that carries this error. */
export function httpStatusOf(code: RaftErrorCode): number {
  return MEANINGS[code].httpStatus;
}

/** Whether a string is a known code. Nodes of other versions may return codes that this version does not know. */
export function isRaftErrorCode(text: string): text is RaftErrorCode {
  return Object.hasOwn(MEANINGS, text);
}

/** Returns the message of an `Error`, or any other thrown value as text. */
export function getErrorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Converts any thrown value. One that is not a `RaftError` becomes `unexpected`, and is kept as its cause. */
export function asRaftError(error: unknown): RaftError {
  if (error instanceof RaftError) return error;
  return new RaftError('unexpected', getErrorMessage(error), { cause: error });
}

/**
 * The error for the caller of a command at which `apply` failed. It is `outcome-unknown`, because the command is
 * committed: servers whose `apply` works have applied it, and the others will. `reason` (`machine-error`) is the cause.
 */
export function applyFailure(reason: RaftError): RaftError {
  return new RaftError('outcome-unknown', reason.message, {
    suggestions: reason.suggestions,
    cause: reason,
  });
}
