import type { IncomingHttpHeaders } from 'node:http';
import { RaftError, type RaftErrorCode } from '../lib/errors.ts';
import { parseErrorBody } from '../net/http/error-body.ts';
import type { ExchangeResult } from '../net/http/exchange.ts';
import { classifyTlsError } from '../net/http/tls-problem.ts';
import type { CommandResult, SeriesResult } from '../raft/service.ts';
import { OtherClusterError } from './other-cluster-error.ts';
import { commandResultIn, outcomeAfter, outcomeUnknown } from './protocol/command-headers.ts';
import { seriesResultIn } from './protocol/command-lines.ts';

/** The outcome of a request: done, or to be sent again. */
export type Outcome<T> =
  | { readonly type: 'done'; readonly value: T }
  | { readonly type: 'again'; readonly error: RaftError };

/** Errors that guarantee that the request had no effect. Another node may accept it, or the same one later. */
const CERTAINLY_NOT_DONE: ReadonlySet<RaftErrorCode> = new Set([
  'no-leader',
  'not-leader',
  'unreachable',
  'too-many',
  'stopping',
]);

/** The outcome of a command. Its session makes it safe to send again, even if it was applied. */
export type CommandOutcome<T> =
  | Outcome<T>
  /** This try may have been applied, or may be applied later. */
  | { readonly type: 'doubtful'; readonly error: RaftError }
  /** This try was not applied: the cluster no longer has the session, or the response to an earlier try. */
  | { readonly type: 'expired'; readonly error: RaftError };

/** Throws if another try would fail in the same way. */
export function commandOutcome(server: string, exchange: ExchangeResult): CommandOutcome<CommandResult> {
  return outcomeOf(server, exchange, commandResultIn);
}

/** As `commandOutcome`, for `count` commands. */
export function seriesOutcome(
  server: string,
  exchange: ExchangeResult,
  count: number,
): CommandOutcome<SeriesResult> {
  const outcome = outcomeOf(server, exchange, (_, body) => seriesResultIn(body));
  if (outcome.type !== 'done') return outcome;
  const { results, failure } = outcome.value;
  const what = `${server} answered ${results.length} of ${count} commands.`;
  const partly = { type: 'doubtful', error: outcomeUnknown(what) } as const;
  if (failure === undefined) return results.length === count ? outcome : partly;
  const refused = refusedOutcome(server, failure);
  if (refused === undefined || results.length === 0) return refused ?? outcome;
  // Another session would apply the first commands again.
  return refused.type === 'expired' ? outcome : partly;
}

function outcomeOf<T>(
  server: string,
  exchange: ExchangeResult,
  resultIn: (headers: IncomingHttpHeaders, body: Uint8Array) => T,
): CommandOutcome<T> {
  if (exchange.type === 'failed') {
    if (exchange.cause === 'certificate') throw notTrusted(server, exchange);
    if (!exchange.sent) return { type: 'again', error: notReached(server, exchange) };
    const error = outcomeUnknown(`${server} did not answer: ${exchange.reason}.`);
    if (exchange.cause === 'too-long') throw error;
    return { type: 'doubtful', error };
  }
  const { status, headers, body } = exchange;
  if (status === 200) return { type: 'done', value: resultIn(headers, body) };
  const error = parseErrorBody(body);
  if (error === undefined) {
    if (status < 500) throw noNode(server, status);
    return { type: 'doubtful', error: outcomeUnknown(`${server} answered with HTTP status ${status}.`) };
  }
  const refused = refusedOutcome(server, error);
  if (refused === undefined) throw error;
  return refused;
}

/** Undefined if another try would fail in the same way. */
function refusedOutcome(server: string, error: RaftError): CommandOutcome<never> | undefined {
  if (CERTAINLY_NOT_DONE.has(error.code)) return { type: 'again', error };
  switch (error.code) {
    case 'unexpected':
    case 'outcome-unknown':
      return { type: 'doubtful', error: outcomeAfter(server, error) };
    case 'session-expired':
      return { type: 'expired', error };
    default:
      return undefined;
  }
}

/** Errors of a node that does not lead. The leader has not received the request yet. */
const NOT_ASKED: ReadonlySet<RaftErrorCode> = new Set(['no-leader', 'not-leader', 'stopping']);

/** For requests that change the members or the leader. Throws the leader's errors. */
export function administrationOutcome<T>(
  server: string,
  exchange: ExchangeResult,
  resultIn: (body: Uint8Array) => T,
): Outcome<T> {
  if (exchange.type === 'failed') {
    if (exchange.cause === 'certificate') throw notTrusted(server, exchange);
    if (!exchange.sent) return { type: 'again', error: notReached(server, exchange) };
    throw new RaftError(
      'outcome-unknown',
      `${server} did not answer: ${exchange.reason}. The request may still take effect.`,
      {
        suggestions: ['raft config get   # shows the members, and the progress of a change'],
      },
    );
  }
  if (exchange.status === 200) return { type: 'done', value: resultIn(exchange.body) };
  const error = parseErrorBody(exchange.body);
  if (error === undefined) throw noNode(server, exchange.status);
  if (NOT_ASKED.has(error.code)) return { type: 'again', error };
  throw error.code === 'not-found' ? tooOld(server, error) : error;
}

/** For queries, which are always safe to repeat. Throws if another try would fail in the same way. */
export function queryOutcome(server: string, exchange: ExchangeResult): Outcome<Uint8Array> {
  if (exchange.type === 'failed') {
    if (exchange.cause === 'certificate') throw notTrusted(server, exchange);
    if (exchange.cause === 'too-long') throw new RaftError('too-large', `${server}: ${exchange.reason}.`);
    return { type: 'again', error: notReached(server, exchange) };
  }
  const { status, body } = exchange;
  if (status === 200) return { type: 'done', value: body };
  const error = parseErrorBody(body);
  if (error === undefined) throw noNode(server, status);
  return retryOrThrow(error);
}

/** For the error of a read. Throws it if another try would fail in the same way. */
export function retryOrThrow(error: RaftError): Outcome<never> {
  if (CERTAINLY_NOT_DONE.has(error.code) || error.code === 'outcome-unknown') return { type: 'again', error };
  throw error;
}

/** The error if a node does not know a request. */
function tooOld(server: string, cause: RaftError): RaftError {
  return new RaftError('unsupported', `${server} has an older version of raft. Nothing was changed.`, {
    suggestions: ['raft status   # shows the version of each node'],
    cause,
  });
}

/** Returns the error for a request that certainly had no effect, by the cause of its failure. */
export function notReached(server: string, failure: Extract<ExchangeResult, { type: 'failed' }>): RaftError {
  const { cause, reason } = failure;
  if (cause === 'certificate') return notTrusted(server, failure);
  return cause === 'cluster' ? new OtherClusterError(server, reason) : unreachable(server, reason);
}

export function unreachable(server: string, reason: string): RaftError {
  return new RaftError('unreachable', `${server} does not answer: ${reason}.`, {
    suggestions: ['raft status   # shows which nodes are down'],
  });
}

/** A failed TLS connection. `reason` is a clause about the server, and `code` the code of the error in Node. */
type TlsFailure = Pick<Extract<ExchangeResult, { type: 'failed' }>, 'reason' | 'code'>;

/** The error if a TLS connection could not be made. */
export function notTrusted(server: string, failure: TlsFailure): RaftError {
  const { why, suggestions } = certificateTrouble(failure);
  return new RaftError('not-permitted', `Could not connect to ${server}: ${why}.`, { suggestions });
}

function certificateTrouble({ reason, code }: TlsFailure) {
  const cause = classifyTlsError(code);
  // It is unknown which of the two certificates is the wrong one.
  const why =
    cause === 'server-untrusted'
      ? 'its certificate and that of this client are from different authorities'
      : reason;
  if (cause !== 'server-expired')
    return { why, suggestions: ['raft tls --help   # shows and creates certificates'] };
  const today = new Date().toISOString().slice(0, 10);
  return {
    why: `${reason}, by the clock of this machine (${today})`,
    suggestions: [
      'If that date is wrong, set the clock. Otherwise:',
      'raft tls renew   # then copy the new file of the node to its machine',
    ],
  };
}

/** The error if no process listens at any address. */
export function allDown(count: number, cause: RaftError): RaftError {
  if (count === 1) {
    return new RaftError('unreachable', cause.message, {
      suggestions: ['Check the address, and that the node is running.'],
      cause,
    });
  }
  return new RaftError('unreachable', `None of the ${count} nodes answered.`, {
    suggestions: ['Start them: raft cluster start'],
    cause,
  });
}

/** The error if another program answers. */
export function noNode(server: string, status: number): RaftError {
  return new RaftError('unsupported', `The server at ${server} is not a Raft node (HTTP status ${status}).`, {
    suggestions: ['Check the address.'],
  });
}
