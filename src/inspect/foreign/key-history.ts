import { Readable } from 'node:stream';
import { textOf } from '../../lib/bytes.ts';
import { type LogEntry, MASK } from '../../systems/foreign-entry.ts';
import {
  assumptionWords,
  type ChangeWords,
  type ForeignChange,
  type ForeignEffect,
  type TimeHint,
} from '../../systems/foreign-replay.ts';
import type { HistoryOptions, KeyChange, KeyHistory } from '../blame.ts';
import type { LogLocation } from '../locate.ts';
import { utcTime } from '../time-text.ts';
import { EntryReplay } from './entry-replay.ts';
import { LogTimes } from './log-times.ts';

/** A line of `raft log blame` about a log of another system. */
export interface ForeignKeyChange extends KeyChange {
  /** Null if the system has none, or if the entry changed nothing. */
  readonly revision: string | null;
  /** Whether `time` is the time of the entry, one close to it, or one before it. Null without a time. */
  readonly timeIs: TimeHint['is'] | null;
  /** The member that took the request from the client, as far as it is known; so is the program that sent it. */
  readonly member: string | null;
  readonly program: string | null;
  readonly change: string;
  /** Why the entry did not change the key although it says so; null if it did. */
  readonly refusal: string | null;
}

/** What an entry did to a key, or was meant to do. */
export interface Attempt {
  readonly index: bigint;
  readonly term: bigint;
  readonly op: string;
  readonly effect: ForeignEffect;
  readonly change: ForeignChange | undefined;
  revision: number | undefined;
}

/**
 * The changes of a key in the log of another system, with the attempts that failed. All of the log is read before the first of
 * them, because later entries help to tell their times.
 */
export async function keyHistory(
  location: LogLocation,
  key: string,
  { progress, secrets }: HistoryOptions = {},
): Promise<KeyHistory> {
  const replay = new EntryReplay(location, { isWanted: (each) => each === key });
  let isSecret = false;
  const times = new LogTimes();
  const attempts: Attempt[] = [];
  for await (const entries of replay.pieces({ progress })) {
    for (const { found, frame, effect } of entries) {
      if (effect.time !== undefined) times.see(frame.index, effect.time);
      const attempt = attemptIn(frame, effect, key);
      if (attempt === undefined) continue;
      // Once a key has had a secret, its former value is one, too.
      isSecret ||= secrets?.isSecret(frame, found.segment) === true;
      if (secrets !== undefined && attempt.change?.isSecret === true) {
        isSecret = true;
        secrets.hasShown ||= !secrets.areMasked;
      }
      const last = attempts.findLast(({ change }) => change !== undefined);
      if (attempt.change !== undefined && last !== undefined)
        last.revision ??= attempt.change.revisionBefore || undefined;
      attempts.push(attempt);
    }
  }
  const areMasked = isSecret && secrets?.areMasked === true;
  const rows = attempts.map((attempt) =>
    changeIn(attempt, { time: times.timeOf(attempt.index), areMasked, textIn: textOf }),
  );
  const { startIndex, resumedAt } = replay;
  return { startIndex, resumedAt, changes: Readable.from(rows), current: () => undefined };
}

/** What an entry did to the key, or was meant to do; undefined if it is about others. */
export function attemptIn(frame: LogEntry, effect: ForeignEffect, key: string): Attempt | undefined {
  const { index, term } = frame;
  // A transaction can only delete a key before it puts it.
  const change = effect.changes.findLast((each) => each.covers?.(key) ?? each.key === key);
  if (change !== undefined) return attemptOf(frame, effect, change);
  if (effect.refusal === undefined) return undefined;
  const asked = frame.foreign?.payload.changes.find((each) => each.key === key && !each.isRead);
  return asked && { index, term, op: asked.op, effect, change, revision: undefined };
}

export function attemptOf({ index, term }: LogEntry, effect: ForeignEffect, change: ForeignChange): Attempt {
  const op = change.isUnsure ? 'unknown' : change.after === null ? 'delete' : 'put';
  return { index, term, op, effect, change, revision: effect.revision };
}

/** How a change is shown, besides what it did. */
interface Shown {
  readonly time: TimeHint | undefined;
  readonly areMasked: boolean;
  readonly textIn: (value: Uint8Array) => string;
}

/** Changes are described when they are shown, because that takes long. */
export function changeIn(
  { index, term, op, effect, change, revision }: Attempt,
  { time, areMasked, textIn }: Shown,
): ForeignKeyChange {
  const { user = null, member = null, refusal = null } = effect;
  let words: ChangeWords | undefined;
  const described = () => {
    words ??= change?.describe();
    return words;
  };
  const shown = (value: Uint8Array | null | undefined) =>
    value == null ? null : textIn(areMasked && value.length > 0 ? MASK : value);
  return {
    index: String(index),
    term: String(term),
    revision: revision === undefined ? null : String(revision),
    time: time === undefined ? null : utcTime(time.timeMs),
    timeIs: time?.is ?? null,
    op,
    caller: user,
    get program() {
      return described()?.program ?? null;
    },
    member,
    get change() {
      const found = described();
      if (found === undefined) return `not changed: ${refusal}`;
      const what = areMasked && found.words !== '' ? maskedWords(found.words, change?.after) : found.words;
      // The next change of the key has shown its revision, so it took place.
      const doubt = change === undefined || revision !== undefined ? '' : assumptionWords(change);
      return [what, found.more, doubt].filter(Boolean).join(', ');
    },
    refusal: change === undefined ? refusal : null,
    get before() {
      return shown(change?.before);
    },
    get after() {
      return shown(change?.after);
    },
  };
}

function maskedWords(words: string, after: Uint8Array | null | undefined): string {
  const verb = after === null ? 'DELETED' : words.startsWith('created') ? 'created' : 'changed';
  return `${verb} (masked)`;
}
