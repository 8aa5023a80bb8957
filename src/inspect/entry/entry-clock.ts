import type { LogEntry } from '../systems/foreign-entry.ts';
import { payloadOf, timeOf } from './payload.ts';

/** Tells the time of the entries of a log, which have to come in order. */
export class EntryClock {
  #timeMs: number | undefined;

  /** The time of the next entry, or of the last one before it that has a time. Undefined if there is none yet. */
  see(frame: LogEntry): number | undefined {
    this.#timeMs = timeOf(payloadOf(frame)) ?? this.#timeMs;
    return this.#timeMs;
  }
}
