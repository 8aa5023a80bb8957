import type { IncomingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import type { Denial } from '../../lib/denial.ts';
import type { Identity } from '../tls/credentials.ts';
import { type Caller, callerIn, includesRole, type Role } from '../tls/roles.ts';
import { callerInToken, type TokenCaller } from '../tls/token.ts';
import { validityOf } from '../tls/validity.ts';
import { DeniedError } from './error-body.ts';
import type { AnyRoute, Route } from './route.ts';
import type { TlsOptions } from './tls-connections.ts';

/** More signed tokens than this are verified again. */
const TOKENS_MAX = 1_000;

const UNTRUSTED: Denial = { cause: 'client-untrusted' };

/** The requested path and the role that it needs; null if no role is needed. */
export type AccessTarget = Pick<AnyRoute, 'path' | 'role'> &
  Partial<Pick<Route, 'asksForToken'>> & { readonly method: string };

/** The caller of a route with `asksForToken` is not known: it has no certificate or token that is valid here. */
export class TokenMissingError extends DeniedError {}

/** Authorizes every request before its route runs. Without TLS, every request is allowed. */
export class Authorizer {
  readonly #tls: TlsOptions | undefined;
  /** The callers of TLS connections, by their certificates; null without a valid one. */
  readonly #certified = new WeakMap<Socket, Caller | null>();
  /** Signed tokens. Cached, because verifying a signature takes as long as a command. */
  readonly #tokens = new Map<string, TokenCaller>();
  /** The identity that verified them. */
  #identity: Identity | undefined;

  constructor(tls: TlsOptions | undefined) {
    this.#tls = tls;
  }

  /** Checks the certificate of a new connection. */
  connected(socket: TLSSocket): void {
    const subject = socket.authorized ? socket.getPeerCertificate().subject : undefined;
    this.#certified.set(socket, callerIn({ ...subject }) ?? null);
  }

  /** Returns the caller of a request; undefined without TLS. Throws `not-permitted` if its role is not enough. */
  authorize(
    socket: Socket,
    headers: IncomingHttpHeaders,
    { method, path, role, asksForToken }: AccessTarget,
  ): Caller | undefined {
    const certified = this.#certified.get(socket);
    if (certified === undefined && (this.#tls === undefined || this.#tls.acceptsPlain)) return undefined;
    const token = /^Bearer +(.+)$/i.exec(headers.authorization ?? '')?.[1];
    const signed = token === undefined ? undefined : this.#signed(token);
    const bearer = signed !== undefined && signed.expiresMs > Date.now() ? signed : undefined;
    const caller = token === undefined ? (certified ?? undefined) : bearer;
    if (role === null || (caller !== undefined && includesRole(caller.role, role))) return caller;
    const { what, suggestion, denial }: CallerProblem =
      caller !== undefined
        ? { what: `${caller.name} has the role ${caller.role}`, suggestion: issueFor(role) }
        : token !== undefined
          ? tokenProblem(signed, role)
          : certificateProblem(socket, role);
    const message = `${what}, and ${method} ${path} needs the role ${role}.`;
    if (caller === undefined && asksForToken === true)
      throw new TokenMissingError(message, denial, [suggestion]);
    throw new DeniedError(message, denial, [suggestion]);
  }

  /** The content of a token; undefined if no trusted authority has signed it. It may have expired. */
  #signed(token: string): TokenCaller | undefined {
    const identity = this.#tls?.credentials.identity;
    if (identity !== this.#identity || this.#tokens.size >= TOKENS_MAX) this.#tokens.clear();
    this.#identity = identity;
    const signed = this.#tokens.get(token) ?? callerInToken(token, identity?.roots ?? []);
    if (signed !== undefined) this.#tokens.set(token, signed);
    return signed;
  }
}

/** Why a request does not have the role that it needs. */
export interface CallerProblem {
  /** A clause about the caller. */
  readonly what: string;
  readonly suggestion: string;
  readonly denial?: Denial;
}

/** The command that creates a certificate with a role. */
function issueFor(role: Role): string {
  return role === 'peer' ? 'raft tls issue --node ID' : `raft tls issue NAME --role ${role}`;
}

/** `signed` is the content of the token if an authority that this node trusts has signed it. */
function tokenProblem(signed: TokenCaller | undefined, needed: Role): CallerProblem {
  const suggestion = `${issueFor(needed)}${needed === 'peer' ? '' : ' --token'}`;
  if (signed !== undefined)
    return { ...describeExpiry(`The token of ${signed.name}`, signed.expiresMs), suggestion };
  return { what: 'The token is not from an authority that this node trusts', suggestion, denial: UNTRUSTED };
}

/** What is wrong with the certificate of a connection, or that it has none. */
function certificateProblem(socket: Socket, needed: Role): CallerProblem {
  const suggestion = issueFor(needed);
  const tls = socket instanceof TLSSocket ? socket : undefined;
  const certificate = tls?.getPeerX509Certificate();
  if (certificate === undefined) return { what: 'The request has no certificate or token', suggestion };
  const { subject } = certificate.toLegacyObject();
  const whose = `The certificate of ${callerIn({ ...subject })?.name ?? 'the client'}`;
  const { startsMs, endsMs } = validityOf(certificate);
  const nowMs = Date.now();
  if (endsMs < nowMs)
    return {
      ...describeExpiry(whose, endsMs),
      suggestion: 'raft tls renew   # if that clock is right; then copy the new file over the old one',
    };
  if (startsMs > nowMs)
    return {
      what: `${whose} is not valid before ${timeOf(startsMs)}`,
      suggestion: `Check the clocks: the clock of the node shows ${timeOf(nowMs)}.`,
      denial: { cause: 'client-not-yet-valid', limitMs: startsMs },
    };
  if (tls?.authorized === true) return { what: `${whose} does not name a role`, suggestion };
  // The type is wrong: Node has the code here, not an error.
  return String(tls?.authorizationError) === 'INVALID_PURPOSE'
    ? { what: `${whose} is not for clients (clientAuth)`, suggestion }
    : { what: `${whose} is not from an authority that this node trusts`, suggestion, denial: UNTRUSTED };
}

/** Describes an expiry with the date on this node, because the clock of the node can be the one that is wrong. */
function describeExpiry(what: string, endedMs: number): Omit<CallerProblem, 'suggestion'> {
  return {
    what: `${what} expired on ${dayOf(endedMs)}, by the clock of the node (${dayOf(Date.now())})`,
    denial: { cause: 'client-expired', limitMs: endedMs },
  };
}

function dayOf(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}

function timeOf(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}
