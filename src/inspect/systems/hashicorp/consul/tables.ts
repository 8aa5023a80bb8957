import { SortedKeys } from '../../../../lib/sorted-keys.ts';

/** Takes back the changes of one entry in all tables, if a part of it fails. */
export class Journal {
  readonly #undo: (() => void)[] = [];

  note(undo: () => void): void {
    this.#undo.push(undo);
  }

  commit(): void {
    this.#undo.length = 0;
  }

  rollBack(): void {
    for (let undo = this.#undo.pop(); undo !== undefined; undo = this.#undo.pop()) undo();
  }
}

/** Null if there is no such row; undefined if that is not known, because the first entries are gone. */
export type Found<Row> = Row | null | undefined;

/** Rows by their keys, as in Consul's memory. */
export class Table<Row extends object> {
  readonly #journal: Journal;
  readonly #isWhole: boolean;
  readonly #rows = new Map<string, Row | null>();
  readonly #keys = new SortedKeys();
  readonly #emptied: string[] = [];
  /** They are not known any more, also under an emptied prefix. */
  readonly #forgotten = new Set<string>();

  /** `isWhole` if every row is known. */
  constructor(journal: Journal, isWhole: boolean) {
    this.#journal = journal;
    this.#isWhole = isWhole;
  }

  get(key: string): Found<Row> {
    const row = this.#rows.get(key);
    if (row !== undefined || this.#isWhole) return row ?? null;
    if (this.#forgotten.has(key)) return undefined;
    return this.#emptied.some((prefix) => key.startsWith(prefix)) ? null : undefined;
  }

  /** Null deletes the row. With undefined, it is not known any more. */
  set(key: string, row: Found<Row>): void {
    const before = this.#rows.get(key);
    this.#journal.note(() => this.#put(key, before));
    this.#put(key, this.#isWhole ? (row ?? undefined) : row);
  }

  /** The rows whose keys begin with a prefix, in order. */
  under(prefix: string): readonly (readonly [string, Row])[] {
    const found: [string, Row][] = [];
    for (const key of this.#keys.from(prefix)) {
      if (!key.startsWith(prefix)) break;
      const row = this.#rows.get(key);
      if (row) found.push([key, row]);
    }
    return found;
  }

  /**
   * All rows under a prefix were deleted, also those that no entry has shown. Returns whether a row was one of these, until the next
   * change.
   */
  markEmpty(prefix: string): (key: string) => boolean {
    const earlier = this.#emptied.length;
    const forgotten = [...this.#forgotten].filter((key) => key.startsWith(prefix));
    for (const key of forgotten) this.#forgotten.delete(key);
    this.#emptied.push(prefix);
    this.#journal.note(() => this.#emptied.pop());
    const wasEmpty = (key: string) => this.#emptied.slice(0, earlier).some((each) => key.startsWith(each));
    return (key) =>
      key.startsWith(prefix) && !this.#rows.has(key) && (forgotten.includes(key) || !wasEmpty(key));
  }

  #put(key: string, row: Found<Row>): void {
    const had = Boolean(this.#rows.get(key));
    if (row === undefined) this.#rows.delete(key);
    else this.#rows.set(key, row);
    if (row === undefined && !this.#isWhole) this.#forgotten.add(key);
    else this.#forgotten.delete(key);
    if (had && !row) this.#keys.remove(key);
    if (!had && row) this.#keys.add(key);
  }
}
