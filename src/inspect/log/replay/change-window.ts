import { RaftError } from '../../../lib/errors.ts';

/** The memory budget for changes on each side of the target entry. */
const HALF_WINDOW_BYTES_MAX = 48 * 1024 * 1024;

/** The memory budget for each key's last change before the window and its first change after it. */
const OUTSIDE_WINDOW_BYTES_MAX = 96 * 1024 * 1024;

/** The approximate memory of a change, without its values. */
const CHANGE_OVERHEAD_BYTES = 400;

/** Dropped changes are removed in batches, because shifting a long array one item at a time is slow. */
const DROP_BATCH_SIZE = 4096;

export interface RecordedChange<Item> {
  readonly key: string;
  /** The key without its namespace, if Nomad has given it one. */
  readonly plainKey?: string | undefined;
  readonly index: bigint;
  /** The caller's own representation of the change. */
  readonly item: Item;
  /** The combined length of the old and the new value. */
  readonly valueBytes: number;
  /** Whether the change was attempted but rejected. A rejected change never counts as a previous or next change. */
  readonly isRefused?: boolean;
  /** Set only for a change of a key range, which can affect keys that no entry names. Tests if `key` is in range. */
  readonly coversKey?: ((key: string) => boolean) | undefined;
}

/** A node in the linked list of one key's changes, which runs from newest to oldest. */
interface ChangeLink<Item> {
  readonly key: string;
  readonly index: bigint;
  readonly isRefused: boolean;
  readonly item: Item;
  readonly bytes: number;
  previous: ChangeLink<Item> | undefined;
}

/** A key's change at one entry, with the key's previous and next changes. */
export interface AdjacentChanges<Item> {
  readonly change: Item | undefined;
  readonly previous: Item | undefined;
  readonly next: Item | undefined;
}

/**
 * Holds, in bounded memory, the changes of all keys in a window of entries around a target index. Outside the window
 * it keeps only each key's nearest change on either side.
 */
export class ChangeWindow<Item> {
  readonly #halfWindowBytesMax: number;
  #targetIndex: bigint;
  #firstIndex = 0n;
  /** The last index of the window; undefined until the window is full. */
  #lastIndex: bigint | undefined;
  readonly #latestByKey = new Map<string, ChangeLink<Item>>();
  readonly #rangeChanges: RecordedChange<Item>[] = [];
  readonly #windowChanges: ChangeLink<Item>[] = [];
  /** The number of changes at the front of `#windowChanges` that are dropped but not yet removed from the array. */
  #droppedCount = 0;
  #windowBytes = 0;
  #outsideWindowBytes = 0;

  constructor(targetIndex: bigint, halfWindowBytesMax: number = HALF_WINDOW_BYTES_MAX) {
    this.#targetIndex = targetIndex;
    this.#halfWindowBytesMax = halfWindowBytesMax;
  }

  /** Whether the window contains `index`, or will once the log has been read that far. */
  containsIndex(index: bigint): boolean {
    return index >= this.#firstIndex && (this.#lastIndex === undefined || index <= this.#lastIndex);
  }

  /** Whether the window's end is fixed. Past the end, only the next change of each key is kept. */
  get isFull(): boolean {
    return this.#lastIndex !== undefined;
  }

  /** Moves the target forward to an entry that has not been read yet. */
  advanceTarget(targetIndex: bigint): void {
    if (targetIndex > this.#targetIndex) this.#targetIndex = targetIndex;
  }

  /** Adds a change. Changes must arrive in index order. Throws `too-large` if there are too many keys. */
  add(change: RecordedChange<Item>): void {
    const { key, index, item, valueBytes, isRefused = false, coversKey } = change;
    if (coversKey !== undefined) {
      this.#rangeChanges.push(change);
      return this.#addOutsideBytes(CHANGE_OVERHEAD_BYTES);
    }
    const previous = this.#latestByKey.get(key);
    const isPastWindow = this.#isPastWindow(change);
    if (isPastWindow && (isRefused || this.#isPastWindow(previous))) return;
    const link = { key, index, isRefused, item, bytes: CHANGE_OVERHEAD_BYTES + valueBytes, previous };
    this.#latestByKey.set(key, link);
    if (isPastWindow) return this.#addOutsideBytes(link.bytes);
    this.#windowChanges.push(link);
    this.#windowBytes += link.bytes;
    // Changes up to the target may use half of the window's memory. Later ones fill the rest, which ends the window.
    if (index <= this.#targetIndex) while (this.#windowBytes > this.#halfWindowBytesMax && this.#dropOldestChange());
    else if (this.#windowBytes > 2 * this.#halfWindowBytesMax) this.#lastIndex ??= index;
  }

  findAdjacent(key: string, index: bigint): AdjacentChanges<Item> {
    let [change, previous, next]: (Pick<ChangeLink<Item>, 'index' | 'item'> | undefined)[] = [];
    for (let link = this.#latestByKey.get(key); link !== undefined && previous === undefined; link = link.previous) {
      if (link.index === index) change ??= link;
      else if (link.isRefused) continue;
      else if (link.index > index) next = link;
      else previous = link;
    }
    for (const rangeChange of this.#rangeChanges) {
      if (rangeChange.coversKey?.(key) !== true) continue;
      if (rangeChange.index === index) change ??= rangeChange;
      else if (rangeChange.index < index && rangeChange.index > (previous?.index ?? 0n)) previous = rangeChange;
      else if (rangeChange.index > index && (next === undefined || rangeChange.index < next.index)) next = rangeChange;
    }
    return { change: change?.item, previous: previous?.item, next: next?.item };
  }

  /** Lists the keys that an entry in the window changed. */
  listKeys(index: bigint): readonly string[] {
    return this.#windowChanges.filter((link) => link.index === index && !link.isRefused).map(({ key }) => key);
  }

  /** Returns the key's latest accepted change. Undefined if that is past the window: a later one may be missing. */
  findLatest(key: string): Item | undefined {
    let link = this.#latestByKey.get(key);
    while (link?.isRefused) link = link.previous;
    return this.#isPastWindow(link) ? undefined : link?.item;
  }

  #isPastWindow(change: { readonly index: bigint } | undefined): boolean {
    return change !== undefined && this.#lastIndex !== undefined && change.index > this.#lastIndex;
  }

  /** Moves the oldest change out of the window, to just before it. Returns false if only one entry is left. */
  #dropOldestChange(): boolean {
    const link = this.#windowChanges[this.#droppedCount];
    if (link === undefined || link.index === this.#windowChanges.at(-1)?.index) return false;
    this.#droppedCount++;
    this.#firstIndex = link.index + 1n;
    this.#windowBytes -= link.bytes;
    // Rejected changes before the window are never queried, so unlink them.
    while (link.previous?.isRefused) link.previous = link.previous.previous;
    if (!link.isRefused) {
      this.#outsideWindowBytes -= link.previous?.bytes ?? 0;
      link.previous = undefined;
      this.#addOutsideBytes(link.bytes);
    }
    if (this.#droppedCount >= DROP_BATCH_SIZE) {
      this.#windowChanges.splice(0, this.#droppedCount);
      this.#droppedCount = 0;
    }
    return true;
  }

  #addOutsideBytes(bytes: number): void {
    this.#outsideWindowBytes += bytes;
    if (this.#outsideWindowBytes > OUTSIDE_WINDOW_BYTES_MAX)
      throw new RaftError('too-large', 'The log has too many keys to track a change for each.');
  }
}
