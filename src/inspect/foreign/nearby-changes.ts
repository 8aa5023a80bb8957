import { textOf } from '../../lib/bytes.ts';
import type { KeyChange } from '../blame.ts';
import { ChangeWindow, type Surroundings } from '../change-window.ts';
import type { LogLocation } from '../locate.ts';
import type { NearbyChanges, NearbyOptions } from '../nearby-changes.ts';
import { Secrets } from '../secrets.ts';
import { EntryReplay, type ReplayedEntry } from './entry-replay.ts';
import { type Attempt, attemptIn, attemptOf, changeIn } from './key-history.ts';
import { LogTimes } from './log-times.ts';

/** Of a larger state beside the log, only the values of one key are kept. */
const STATE_BYTES_MAX = 128 * 1024 * 1024;

/** From the log of another system, with the attempts that failed. */
export class ForeignChanges implements NearbyChanges {
  readonly window: ChangeWindow<Attempt>;
  reached = 0n;
  readonly #location: LogLocation;
  readonly #options: NearbyOptions;
  readonly #secrets: Secrets;
  readonly #secretKeys = new Set<string>();
  readonly #times = new LogTimes();
  readonly #replay: EntryReplay;

  constructor(location: LogLocation, near: bigint, options: NearbyOptions) {
    this.window = new ChangeWindow(near, options.sideBytesMax);
    this.#location = location;
    this.#options = options;
    this.#secrets = new Secrets(options.areSecretsMasked);
    const { key } = options;
    this.#replay = new EntryReplay(location, {
      isWanted: (each) => key === undefined || each === key,
      stateBytesMax: key === undefined ? STATE_BYTES_MAX : undefined,
    });
  }

  async *read(): AsyncGenerator<void, void> {
    for await (const entries of this.#replay.pieces({ signal: this.#options.signal })) {
      for (const entry of entries) this.#note(entry);
      this.reached = entries.at(-1)?.frame.index ?? this.reached;
      yield;
    }
  }

  around(key: string, index: bigint): Surroundings<KeyChange> {
    const { change, previous, next } = this.window.around(key, index);
    const areMasked = this.#secrets.areMasked && this.#secretKeys.has(key);
    const { format } = this.#location.segments[0];
    // People compare the values of neighbours.
    const textIn = (value: Uint8Array) => format?.valueText?.(value) ?? textOf(value);
    const shown = (attempt: Attempt | undefined) =>
      attempt && changeIn(attempt, { time: this.#times.timeOf(attempt.index), areMasked, textIn });
    return { change: shown(change), previous: shown(previous), next: shown(next) };
  }

  resumedAt(index: bigint): bigint | undefined {
    return this.#replay.resumptions.findLast((each) => each <= index);
  }

  #note({ found, frame, effect }: ReplayedEntry): void {
    const { index } = frame;
    if (effect.time !== undefined) this.#times.see(index, effect.time);
    const keys = new Set<string>();
    for (const change of effect.changes) {
      const { key, covers } = change;
      if (covers === undefined) keys.add(key);
      else this.window.add({ key, index, covers, item: attemptOf(frame, effect, change), valueBytes: 0 });
    }
    if (effect.refusal !== undefined)
      for (const { key, isRead } of frame.foreign?.payload.changes ?? []) if (isRead !== true) keys.add(key);
    if (keys.size === 0) return;
    const isSecret = this.#secrets.isSecret(frame, found.segment);
    for (const key of keys) {
      const attempt = attemptIn(frame, effect, key);
      if (attempt === undefined || (this.#options.key ?? key) !== key) continue;
      const { change } = attempt;
      // Once a key has had a secret, its former value is one, too.
      if (isSecret || change?.isSecret === true) this.#secretKeys.add(key);
      const last = change && this.window.lastOf(key);
      if (last !== undefined) last.revision ??= change?.revisionBefore || undefined;
      const valueBytes = (change?.before?.length ?? 0) + (change?.after?.length ?? 0);
      this.window.add({ key, index, item: attempt, valueBytes, isRefused: change === undefined });
    }
  }
}
