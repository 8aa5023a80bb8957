import { DENIAL_CAUSES, type Denial } from '../../lib/denial.ts';
import {
  type Backlog,
  BacklogError,
  ChangeInProgressError,
  isRaftErrorCode,
  type LeaderHint,
  type PendingMembers,
  RaftError,
  type RaftErrorCode,
} from '../../lib/errors.ts';
import { getField, tryParseJsonBytes } from './json.ts';

/** The JSON body of every error response to a client. */
export interface ErrorBody {
  readonly error: {
    readonly code: RaftErrorCode;
    readonly message: string;
    readonly suggestions: readonly string[];
    readonly leader?: { readonly id: string; readonly url?: string };
    readonly denial?: Denial;
    readonly pending?: PendingMembers;
    readonly backlog?: Backlog;
  };
}

/** A `not-permitted` error with a machine-readable `denial`, so that the caller need not parse the message. */
export class DeniedError extends RaftError {
  /** Undefined if no `DenialCause` applies, for example if the caller's role is too low. */
  readonly denial: Denial | undefined;

  constructor(message: string, denial: Denial | undefined, suggestions: readonly string[] = []) {
    super('not-permitted', message, { suggestions });
    this.denial = denial;
  }
}

/** Parses `errorObject.denial`. Returns undefined if it is missing, or has a cause that this release does not know. */
export function parseDenial(errorObject: unknown): Denial | undefined {
  const denial = getField(errorObject, 'denial');
  const cause = DENIAL_CAUSES.find((knownCause) => knownCause === getField(denial, 'cause'));
  // `limitMs` is the Unix time at which the rejected certificate expired or becomes valid.
  const limitMs = getField(denial, 'limitMs');
  const isValidTime = typeof limitMs === 'number' && !Number.isNaN(new Date(limitMs).getTime());
  return cause && { cause, ...(isValidTime && { limitMs }) };
}

/** Parses the error in a node's response. Returns undefined if the body is malformed or its code is unknown. */
export function parseErrorBody(body: Uint8Array): RaftError | undefined {
  const error = getField(tryParseJsonBytes(body), 'error');
  const code = getField(error, 'code');
  const message = getField(error, 'message');
  if (typeof code !== 'string' || typeof message !== 'string' || !isRaftErrorCode(code)) return undefined;
  const suggestions = getField(error, 'suggestions');
  const leader = parseLeaderHint(getField(error, 'leader'));
  const options = {
    suggestions: Array.isArray(suggestions) ? suggestions.filter((line) => typeof line === 'string') : [],
    ...(leader === undefined ? {} : { leader }),
  };
  const [entries, throughIndex] = ['entries', 'throughIndex'].map((key) => getField(getField(error, 'backlog'), key));
  if (typeof entries === 'number' && typeof throughIndex === 'number')
    return new BacklogError(message, { entries, throughIndex }, options);
  const pending = code === 'change-in-progress' ? parsePendingMembers(getField(error, 'pending')) : undefined;
  return pending ? new ChangeInProgressError(message, pending, options) : new RaftError(code, message, options);
}

function parsePendingMembers(value: unknown): PendingMembers | undefined {
  const [voters, learners] = [getField(value, 'voters'), getField(value, 'learners')];
  if (!Array.isArray(voters) || !Array.isArray(learners)) return undefined;
  const toMember = (member: unknown) => {
    const url = getField(member, 'url');
    return { id: String(getField(member, 'id')), url: typeof url === 'string' ? url : null };
  };
  return { voters: voters.map(toMember), learners: learners.map(toMember) };
}

function parseLeaderHint(value: unknown): LeaderHint | undefined {
  const id = getField(value, 'id');
  const url = getField(value, 'url');
  if (typeof id !== 'string') return undefined;
  return typeof url === 'string' ? { id, url } : { id };
}
