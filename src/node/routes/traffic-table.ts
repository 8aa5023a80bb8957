import { rankClients } from '../../client/protocol/client-load.ts';
import type { ClientLoad, ClientTraffic } from '../../client/protocol/schema.ts';
import { SECOND_MS } from '../../lib/time.ts';
import { getField } from '../../net/http/json.ts';
import type { Clock } from '../../raft/ports.ts';
import { RECENT_SECONDS } from '../../raft/runtime/telemetry/histogram.ts';

/** Names kept for one second. At the limit, the less busy half is forgotten. */
const NAMES_MAX = 1_024;

export type CallKind = 'reads' | 'writes';

interface Second {
  readonly number: number;
  reads: number;
  rows: Map<string, { -readonly [Key in keyof ClientLoad]: ClientLoad[Key] }>;
}

/** Counts the recent calls of each client. It has no timer, and its memory is bounded. */
export class TrafficTable {
  readonly #clock: Pick<Clock, 'nowMs'>;
  /** Bounded by the open requests. */
  readonly #pending = new Map<string, number>();
  /** Newest first. */
  #seconds: Second[] = [];
  #reads = 0;
  #refused = 0;
  #denied = 0;

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.#clock = clock;
  }

  record(name: string, kind: CallKind, calls: number, bytes: number): void {
    const second = this.#advance();
    let row = second.rows.get(name);
    if (row === undefined) {
      if (second.rows.size >= NAMES_MAX)
        second.rows = new Map(rankClients(second.rows.values(), NAMES_MAX / 2).map((each) => [each.name, each]));
      row = { name, reads: 0, writes: 0, bytes: 0, pending: 0 };
      second.rows.set(name, row);
    }
    row[kind] += calls;
    row.bytes += bytes;
    if (kind === 'writes') return;
    second.reads += calls;
    this.#reads += calls;
  }

  /** Counts `error` if it is a refusal for overload. */
  recordError(error: unknown): void {
    if (getField(error, 'code') === 'too-many') this.#refused++;
  }

  recordDenial(): void {
    this.#denied++;
  }

  addPending(name: string, calls: number): void {
    const pending = (this.#pending.get(name) ?? 0) + calls;
    if (pending === 0) this.#pending.delete(name);
    else this.#pending.set(name, pending);
  }

  report(): ClientTraffic {
    const current = this.#advance().number;
    const waiting = [...this.#pending].map(([name, pending]) => ({ name, reads: 0, writes: 0, bytes: 0, pending }));
    return {
      reads: this.#reads,
      refused: this.#refused,
      denied: this.#denied,
      readsPerSecond: this.#seconds.find(({ number }) => number === current - 1)?.reads ?? 0,
      windowMs: Math.round(this.#clock.nowMs() - (current - RECENT_SECONDS) * SECOND_MS),
      clients: rankClients([...this.#seconds.flatMap(({ rows }) => [...rows.values()]), ...waiting]),
    };
  }

  /** Returns the current second, and drops those that have left the window. */
  #advance(): Second {
    const number = Math.floor(this.#clock.nowMs() / SECOND_MS);
    if (this.#seconds[0]?.number === number) return this.#seconds[0];
    const second: Second = { number, reads: 0, rows: new Map() };
    this.#seconds = [second, ...this.#seconds.filter((each) => each.number >= number - RECENT_SECONDS)];
    return second;
  }
}
