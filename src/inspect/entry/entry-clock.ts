import type { LogEntry } from '../systems/foreign-entry.ts';
import { decodeEntryPayload, getPayloadTime } from './payload.ts';

/** Assigns times to the entries of a log. The entries must arrive in order. */
export class EntryClock {
  #timeMs: number | undefined;

  /**
   * Returns the entry's own time, or else the latest time of an earlier entry. Undefined if no entry has had a time
   * yet.
   */
  observe(frame: LogEntry): number | undefined {
    this.#timeMs = getPayloadTime(decodeEntryPayload(frame)) ?? this.#timeMs;
    return this.#timeMs;
  }
}
