// In-memory tables for replaying Consul's log. They support rollback, and tell absent rows from unknown ones.

import { SortedKeys } from '../../../lib/sorted-keys.ts';

/** Undoes the changes of one entry in all tables if any part of the entry fails. */
export class UndoJournal {
  readonly #undoSteps: (() => void)[] = [];

  record(undo: () => void): void {
    this.#undoSteps.push(undo);
  }

  commit(): void {
    this.#undoSteps.length = 0;
  }

  rollBack(): void {
    for (let undo = this.#undoSteps.pop(); undo !== undefined; undo = this.#undoSteps.pop()) undo();
  }
}

/** A row; null if there is no such row, or undefined if that is unknown because the start of the log is missing. */
export type RowLookup<Row> = Row | null | undefined;

/** Rows by key, like a table in Consul's in-memory database. */
export class Table<Row extends object> {
  readonly #journal: UndoJournal;
  readonly #isComplete: boolean;
  readonly #rows = new Map<string, Row | null>();
  readonly #sortedKeys = new SortedKeys();
  readonly #deletedPrefixes: string[] = [];
  /** Keys whose rows have become unknown, even if they are under a deleted prefix. */
  readonly #unknownKeys = new Set<string>();

  /** `isComplete` means that every row is known, so that a key without a row does not exist. */
  constructor(journal: UndoJournal, isComplete: boolean) {
    this.#journal = journal;
    this.#isComplete = isComplete;
  }

  get(key: string): RowLookup<Row> {
    const row = this.#rows.get(key);
    if (row !== undefined || this.#isComplete) return row ?? null;
    if (this.#unknownKeys.has(key)) return undefined;
    return this.#deletedPrefixes.some((prefix) => key.startsWith(prefix)) ? null : undefined;
  }

  /** Sets a row. Null deletes it, and undefined marks it as unknown. */
  set(key: string, row: RowLookup<Row>): void {
    const before = this.#rows.get(key);
    const wasMarkedUnknown = this.#unknownKeys.has(key);
    this.#journal.record(() => {
      this.#put(key, before);
      // `#put` marks a key without a row as unknown. Undo that mark: a deleted prefix may prove the key absent.
      if (!wasMarkedUnknown) this.#unknownKeys.delete(key);
    });
    // A complete table needs no null rows, because a key without a row does not exist.
    this.#put(key, this.#isComplete ? (row ?? undefined) : row);
  }

  /** Lists the rows whose keys start with a prefix, in key order. */
  listByPrefix(prefix: string): readonly (readonly [string, Row])[] {
    const rows: [string, Row][] = [];
    for (const key of this.#sortedKeys.iterateFrom(prefix)) {
      if (!key.startsWith(prefix)) break;
      const row = this.#rows.get(key);
      if (row) rows.push([key, row]);
    }
    return rows;
  }

  /**
   * Marks the unknown rows under a prefix as deleted; the caller must delete the known ones. The returned function
   * tells whether a key was one of those unknown rows. It is valid until the table changes again.
   */
  markPrefixDeleted(prefix: string): (key: string) => boolean {
    const earlierPrefixCount = this.#deletedPrefixes.length;
    const unknownKeys = [...this.#unknownKeys].filter((key) => key.startsWith(prefix));
    for (const key of unknownKeys) this.#unknownKeys.delete(key);
    this.#deletedPrefixes.push(prefix);
    this.#journal.record(() => {
      this.#deletedPrefixes.pop();
      for (const key of unknownKeys) this.#unknownKeys.add(key);
    });
    const wasDeletedEarlier = (key: string) =>
      this.#deletedPrefixes.slice(0, earlierPrefixCount).some((each) => key.startsWith(each));
    return (key) =>
      key.startsWith(prefix) && !this.#rows.has(key) && (unknownKeys.includes(key) || !wasDeletedEarlier(key));
  }

  #put(key: string, row: RowLookup<Row>): void {
    const hadRow = Boolean(this.#rows.get(key));
    if (row === undefined) this.#rows.delete(key);
    else this.#rows.set(key, row);
    if (row === undefined && !this.#isComplete) this.#unknownKeys.add(key);
    else this.#unknownKeys.delete(key);
    if (hadRow && !row) this.#sortedKeys.remove(key);
    if (!hadRow && row) this.#sortedKeys.add(key);
  }
}
