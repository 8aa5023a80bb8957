import { decodeUtf8 } from '../../../lib/bytes.ts';
import { formatUtcTime } from '../../../lib/sys/time-text.ts';
import type {
  ChangeRecorder,
  ChangeSink,
  KeyChange,
  RecorderOptions,
  ReplayedEntry,
} from '../../replay/log-replay.ts';
import { type LogEntry, MASK } from '../../systems/foreign-entry.ts';
import {
  assumptionWords,
  type ChangeWords,
  type ForeignChange,
  type ForeignEffect,
  type TimeHint,
} from '../../systems/foreign-replay.ts';
import type { ForeignFormat } from '../../systems/log-format.ts';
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
interface Attempt {
  readonly index: bigint;
  readonly term: bigint;
  readonly op: string;
  readonly effect: ForeignEffect;
  readonly change: ForeignChange | undefined;
  revision: number | undefined;
}

/** Records the changes of keys in the log of another system, with the attempts that failed. */
export class ForeignRecorder implements ChangeRecorder<Attempt, ForeignEffect> {
  readonly revisesRows = true;
  readonly #format: ForeignFormat;
  readonly #options: RecorderOptions;
  readonly #times = new LogTimes();
  /** The keys that have ever held a secret. Their former values count as secrets too. */
  readonly #secretKeys = new Set<string>();

  constructor(format: ForeignFormat, options: RecorderOptions) {
    this.#format = format;
    this.#options = options;
  }

  record({ found, frame, effect }: ReplayedEntry<ForeignEffect>, sink: ChangeSink<Attempt>): void {
    const { index } = frame;
    const { key: onlyKey, secrets } = this.#options;
    if (effect.time !== undefined) this.#times.see(index, effect.time);
    if (onlyKey === undefined) recordRangeDeletes(frame, effect, sink);
    let isSecretEntry: boolean | undefined;
    for (const key of onlyKey === undefined ? collectNamedKeys(frame, effect) : [onlyKey]) {
      const attempt = attemptIn(frame, effect, key);
      if (attempt === undefined) continue;
      const { change } = attempt;
      isSecretEntry ??= secrets?.isSecret(frame, found.segment);
      if (secrets !== undefined && (isSecretEntry === true || change?.isSecret === true)) {
        this.#secretKeys.add(key);
        secrets.hasShown ||= !secrets.areMasked;
      }
      const last = change && sink.lastOf(key);
      if (last !== undefined) last.revision ??= change?.revisionBefore || undefined;
      const valueBytes = (change?.before?.length ?? 0) + (change?.after?.length ?? 0);
      sink.add({ key, index, item: attempt, valueBytes, isRefused: change === undefined });
    }
  }

  toKeyChange(attempt: Attempt, key: string): ForeignKeyChange {
    const { secrets, decodesValues = false } = this.#options;
    return changeIn(attempt, {
      time: this.#times.timeOf(attempt.index),
      areMasked: secrets?.areMasked === true && this.#secretKeys.has(key),
      textIn: (value) => (decodesValues ? this.#format.valueText?.(value) : undefined) ?? decodeUtf8(value),
    });
  }
}

/** Records the deletes that also cover keys that no entry has shown. */
function recordRangeDeletes(frame: LogEntry, effect: ForeignEffect, sink: ChangeSink<Attempt>): void {
  for (const change of effect.changes) {
    const { key, covers } = change;
    if (covers !== undefined)
      sink.add({ key, index: frame.index, covers, item: attemptOf(frame, effect, change), valueBytes: 0 });
  }
}

/** Collects the single keys that an entry changed or, if it was rejected, was meant to change. */
function collectNamedKeys(frame: LogEntry, { changes, refusal }: ForeignEffect): ReadonlySet<string> {
  const keys = new Set<string>();
  for (const { key, covers } of changes) if (covers === undefined) keys.add(key);
  if (refusal !== undefined)
    for (const { key, isRead } of frame.foreign?.payload.changes ?? []) if (isRead !== true) keys.add(key);
  return keys;
}

/** What an entry did to the key, or was meant to do; undefined if it is about others. */
function attemptIn(frame: LogEntry, effect: ForeignEffect, key: string): Attempt | undefined {
  const { index, term } = frame;
  // A transaction can only delete a key before it puts it.
  const change = effect.changes.findLast((each) => each.covers?.(key) ?? each.key === key);
  if (change !== undefined) return attemptOf(frame, effect, change);
  if (effect.refusal === undefined) return undefined;
  const asked = frame.foreign?.payload.changes.find((each) => each.key === key && !each.isRead);
  return asked && { index, term, op: asked.op, effect, change, revision: undefined };
}

function attemptOf({ index, term }: LogEntry, effect: ForeignEffect, change: ForeignChange): Attempt {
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
function changeIn(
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
    time: time === undefined ? null : formatUtcTime(time.timeMs),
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
