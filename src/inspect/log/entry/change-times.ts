// Below feature level 5, a change of members has no timestamp. The nearest entries that have one bound its time.

import { decodeConfigurationEntry, ENTRY_MARK, KIND_CONFIGURATION, peekEntryTime } from '../../../raft/model/entry.ts';
import { findPartitionPoint } from '../index/columns.ts';

export interface TimedEntry {
  readonly index: number;
  readonly term: number;
  readonly timeMs: number;
}

/** A configuration entry of a native log, and the nearest timed entries that have been read on each side of it. */
export interface ChangeBounds {
  readonly index: number;
  readonly term: number;
  readonly previous: TimedEntry | undefined;
  /** Set later, when that entry is read. */
  next: TimedEntry | undefined;
}

/** Whether the two times contradict each other. Each is from the clock of its term's leader. */
export function hasClockGoneBack({ previous, next }: ChangeBounds): boolean {
  return previous !== undefined && next !== undefined && next.timeMs < previous.timeMs;
}

export class ChangeTimes {
  /** In the order of their indexes. */
  readonly #changes: ChangeBounds[] = [];
  /** The changes that have no `next` yet. */
  #open: ChangeBounds[] = [];
  readonly #jointEntries = new WeakSet<ChangeBounds>();
  #lastTimed: TimedEntry | undefined;
  #lastIndex = 0;

  /** Takes every native entry that is read, shown or not, in order. Its command is `length` bytes from `start`. */
  observe(index: number, term: number, bytes: Uint8Array, start = 0, length = bytes.length): void {
    if (index <= this.#lastIndex) this.#forgetFrom(index);
    this.#lastIndex = index;
    const timeMs = peekEntryTime(bytes, start, start + length);
    if (timeMs !== undefined) {
      this.#lastTimed = { index, term, timeMs };
      if (this.#open.length > 0) for (const change of this.#open.splice(0)) change.next = this.#lastTimed;
      return;
    }
    if (bytes[start + ENTRY_MARK.length] !== KIND_CONFIGURATION) return;
    const configuration = decodeConfigurationEntry(bytes.subarray(start, start + length));
    if (configuration === undefined) return;
    const change = { index, term, previous: this.#lastTimed, next: undefined };
    if (configuration.oldVoters !== null) this.#jointEntries.add(change);
    this.#changes.push(change);
    this.#open.push(change);
  }

  /** Returns undefined unless the entry is a change of members. */
  find({ index, term }: { readonly index: bigint; readonly term: bigint }): ChangeBounds | undefined {
    const change =
      this.#changes[findPartitionPoint(this.#changes.length, (i) => (this.#changes[i]?.index ?? 0) < index)];
    return change?.index === Number(index) && change.term === Number(term) ? change : undefined;
  }

  /** Like `find`, but with bounds that hold for both entries of a change through joint consensus. */
  findWholeChange(entry: Parameters<ChangeTimes['find']>[0]): Pick<ChangeBounds, 'previous' | 'next'> | undefined {
    const change = this.find(entry);
    if (change === undefined) return undefined;
    const position = this.#changes.indexOf(change);
    const [before = change, after = change] = [this.#changes[position - 1], this.#changes[position + 1]];
    if (this.#jointEntries.has(change)) return { previous: change.previous, next: after.next };
    return this.#jointEntries.has(before) ? { previous: before.previous, next: change.next } : change;
  }

  /** A new leader has replaced the entries from `index` on, so their times say nothing about the entries to come. */
  #forgetFrom(index: number): void {
    while ((this.#changes.at(-1)?.index ?? -1) >= index) this.#changes.pop();
    if ((this.#lastTimed?.index ?? -1) >= index) this.#lastTimed = undefined;
    const lastClosed = this.#changes.findLastIndex(({ next }) => next !== undefined && next.index < index);
    this.#open = this.#changes.slice(lastClosed + 1);
    for (const change of this.#open) change.next = undefined;
  }
}
