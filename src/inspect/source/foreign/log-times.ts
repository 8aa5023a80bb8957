import type { TimeHint } from '../../systems/foreign-replay.ts';

/** Hints this close together are those of one moment. */
const CLOSE_MS = 60_000;

/** Fewer hints are enough, and a long log has many. */
const KEPT_EVERY_MS = 100;

interface Mark extends TimeHint {
  readonly index: bigint;
}

/** Entries that may have been written in a span of time. */
export interface DatedRange {
  readonly from: bigint;
  /** Undefined if no later entry is known to be too new. */
  readonly to: bigint | undefined;
  /** All of them are later than this, as far as the log says. */
  readonly afterMs: number | undefined;
  readonly beforeMs: number | undefined;
}

/** The last entry that is known to be as old as a time. */
export interface LastEntry {
  readonly index: bigint;
  /** Later ones up to this may be as old, too. */
  readonly mayBeThrough?: bigint;
}

/** Tells when the entries of a log were written, from those that say something about it. */
export class LogTimes {
  readonly #marks: Mark[] = [];
  /** Entries up to an index, and a time before which they were written. */
  readonly #ends: { readonly index: bigint; readonly timeMs: number }[] = [];

  /** Whether anything says when an entry was written. */
  get areKnown(): boolean {
    return this.#marks.length > 0;
  }

  /** Entries must come in order. Some clients are late, so no time goes back. */
  see(index: bigint, hint: TimeHint): void {
    // A new leader has replaced the end of the log.
    while ((this.#marks.at(-1)?.index ?? -1n) >= index) this.#marks.pop();
    const last = this.#marks.at(-1);
    const isLate = last !== undefined && hint.timeMs < last.timeMs + KEPT_EVERY_MS;
    if (
      hint.is === 'exact' ||
      !isLate ||
      (last.is === 'after' && hint.is === 'about' && hint.timeMs >= last.timeMs)
    )
      this.#marks.push({ index, ...hint });
  }

  /** The file that has the entries up to `index` was last written at `timeMs`, or copied then. */
  seeFile(index: bigint, timeMs: number): void {
    this.#ends.push({ index, timeMs });
  }

  between(sinceMs: number, untilMs: number): DatedRange {
    const before = this.#marks.findLast(({ timeMs, is }) => is !== 'after' && timeMs < sinceMs);
    const oldFile = this.#ends.findLast(({ timeMs }) => timeMs < sinceMs);
    const next = this.#marks.find(({ timeMs }) => timeMs > untilMs);
    const lastBefore = [before?.index ?? 0n, oldFile?.index ?? 0n].reduce((a, b) => (a > b ? a : b));
    return {
      from: lastBefore + 1n,
      to: next && next.index - 1n,
      afterMs: before?.timeMs,
      beforeMs: next?.timeMs,
    };
  }

  /** The last entry that was written by `timeMs`. Undefined if that is not known. */
  lastBy(timeMs: number, lastIndex: bigint): LastEntry | undefined {
    if ((this.#ends.at(-1)?.timeMs ?? Number.POSITIVE_INFINITY) <= timeMs) return { index: lastIndex };
    const next = this.#marks.find((mark) => mark.timeMs > timeMs);
    const last = this.#marks.findLast((mark) => mark.timeMs <= timeMs);
    if (last === undefined) return undefined;
    const through = next === undefined ? lastIndex : next.index - 1n;
    if (last.is === 'about') return { index: last.index, mayBeThrough: through };
    // The entries since then can be from any time.
    const untilMs = next?.timeMs ?? Number.POSITIVE_INFINITY;
    return last.is === 'after' && untilMs - last.timeMs >= CLOSE_MS ? undefined : { index: through };
  }

  /** Undefined if no entry says anything. */
  timeOf(index: bigint): TimeHint | undefined {
    const at = this.#lastMarkAt(index);
    const [before, next] = [this.#marks[at], this.#marks[at + 1]];
    if (before?.index === index && before.is !== 'after') return { timeMs: before.timeMs, is: before.is };
    const isClose = next !== undefined && next.timeMs - (before?.timeMs ?? next.timeMs) < CLOSE_MS;
    const near = before?.is === 'after' ? next : (before ?? next);
    if (isClose && near !== undefined && near.is !== 'after') return { timeMs: near.timeMs, is: 'about' };
    // Much time can have passed since then.
    return before && { timeMs: before.timeMs, is: 'after' };
  }

  /** The number of the last mark that is not behind an entry; -1 if there is none. */
  #lastMarkAt(index: bigint): number {
    let [low, high] = [0, this.#marks.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#marks[middle]?.index ?? 0n) <= index) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}
