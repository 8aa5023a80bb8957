import type { IncomingHttpHeaders } from 'node:http';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { createApplyError, RaftError, toRaftError } from '../../lib/errors.ts';
import { HEADERS } from '../../net/http/paths.ts';
import { isCallerName } from '../../net/tls/roles.ts';
import { logIndex, parseSessionId, term } from '../../raft/model/brands.ts';
import { type SessionPlace, validateSessionPlace } from '../../raft/model/session-command.ts';
import type { CommandResult } from '../../raft/service.ts';

const ALL = [HEADERS.session, HEADERS.sequence, HEADERS.acknowledged, HEADERS.sessionOpened] as const;

export function sessionHeaders(place: SessionPlace): Readonly<Record<string, string>> {
  return {
    [HEADERS.session]: place.session,
    [HEADERS.sequence]: String(place.sequence),
    [HEADERS.acknowledged]: String(place.acknowledgedBelow),
    [HEADERS.sessionOpened]: String(place.openedAt),
  };
}

/**
 * Reads a command's place in its session; undefined if it has no session headers. Throws a `RaftError` (`bad-request`)
 * if they are incomplete or invalid. To ignore them would be wrong, because the command could then be applied twice.
 */
export function sessionPlaceIn(headers: IncomingHttpHeaders): SessionPlace | undefined {
  if (ALL.every((name) => headers[name] === undefined)) return undefined;
  const id = headers[HEADERS.session];
  const session = typeof id === 'string' ? parseSessionId(id) : undefined;
  if (session === undefined) throw malformed(`${HEADERS.session} is not 32 lower-case hexadecimal digits`);
  const place = {
    session,
    sequence: countIn(headers, HEADERS.sequence),
    acknowledgedBelow: countIn(headers, HEADERS.acknowledged),
    openedAt: countIn(headers, HEADERS.sessionOpened),
  };
  const problem = validateSessionPlace(place);
  if (problem !== undefined) throw malformed(problem);
  return place;
}

function countIn(headers: IncomingHttpHeaders, name: string): number {
  const text = headers[name];
  if (typeof text !== 'string' || !/^(0|[1-9][0-9]{0,15})$/.test(text))
    throw malformed(`${name} is not a decimal integer`);
  return Number(text);
}

function malformed(what: string): RaftError {
  return new RaftError('bad-request', `The session headers of the command are invalid: ${what}.`, {
    suggestions: [`Send all of ${ALL.join(', ')}, or none of them.`],
  });
}

/** The header with the name of a client, for a request that a node forwards. */
export function callerHeader(name: string): Readonly<Record<string, string>> {
  return { [HEADERS.caller]: Buffer.from(name).toString('base64url') };
}

/** The name in such a header; undefined if it is not valid. */
export function callerInHeader(header: string): string | undefined {
  const name = tryDecodeUtf8(Buffer.from(header, 'base64url'));
  return name !== undefined && isCallerName(name) ? name : undefined;
}

/**
 * Reads a node's response to a command. Throws `outcome-unknown` if the headers with the index and term are missing.
 */
export function commandResultIn(headers: IncomingHttpHeaders, response: Uint8Array): CommandResult {
  const index = numberIn(headers[HEADERS.index]);
  const entryTerm = numberIn(headers[HEADERS.term]);
  if (index === undefined || entryTerm === undefined)
    throw outcomeUnknown('The response is not from a Raft node.');
  return { index: logIndex(index), term: term(entryTerm), response };
}

/** The error for a command that was sent but not answered. `what` is a sentence that gives the reason. */
export function outcomeUnknown(what: string): RaftError {
  return new RaftError('outcome-unknown', `${what} The command may have been applied.`, {
    suggestions: ['Check whether it was applied before you send it again.'],
  });
}

/**
 * The error to report if `who` returned `error` for a command. After an unexpected failure, the command may already be
 * in the log. It certainly is if the state machine failed.
 */
export function outcomeAfter(who: string, error: RaftError): RaftError {
  if (error.code === 'machine-error') return createApplyError(error);
  return error.code === 'unexpected' ? outcomeUnknown(`${who} failed: ${error.message}`) : error;
}

/**
 * The error to send to the client of a command. If `apply` failed, that is the cause: clients would send the command
 * again after `outcome-unknown`, and every server fails in the same way.
 */
export function errorToSend(error: unknown): RaftError {
  const failure = toRaftError(error);
  const { cause } = failure;
  return cause instanceof RaftError && cause.code === 'machine-error' ? cause : failure;
}

function numberIn(header: string | readonly string[] | undefined): number | undefined {
  if (typeof header !== 'string' || !/^[0-9]+$/.test(header)) return undefined;
  const value = Number(header);
  return Number.isSafeInteger(value) ? value : undefined;
}
