// The client sessions of data format 1 (the first release), needed to replay its entries. They run on "log time": the
// sum of the milliseconds that successive leaders have counted, stored in each session entry. A `place` is a
// command's session id and sequence number.

import { INDEX_MAX } from '../../lib/limits.ts';
import type { LogIndex, SessionId } from '../model/brands.ts';
import type { Format1Place } from '../model/format-1.ts';
import type { SessionDecision, SessionLimits, SessionTable, SessionTableState } from './session-table.ts';

/** A client opens a session by reading the log time. Its first command must reach the log within this window. */
const OPEN_WINDOW_MS = 2 * 60_000;

/** A session expires if it is unused for longer than this. */
const EXPIRY_MS = 60 * 60_000;

/** Opens and expires sessions by log time. The `SessionTable`, which must start empty, detects duplicates. */
export class Format1Sessions {
  readonly #table: SessionTable;
  readonly #sessionsMax: number;
  #logTimeMs = 0;
  /** The log time at which each session was last used, least recently used first, as in the table. */
  readonly #lastUsedAtMs = new Map<SessionId, number>();
  /** A lower bound of `#lastUsedAtMs`. Cached, because a `Map`'s first item is slow to find after many deletions. */
  #oldestUsedAtMs = 0;
  /** Sessions that expired, were evicted or failed to open, oldest first. Kept to reject late retries. */
  readonly #closedSessions = new Set<SessionId>();

  constructor(table: SessionTable, { sessionsMax }: Pick<SessionLimits, 'sessionsMax'>) {
    this.#table = table;
    this.#sessionsMax = sessionsMax;
  }

  /** Decides whether to apply the command at `index`. */
  decide(place: Format1Place, index: LogIndex): SessionDecision {
    const { session, logTimeMs } = place;
    this.#logTimeMs = Math.max(this.#logTimeMs, logTimeMs);
    if (this.#hasElapsed(EXPIRY_MS, this.#oldestUsedAtMs)) this.#closeExpired();
    const refusal = this.#lastUsedAtMs.has(session) ? undefined : this.#admitNewSession(place);
    if (refusal !== undefined) return { type: 'refused', refusal: { reason: refusal } };
    this.#lastUsedAtMs.delete(session);
    this.#lastUsedAtMs.set(session, this.#logTimeMs);
    // The table rejects an unknown session with an old `openedAt` index. This one is admitted, so pass a recent index.
    return this.#table.decide({ ...place, openedAt: index - 1 }, index);
  }

  /**
   * Converts the sessions to the current format. `index` is the first entry after those of data format 1.
   *
   * A format 1 client that retries an old command sends a log time as `openedAt`, which the current rules could
   * mistake for a recent log index. So that the table rejects such a retry, the result includes closed sessions,
   * with all their commands marked as acknowledged.
   */
  toTableState(index: LogIndex): SessionTableState {
    const sessions = this.#table.exportState().sessions.map((session) => ({ ...session, lastUsedIndex: index }));
    const freeSlotCount = Math.max(0, this.#sessionsMax - sessions.length);
    const recentlyClosedIds = [...this.#closedSessions].slice(Math.max(0, this.#closedSessions.size - freeSlotCount));
    const closedRecords = recentlyClosedIds.map((id) => ({
      id,
      lastUsedIndex: index,
      acknowledgedBelow: INDEX_MAX + 1,
      cachedResponses: [],
    }));
    return { evictedThroughIndex: index, sessions: [...closedRecords, ...sessions] };
  }

  /** Makes room for a new session, or returns why it cannot open. */
  #admitNewSession({ session, openedAtMs }: Format1Place): 'no-session' | 'sessions-full' | undefined {
    // A client cannot have read a log time that is still in the future.
    if (openedAtMs > this.#logTimeMs || this.#hasElapsed(OPEN_WINDOW_MS, openedAtMs)) {
      this.#markClosed(session);
      return 'no-session';
    }
    if (this.#lastUsedAtMs.size >= this.#sessionsMax) {
      // The first item of the map is the least recently used session.
      const [[, oldestUsedAtMs] = ['', 0]] = this.#lastUsedAtMs;
      if (!this.#hasElapsed(OPEN_WINDOW_MS, oldestUsedAtMs)) return 'sessions-full';
      this.#closeOldest();
    }
    this.#closedSessions.delete(session);
    return undefined;
  }

  #hasElapsed(durationMs: number, sinceMs: number): boolean {
    return this.#logTimeMs - sinceMs > durationMs;
  }

  #closeExpired(): void {
    for (const usedAtMs of this.#lastUsedAtMs.values()) {
      this.#oldestUsedAtMs = usedAtMs;
      if (!this.#hasElapsed(EXPIRY_MS, usedAtMs)) return;
      this.#closeOldest();
    }
    this.#oldestUsedAtMs = this.#logTimeMs;
  }

  #closeOldest(): void {
    const [session] = this.#lastUsedAtMs.keys();
    if (session === undefined) return;
    this.#lastUsedAtMs.delete(session);
    this.#table.evictOldest();
    this.#markClosed(session);
  }

  #markClosed(session: SessionId): void {
    this.#closedSessions.delete(session);
    this.#closedSessions.add(session);
    if (this.#closedSessions.size <= this.#sessionsMax) return;
    const [oldest = session] = this.#closedSessions;
    this.#closedSessions.delete(oldest);
  }
}
