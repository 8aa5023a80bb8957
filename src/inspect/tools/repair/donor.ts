import { crc32 } from '../../../logfmt/crc.ts';
import { LogCursor, type NamedLog } from '../../log/log-cursor.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { EntryFingerprint } from './survey.ts';

/** Another node's log, from which a repair copies entries. It is read once, so indexes must only increase. */
export class Donor {
  readonly #cursor: LogCursor;

  private constructor(cursor: LogCursor) {
    this.#cursor = cursor;
  }

  static async open(log: NamedLog): Promise<Donor> {
    return new Donor(await LogCursor.open(log));
  }

  get commitIndex(): bigint {
    return this.#cursor.committedThrough;
  }

  get firstIndex(): bigint | undefined {
    return this.#cursor.first?.index;
  }

  /** Whether the log has an entry with this index, term and checksum. True if there is no `fingerprint` to compare. */
  async hasEntry(fingerprint: EntryFingerprint | undefined): Promise<boolean> {
    if (fingerprint === undefined) return true;
    const entry = await this.findEntry(fingerprint.index);
    return entry !== undefined && entry.term === fingerprint.term && crc32(entry.command) === fingerprint.checksum;
  }

  async hasAllEntries(from: bigint, to: bigint): Promise<boolean> {
    for (let index = from; index <= to; index++) if ((await this.findEntry(index)) === undefined) return false;
    return true;
  }

  /** Reads the rest of the log, and returns an index that occurs twice, if any. Such a log is damaged. */
  async findRepeatedIndex(): Promise<bigint | undefined> {
    while (this.#cursor.current !== undefined) await this.#cursor.advance();
    return this.#cursor.repeatedIndex;
  }

  async findEntry(index: bigint): Promise<LogEntry | undefined> {
    while (this.#cursor.current !== undefined && this.#cursor.current.index < index) await this.#cursor.advance();
    return this.#cursor.current?.index === index ? this.#cursor.current : undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cursor.close();
  }
}
