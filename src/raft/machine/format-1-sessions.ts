// The client sessions of the first release (data format 1), needed to replay its entries. A `place` is a command's
// position in its session: the session id and a sequence number.

import { INDEX_MAX } from '../../lib/limits.ts';
import type { LogIndex, SessionId } from '../model/brands.ts';
import type { Format1Place } from '../model/format-1.ts';
import type { SessionDecision, SessionLimits, SessionTable, SessionTableState } from './session-table.ts';

/**
 * A client reads the log time (the clock in the entries) to open a session. Its first command must follow within this
 * time.
 */
const OPEN_WINDOW_MS = 2 * 60_000;

/** A session expires if it is unused for longer than this. */
const EXPIRY_MS = 60 * 60_000;

/**
 * Applies the session rules of data format 1, in which sessions open and expire by log time (the timestamps in the
 * entries). All other decisions are left to a `SessionTable`, which starts empty.
 */
export class Format1Sessions {
  readonly #table: SessionTable;
  readonly #sessionsMax: number;
  #logTimeMs = 0;
  /** The log time at which each session was last used, least recently used first, as in the table. */
  readonly #lastUsedMs = new Map<SessionId, number>();
  /**
   * A lower bound of the times in `#lastUsedMs`. Cached, because finding the first item of a `Map` is slow after many
   * deletions.
   */
  #oldestUsedMs = 0;
  /** Sessions that must not reopen, oldest first. */
  readonly #closedSessions = new Set<SessionId>();

  constructor(table: SessionTable, { sessionsMax }: Pick<SessionLimits, 'sessionsMax'>) {
    this.#table = table;
    this.#sessionsMax = sessionsMax;
  }

  /** See `SessionTable.decide`. */
  decide(place: Format1Place, index: LogIndex): SessionDecision {
    const { session, logTimeMs } = place;
    this.#logTimeMs = Math.max(this.#logTimeMs, logTimeMs);
    if (this.#hasElapsed(EXPIRY_MS, this.#oldestUsedMs)) this.#closeExpired();
    const refusal = this.#lastUsedMs.has(session) ? undefined : this.#tryOpen(place);
    if (refusal !== undefined) return { type: 'refused', refusal: { reason: refusal } };
    this.#lastUsedMs.delete(session);
    this.#lastUsedMs.set(session, this.#logTimeMs);
    // The time rules have admitted this session, so give it an `openedAt` (a log index) that the table always accepts.
    return this.#table.decide({ ...place, openedAt: index - 1 }, index);
  }

  /**
   * Returns the table state to continue with at `index`, the first entry after those of data format 1. The current
   * rules compare indexes, but a format 1 client that retries an old command sends a log time, which may look like a
   * recent index. So the state also includes the closed sessions, as if their clients had acknowledged every command.
   */
  toTableState(index: LogIndex): SessionTableState {
    const sessions = this.#table
      .exportState()
      .sessions.map((session) => ({ ...session, lastUsedIndex: index }));
    const freeCount = Math.max(0, this.#sessionsMax - sessions.length);
    const recentlyClosedIds = [...this.#closedSessions].slice(
      Math.max(0, this.#closedSessions.size - freeCount),
    );
    const closedRecords = recentlyClosedIds.map((id) => ({
      id,
      lastUsedIndex: index,
      acknowledgedBelow: INDEX_MAX + 1,
      cachedResponses: [],
    }));
    return { evictedThroughIndex: index, sessions: [...closedRecords, ...sessions] };
  }

  /** Makes room for a new session, or returns why it cannot open. */
  #tryOpen({ session, openedAtMs }: Format1Place): 'no-session' | 'sessions-full' | undefined {
    // A client cannot have read a log time that is still in the future.
    if (openedAtMs > this.#logTimeMs || this.#hasElapsed(OPEN_WINDOW_MS, openedAtMs)) {
      this.#markClosed(session);
      return 'no-session';
    }
    if (this.#lastUsedMs.size >= this.#sessionsMax) {
      // The first item of the map is the least recently used session.
      const [[, oldestUsedMs] = ['', 0]] = this.#lastUsedMs;
      if (!this.#hasElapsed(OPEN_WINDOW_MS, oldestUsedMs)) return 'sessions-full';
      this.#closeOldest();
    }
    this.#closedSessions.delete(session);
    return undefined;
  }

  #hasElapsed(durationMs: number, sinceMs: number): boolean {
    return this.#logTimeMs - sinceMs > durationMs;
  }

  #closeExpired(): void {
    for (const usedMs of this.#lastUsedMs.values()) {
      this.#oldestUsedMs = usedMs;
      if (!this.#hasElapsed(EXPIRY_MS, usedMs)) return;
      this.#closeOldest();
    }
    this.#oldestUsedMs = this.#logTimeMs;
  }

  #closeOldest(): void {
    const [session] = this.#lastUsedMs.keys();
    if (session === undefined) return;
    this.#lastUsedMs.delete(session);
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
