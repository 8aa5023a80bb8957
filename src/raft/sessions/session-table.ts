import { assert, requirePresent } from '../../lib/assert.ts';
import {
  ALL_SESSIONS_RESPONSE_BYTES_MAX,
  SESSION_COMMANDS_MAX,
  SESSION_RESPONSE_BYTES_MAX,
  SESSIONS_MAX,
} from '../../lib/limits.ts';
import { type Linked, LinkedList } from '../../lib/linked-list.ts';
import { INDEX_ZERO, type LogIndex, type SessionId, type Term } from '../model/brands.ts';
import type { SessionPlace } from '../model/session-command.ts';

/** The size limits of a session table. They must be the same on all nodes of a cluster, or their states diverge. */
export interface SessionLimits {
  readonly sessionsMax: number;
  readonly commandsPerSessionMax: number;
  readonly responseBytesPerSessionMax: number;
  readonly totalResponseBytesMax: number;
}

export const SESSION_LIMITS: SessionLimits = {
  sessionsMax: SESSIONS_MAX,
  commandsPerSessionMax: SESSION_COMMANDS_MAX,
  responseBytesPerSessionMax: SESSION_RESPONSE_BYTES_MAX,
  totalResponseBytesMax: ALL_SESSIONS_RESPONSE_BYTES_MAX,
};

/** The entry that was applied for a sequence number, and the state machine's response to it. */
export interface CachedResponse {
  readonly sequence: number;
  readonly index: LogIndex;
  readonly term: Term;
  /** Null if the response was dropped to save memory. The table still knows that the command was applied. */
  readonly response: Uint8Array | null;
}

/** One client's session, as plain data. */
export interface SessionRecord {
  readonly id: SessionId;
  /** The log index of the session's latest command. */
  readonly lastUsedIndex: LogIndex;
  /** The client has received the responses to all lower sequence numbers. */
  readonly acknowledgedBelow: number;
  /** The unacknowledged responses, in the order in which their commands were applied. */
  readonly cachedResponses: readonly CachedResponse[];
}

/** A session table as plain data, for snapshots. */
export interface SessionTableState {
  /** The highest `lastUsedIndex` of all evicted sessions; 0 if none was evicted. */
  readonly evictedThroughIndex: LogIndex;
  /** Least recently used first. */
  readonly sessions: readonly SessionRecord[];
}

/** Why a command in a session was rejected. An earlier attempt of the same command may still have been applied. */
export type SessionRefusal =
  /** The session is unknown, and may have been evicted. The client must open a new one. */
  | { readonly reason: 'no-session' }
  /** The client has already acknowledged the response to this sequence number. */
  | { readonly reason: 'acknowledged' }
  /** The command was applied as this entry, but its response was dropped. */
  | { readonly reason: 'answer-dropped'; readonly index: LogIndex; readonly term: Term }
  /** The table is full. Occurs only for entries of the first release (data format 1). */
  | { readonly reason: 'sessions-full' }
  // The session has too many unacknowledged commands.
  | { readonly reason: 'commands-full' };

export type SessionDecision =
  /** Apply the command, then call `recordResponse`. */
  | { readonly type: 'apply' }
  /** The command was applied as this entry, with this response. `decide` returns this for a retried command. */
  | { readonly type: 'answered'; readonly index: LogIndex; readonly term: Term; readonly response: Uint8Array }
  | { readonly type: 'refused'; readonly refusal: SessionRefusal };

/** The mutable, in-memory form of a `SessionRecord`. `cachedResponses` is keyed by sequence number. */
interface Session extends Linked<Session> {
  readonly id: SessionId;
  lastUsedIndex: LogIndex;
  acknowledgedBelow: number;
  readonly cachedResponses: Map<number, StoredResponse>;
  responseBytes: number;
}

/** The in-memory form of a `CachedResponse`, with a reference to its session. */
interface StoredResponse extends CachedResponse, Linked<StoredResponse> {
  readonly session: Session;
  response: Uint8Array | null;
}

/**
 * The client sessions (§8; dissertation 6.3): which commands were applied, and their responses. The table is
 * replicated state, so every node makes the same decisions from the same entries. Each command carries its `place`:
 * its session, its sequence number, and `openedAt`, the log index at which the client opened the session.
 *
 * If the table is full, a new session evicts the least recently used one. An unknown session with an `openedAt` below
 * `evictedThroughIndex` is rejected, so a delayed duplicate cannot reopen an evicted session. The rule also rejects a
 * new session, but only if `sessionsMax` other sessions were used between its opening and its first command.
 */
export class SessionTable {
  readonly #limits: SessionLimits;
  readonly #sessions = new Map<SessionId, Session>();
  readonly #sessionsByLastUse = new LinkedList<Session>();
  /** The responses that have not been dropped, oldest first. */
  readonly #retainedResponses = new LinkedList<StoredResponse>();
  #totalResponseBytes = 0;
  #evictedThroughIndex: LogIndex;

  constructor(
    limits: SessionLimits,
    initialState: SessionTableState = { evictedThroughIndex: INDEX_ZERO, sessions: [] },
  ) {
    this.#limits = limits;
    this.#evictedThroughIndex = initialState.evictedThroughIndex;
    for (const record of initialState.sessions) this.#addSession(record);
    // Responses were loaded session by session. Restore their overall age order, which is log order.
    const byAge = this.#retainedResponses.toArray().sort((a, b) => a.index - b.index);
    for (const cached of byAge) this.#retainedResponses.append(cached);
  }

  /** Decides what to do with the command at a log index. If the result is `apply`, call `recordResponse` next. */
  decide(place: SessionPlace, index: LogIndex): SessionDecision {
    const session = this.#sessions.get(place.session) ?? this.#open(place, index);
    if (session === undefined) return toRefusedDecision({ reason: 'no-session' });
    session.lastUsedIndex = index;
    this.#sessionsByLastUse.append(session);
    return this.#decideForSession(session, place);
  }

  /** Whether the table remembers that it has applied the command. Unlike `decide`, it changes nothing. */
  hasApplied({ session, sequence }: SessionPlace): boolean {
    return this.#sessions.get(session)?.cachedResponses.has(sequence) === true;
  }

  /** Records the response to a command for which `decide` returned `apply`. */
  recordResponse(
    place: Pick<SessionPlace, 'session' | 'sequence'>,
    { index, term }: Omit<CachedResponse, 'sequence' | 'response'>,
    response: Uint8Array,
  ): void {
    const session = requirePresent(this.#sessions.get(place.session), 'the session of an applied command');
    assert(!session.cachedResponses.has(place.sequence), 'A sequence number was applied twice:', place.sequence);
    // Copy the response: the state machine may reuse its buffer, and a view would keep the entire buffer in memory.
    this.#addResponse(session, { index, term, sequence: place.sequence, response: new Uint8Array(response) });
    this.#enforceByteLimits(session);
  }

  exportState(): SessionTableState {
    const sessions = this.#sessionsByLastUse
      .toArray()
      .map(({ id, lastUsedIndex, acknowledgedBelow, cachedResponses }) => ({
        id,
        lastUsedIndex,
        acknowledgedBelow,
        cachedResponses: [...cachedResponses.values()],
      }));
    return { evictedThroughIndex: this.#evictedThroughIndex, sessions };
  }

  evictOldest(): void {
    const session = this.#sessionsByLastUse.oldest;
    if (session === undefined) return;
    for (const cached of session.cachedResponses.values()) this.#dropResponseBody(cached);
    this.#sessions.delete(session.id);
    this.#sessionsByLastUse.remove(session);
    this.#evictedThroughIndex = session.lastUsedIndex;
  }

  /** Opens a session for a command. Returns undefined if the command may belong to an evicted session. */
  #open({ session: id, openedAt }: SessionPlace, index: LogIndex): Session | undefined {
    // `openedAt >= index` is invalid: the client cannot have seen an index that did not exist yet.
    if (openedAt < this.#evictedThroughIndex || openedAt >= index) return undefined;
    if (this.#sessions.size >= this.#limits.sessionsMax) this.evictOldest();
    return this.#addSession({ id, lastUsedIndex: index, acknowledgedBelow: 1, cachedResponses: [] });
  }

  #decideForSession(session: Session, { sequence, acknowledgedBelow }: SessionPlace): SessionDecision {
    this.#acknowledge(session, acknowledgedBelow);
    if (sequence < session.acknowledgedBelow) return toRefusedDecision({ reason: 'acknowledged' });
    const cached = session.cachedResponses.get(sequence);
    if (cached === undefined) {
      const hasTooManyUnacknowledged = sequence >= session.acknowledgedBelow + this.#limits.commandsPerSessionMax;
      return hasTooManyUnacknowledged ? toRefusedDecision({ reason: 'commands-full' }) : { type: 'apply' };
    }
    const { index, term, response } = cached;
    if (response === null) return toRefusedDecision({ reason: 'answer-dropped', index, term });
    return { type: 'answered', index, term, response };
  }

  #acknowledge(session: Session, acknowledgedBelow: number): void {
    const firstUnacknowledged = session.acknowledgedBelow;
    if (acknowledgedBelow <= firstUnacknowledged) return;
    session.acknowledgedBelow = acknowledgedBelow;
    // A session caches at most `commandsPerSessionMax` consecutive sequence numbers, so the loop can stop there.
    const end = Math.min(acknowledgedBelow, firstUnacknowledged + this.#limits.commandsPerSessionMax);
    for (let sequence = firstUnacknowledged; sequence < end; sequence++) {
      const cached = session.cachedResponses.get(sequence);
      if (cached === undefined) continue;
      this.#dropResponseBody(cached);
      session.cachedResponses.delete(sequence);
    }
  }

  /** Drops the oldest responses until the session and the table are within their limits. */
  #enforceByteLimits(session: Session): void {
    const { responseBytesPerSessionMax, totalResponseBytesMax } = this.#limits;
    if (session.responseBytes > responseBytesPerSessionMax) {
      for (const cached of session.cachedResponses.values()) {
        this.#dropResponseBody(cached);
        if (session.responseBytes <= responseBytesPerSessionMax) break;
      }
    }
    while (this.#totalResponseBytes > totalResponseBytesMax)
      this.#dropResponseBody(requirePresent(this.#retainedResponses.oldest, 'a retained response'));
  }

  #dropResponseBody(cached: StoredResponse): void {
    const length = cached.response?.length ?? 0;
    cached.session.responseBytes -= length;
    this.#totalResponseBytes -= length;
    cached.response = null;
    this.#retainedResponses.remove(cached);
  }

  #addSession({ id, lastUsedIndex, acknowledgedBelow, cachedResponses }: SessionRecord): Session {
    const session = {
      id,
      lastUsedIndex,
      acknowledgedBelow,
      cachedResponses: new Map(),
      responseBytes: 0,
      older: undefined,
      newer: undefined,
    };
    this.#sessions.set(id, session);
    this.#sessionsByLastUse.append(session);
    for (const cached of cachedResponses) this.#addResponse(session, cached);
    return session;
  }

  #addResponse(session: Session, { sequence, index, term, response }: CachedResponse): void {
    const cached = { session, sequence, index, term, response, older: undefined, newer: undefined };
    session.cachedResponses.set(sequence, cached);
    if (response === null) return;
    session.responseBytes += response.length;
    this.#totalResponseBytes += response.length;
    this.#retainedResponses.append(cached);
  }
}

function toRefusedDecision(refusal: SessionRefusal): SessionDecision {
  return { type: 'refused', refusal };
}

/** The state machine's response and the entry that produced it, or why a committed command was not applied. */
export type ApplyResult = Exclude<SessionDecision, { readonly type: 'apply' }>;
