// The HTTP headers of a command and its response, and the errors that show whether it may have been applied.

import type { IncomingHttpHeaders } from 'node:http';
import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { isValidCallerName } from '../../lib/caller-name.ts';
import { createApplyError, RaftError, toRaftError } from '../../lib/errors.ts';
import { HEADERS, PATHS } from '../../net/http/paths.ts';
import { logIndex, parseSessionId, term } from '../../raft/model/brands.ts';
import { type SessionPlace, validateSessionPlace } from '../../raft/model/session-command.ts';
import type { CommandResult } from '../../raft/service.ts';

const SESSION_HEADERS = [HEADERS.session, HEADERS.sequence, HEADERS.acknowledged, HEADERS.sessionOpened] as const;

/** `place` holds a command's session id and sequence number, which the cluster uses to detect retries. */
export function buildSessionHeaders(place: SessionPlace): Readonly<Record<string, string>> {
  return {
    [HEADERS.session]: place.session,
    [HEADERS.sequence]: String(place.sequence),
    [HEADERS.acknowledged]: String(place.acknowledgedBelow),
    [HEADERS.sessionOpened]: String(place.openedAt),
  };
}

/**
 * Parses a command's session headers; returns undefined if it has none. Throws `bad-request` if they are incomplete
 * or invalid: ignoring them could apply the command twice.
 */
export function parseSessionHeaders(headers: IncomingHttpHeaders): SessionPlace | undefined {
  if (SESSION_HEADERS.every((name) => headers[name] === undefined)) return undefined;
  const sessionHeader = headers[HEADERS.session];
  const session = typeof sessionHeader === 'string' ? parseSessionId(sessionHeader) : undefined;
  if (session === undefined)
    throw createSessionHeaderError(`${HEADERS.session} is not 32 lower-case hexadecimal digits`);
  const place = {
    session,
    sequence: requireIntegerHeader(headers, HEADERS.sequence),
    acknowledgedBelow: requireIntegerHeader(headers, HEADERS.acknowledged),
    openedAt: requireIntegerHeader(headers, HEADERS.sessionOpened),
  };
  const problem = validateSessionPlace(place);
  if (problem !== undefined) throw createSessionHeaderError(problem);
  return place;
}

/** Like `parseSessionHeaders`, but also throws if there are none. */
export function requireSessionHeaders(headers: IncomingHttpHeaders): SessionPlace {
  const place = parseSessionHeaders(headers);
  if (place !== undefined) return place;
  throw new RaftError('bad-request', 'The session headers of the command are missing.', {
    suggestions: [`Send a command without a session to ${PATHS.command}.`],
  });
}

function requireIntegerHeader(headers: IncomingHttpHeaders, name: string): number {
  const text = headers[name];
  if (typeof text !== 'string' || !/^(0|[1-9][0-9]{0,15})$/.test(text))
    throw createSessionHeaderError(`${name} is not a decimal integer`);
  return Number(text);
}

function createSessionHeaderError(problem: string): RaftError {
  return new RaftError('bad-request', `The session headers of the command are invalid: ${problem}.`, {
    suggestions: [`Send all of ${SESSION_HEADERS.join(', ')}, or none of them.`],
  });
}

/** Builds the header that names the original client of a forwarded request. */
export function buildCallerHeader(name: string): Readonly<Record<string, string>> {
  return { [HEADERS.caller]: Buffer.from(name).toString('base64url') };
}

/** Returns the client name in a `raft-caller` header, or undefined if the header is invalid. */
export function parseCallerHeader(header: string): string | undefined {
  const name = tryDecodeUtf8(Buffer.from(header, 'base64url'));
  return name !== undefined && isValidCallerName(name) ? name : undefined;
}

/** Parses a node's response to a command. Throws `outcome-unknown` if the index or term header is missing. */
export function parseCommandResponse(headers: IncomingHttpHeaders, response: Uint8Array): CommandResult {
  const index = parseIntegerHeader(headers[HEADERS.index]);
  const entryTerm = parseIntegerHeader(headers[HEADERS.term]);
  if (index === undefined || entryTerm === undefined)
    throw createOutcomeUnknownError('The response is not from a Raft node.');
  return { index: logIndex(index), term: term(entryTerm), response };
}

/** Creates the error for a command that was sent but got no response. `reason` is a full sentence. */
export function createOutcomeUnknownError(reason: string): RaftError {
  return new RaftError('outcome-unknown', `${reason} The command may have been applied.`, {
    suggestions: ['Check whether it was applied before you send it again.'],
  });
}

/**
 * Converts a node's error for a command into the error to report. Two codes become `outcome-unknown`: after
 * `unexpected` the command may be in the log, and after `machine-error` it certainly is.
 */
export function toCommandOutcomeError(nodeLabel: string, error: RaftError): RaftError {
  if (error.code === 'machine-error') return createApplyError(error);
  return error.code === 'unexpected' ? createOutcomeUnknownError(`${nodeLabel} failed: ${error.message}`) : error;
}

/**
 * Returns the error to send to a command's client. If `apply` threw, `error` is an `outcome-unknown` caused by a
 * `machine-error`. Only the cause is sent: the client would retry an `outcome-unknown` in vain on every server.
 */
export function unwrapMachineError(error: unknown): RaftError {
  const failure = toRaftError(error);
  const { cause } = failure;
  return cause instanceof RaftError && cause.code === 'machine-error' ? cause : failure;
}

function parseIntegerHeader(header: string | readonly string[] | undefined): number | undefined {
  if (typeof header !== 'string' || !/^[0-9]+$/.test(header)) return undefined;
  const value = Number(header);
  return Number.isSafeInteger(value) ? value : undefined;
}
