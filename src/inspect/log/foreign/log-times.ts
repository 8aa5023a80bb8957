// Estimates when the entries of a foreign log (etcd, Consul, Nomad, Vault) were written. Only some entries contain a
// timestamp, called a hint: the entry was written at that time (`exact`), near it (`about`), or later (`after`).

import { stat } from 'node:fs/promises';
import { maxBigInt } from '../../../lib/math.ts';
import type { LogEntry } from '../../model/foreign-entry.ts';
import type { TimeHint } from '../../model/foreign-replay.ts';
import { findPartitionPoint } from '../index/columns.ts';
import type { LogLocation } from '../locate.ts';
import type { LogProgress } from '../progress.ts';
import { ForeignScan } from './scan.ts';

/** Hints less than this far apart count as approximately the same time. */
const CLOSE_HINTS_MS_MAX = 60_000;

/** The minimum time between stored inexact hints. A long log has too many to keep them all. */
const INEXACT_HINT_INTERVAL_MS = 100;

interface IndexedHint extends TimeHint {
  readonly index: bigint;
}

/** The range of entries that may have been written in a time span. */
export interface TimedIndexRange {
  readonly from: bigint;
  /** The last index of the range. Undefined if no entry is known to be newer than the span. */
  readonly to: bigint | undefined;
  /** The times of the nearest hints before and after the range, in Unix milliseconds; undefined if there is none. */
  readonly earlierHintAtMs: number | undefined;
  readonly laterHintAtMs: number | undefined;
}

/** The last entry known to have been written by a given time. */
export interface LastEntryEstimate {
  readonly index: bigint;
  /** Later entries up to this index may also have been written by that time. */
  readonly latestPossibleIndex?: bigint;
}

export class LogTimes {
  readonly #hints: IndexedHint[] = [];
  /** For each file, its last index and its modification time. None of its entries was written after that time. */
  readonly #fileEnds: { readonly index: bigint; readonly timeMs: number }[] = [];

  get hasHints(): boolean {
    return this.#hints.length > 0;
  }

  /** Call this in log order. Drops an inexact hint that is close to the previous hint, or older (a late request). */
  addHint(index: bigint, hint: TimeHint): void {
    // A repeated index means that a new leader has overwritten the tail of the log.
    while ((this.#hints.at(-1)?.index ?? -1n) >= index) this.#hints.pop();
    const lastHint = this.#hints.at(-1);
    const isTooSoon = lastHint !== undefined && hint.timeMs < lastHint.timeMs + INEXACT_HINT_INTERVAL_MS;
    if (
      hint.precision === 'exact' ||
      !isTooSoon ||
      (lastHint.precision === 'after' && hint.precision === 'about' && hint.timeMs >= lastHint.timeMs)
    )
      this.#hints.push({ index, ...hint });
  }

  /** Records that the file whose last entry is `index` was last written or copied at `timeMs`. */
  addFileEnd(index: bigint, timeMs: number): void {
    this.#fileEnds.push({ index, timeMs });
  }

  /** Returns the entries that may have been written between two times, given in Unix milliseconds. */
  findIndexRange(sinceMs: number, untilMs: number): TimedIndexRange {
    const earlierHint = this.#hints.findLast(({ timeMs, precision }) => precision !== 'after' && timeMs < sinceMs);
    const earlierFileEnd = this.#fileEnds.findLast(({ timeMs }) => timeMs < sinceMs);
    const laterHint = this.#hints.find(({ timeMs }) => timeMs > untilMs);
    const lastEarlierIndex = maxBigInt(earlierHint?.index ?? 0n, earlierFileEnd?.index ?? 0n);
    return {
      from: lastEarlierIndex + 1n,
      to: laterHint && laterHint.index - 1n,
      earlierHintAtMs: earlierHint?.timeMs,
      laterHintAtMs: laterHint?.timeMs,
    };
  }

  /**
   * Returns the last entry written at or before `timeMs`, or undefined if the hints do not determine it. If the
   * clock went backwards and passed `timeMs` several times, the search stops at the first hint that is later.
   */
  findLastEntryAt(timeMs: number, lastIndex: bigint): LastEntryEstimate | undefined {
    if ((this.#fileEnds.at(-1)?.timeMs ?? Number.POSITIVE_INFINITY) <= timeMs) return { index: lastIndex };
    const nextHint = this.#hints.find((hint) => hint.timeMs > timeMs);
    const previousHint = this.#hints.findLast((hint) => hint.timeMs <= timeMs);
    if (previousHint === undefined) return undefined;
    const lastCandidateIndex = nextHint === undefined ? lastIndex : nextHint.index - 1n;
    if (previousHint.precision === 'about')
      return { index: previousHint.index, latestPossibleIndex: lastCandidateIndex };
    // An `after` hint is only a lower bound, so the entries up to the next hint are dated only if that hint is close.
    const nextHintAtMs = nextHint?.timeMs ?? Number.POSITIVE_INFINITY;
    return previousHint.precision === 'after' && nextHintAtMs - previousHint.timeMs >= CLOSE_HINTS_MS_MAX
      ? undefined
      : { index: lastCandidateIndex };
  }

  /** Estimates when an entry was written. Returns undefined if no hint applies to it. */
  estimateTime(index: bigint): TimeHint | undefined {
    const position = findPartitionPoint(this.#hints.length, (i) => (this.#hints[i]?.index ?? 0n) <= index) - 1;
    const [previousHint, nextHint] = [this.#hints[position], this.#hints[position + 1]];
    if (previousHint?.index === index && previousHint.precision !== 'after')
      return { timeMs: previousHint.timeMs, precision: previousHint.precision };
    const areHintsClose =
      nextHint !== undefined && nextHint.timeMs - (previousHint?.timeMs ?? nextHint.timeMs) < CLOSE_HINTS_MS_MAX;
    const nearest = previousHint?.precision === 'after' ? nextHint : (previousHint ?? nextHint);
    if (areHintsClose && nearest !== undefined && nearest.precision !== 'after')
      return { timeMs: nearest.timeMs, precision: 'about' };
    // The previous hint is only a lower bound: much time may have passed since.
    return previousHint && { timeMs: previousHint.timeMs, precision: 'after' };
  }
}

/** Collects evidence of when the entries of a log such as etcd's were written: timestamps, and file mtimes. */
export async function readLogTimes(
  location: LogLocation,
  progress?: LogProgress,
): Promise<{ readonly times: LogTimes; readonly lastIndex: bigint }> {
  const clock = location.segments[0].format?.createClock?.();
  const times = new LogTimes();
  let lastEntry: LogEntry | undefined;
  const scan = new ForeignScan(location, {
    onEntry: (frame) => {
      lastEntry = frame;
      const hint = clock === undefined ? getExactTime(frame) : clock.observe(frame);
      if (hint !== undefined) times.addHint(frame.index, hint);
    },
  });
  for (const segment of location.segments) {
    for await (const _ of scan.readSegment(segment))
      if (lastEntry !== undefined) progress?.({ segment, item: { type: 'entry', frame: lastEntry } });
    if (lastEntry !== undefined) times.addFileEnd(lastEntry.index, (await stat(segment.path)).mtimeMs);
  }
  return { times, lastIndex: lastEntry?.index ?? 0n };
}

function getExactTime({ foreign }: LogEntry): TimeHint | undefined {
  const timeMs = foreign?.payload.timeMs;
  return timeMs === undefined ? undefined : { timeMs, precision: 'exact' };
}
