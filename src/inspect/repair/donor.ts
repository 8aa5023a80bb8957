import { crc32 } from '../../logfmt/crc.ts';
import { LogCursor, type NamedLog } from '../source/log-cursor.ts';
import type { LogEntry } from '../systems/foreign-entry.ts';
import type { EntryMark } from './survey.ts';

/**
 * The log of another node, from which missing entries are copied. It is read once, so calls must ask for rising
 * indexes.
 */
export class Donor {
  readonly #cursor: LogCursor;

  private constructor(cursor: LogCursor) {
    this.#cursor = cursor;
  }

  static async open(log: NamedLog): Promise<Donor> {
    return new Donor(await LogCursor.open(log));
  }

  get committedThrough(): bigint {
    return this.#cursor.committedThrough;
  }

  /** Its first index; undefined if it is empty. */
  get firstIndex(): bigint | undefined {
    return this.#cursor.first?.index;
  }

  /** Whether the log has exactly this entry. True if `mark` is undefined. */
  async holds(mark: EntryMark | undefined): Promise<boolean> {
    if (mark === undefined) return true;
    const frame = await this.entry(mark.index);
    return frame !== undefined && frame.term === mark.term && crc32(frame.command) === mark.checksum;
  }

  async hasAll(from: bigint, to: bigint): Promise<boolean> {
    for (let index = from; index <= to; index++) if ((await this.entry(index)) === undefined) return false;
    return true;
  }

  /** An index that appears twice, which means that the log is damaged. Reads the log to its end. */
  async findRepeatedIndex(): Promise<bigint | undefined> {
    while (this.#cursor.current !== undefined) await this.#cursor.advance();
    return this.#cursor.repeatedIndex;
  }

  async entry(index: bigint): Promise<LogEntry | undefined> {
    while (this.#cursor.current !== undefined && this.#cursor.current.index < index)
      await this.#cursor.advance();
    return this.#cursor.current?.index === index ? this.#cursor.current : undefined;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#cursor.close();
  }
}
