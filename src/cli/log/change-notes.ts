// Says when members changed. A row of the table is printed before the next timed entry is read, so it has only the
// lower bound, and a note follows with both.

import { type ChangeBounds, hasClockGoneBack } from '../../inspect/log/entry/change-times.ts';
import { formatZonedTime } from '../../lib/sys/format-time.ts';

const AUDIT_HINT = `For the exact time and the caller of a change, search the leader's output for "audit:".`;

/** Collects the changes of members that a table has shown. Changes between the same timed entries share a note. */
export class ChangeNotes {
  readonly #pending: { readonly firstIndex: number; last: ChangeBounds }[] = [];
  readonly #note: (text: string) => void;
  #hasShownHint = false;

  constructor(note: (text: string) => void) {
    this.#note = note;
  }

  /** Takes a change whose row was just written. */
  add(change: ChangeBounds): void {
    const group = this.#pending.at(-1);
    const hasSameBounds = group?.last.previous === change.previous && group?.last.next === change.next;
    if (group !== undefined && hasSameBounds) group.last = change;
    else this.#pending.push({ firstIndex: change.index, last: change });
  }

  /** Prints the notes so far. While `isFollowing`, the last one waits for its upper bound. */
  print({ isFollowing }: { readonly isFollowing: boolean }): void {
    if (this.#pending.length === 0) return;
    const isLastOpen = isFollowing && this.#pending.at(-1)?.last.next === undefined;
    for (const { firstIndex, last } of this.#pending.splice(0, this.#pending.length - (isLastOpen ? 1 : 0))) {
      const indexes = firstIndex === last.index ? firstIndex : `${firstIndex} to ${last.index}`;
      const time = describeBounds(last);
      if (time !== undefined) this.#note(`The configuration at index ${indexes} was written ${time}.`);
    }
    if (!this.#hasShownHint) this.#note(AUDIT_HINT);
    this.#hasShownHint = true;
  }
}

function describeBounds(change: ChangeBounds): string | undefined {
  const [from, to] = [change.previous, change.next].map((entry) => entry && formatZonedTime(entry.timeMs));
  if (from === undefined) return to && `no later than ${to}`;
  if (to === undefined) return `after ${from}`;
  return hasClockGoneBack(change) ? `after ${from}. The clock then went back to ${to}` : `between ${from} and ${to}`;
}
