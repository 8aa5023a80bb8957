import { type KeyChange, keyChange } from './blame.ts';
import { ChangeWindow, type Surroundings } from './change-window.ts';
import type { LogLocation } from './locate.ts';
import type { Writer } from './read-log.ts';
import { beginReplay, replayLog } from './replay.ts';
import { ShortSteps } from './short-steps.ts';

export interface NearbyOptions {
  readonly writer?: Writer | undefined;
  readonly areSecretsMasked: boolean;
  /** Memory for the changes on each side of the entry. There is a default. */
  readonly sideBytesMax?: number | undefined;
  /** Only this key, which takes less memory. By default, all. */
  readonly key?: string | undefined;
  /** Ends the reading, maybe with an error. */
  readonly signal: AbortSignal;
}

/** The changes of all keys close to an entry, with values that people can read. They are known as far as the log was read. */
export interface NearbyChanges {
  readonly window: Pick<ChangeWindow<unknown>, 'has' | 'isFull' | 'moveTo'>;
  /** The last entry that was read. */
  readonly reached: bigint;
  /** Reads the log, and yields after each short step. Errors: `too-large` if there are too many keys. */
  read(): AsyncGenerator<void, void>;
  around(key: string, index: bigint): Surroundings<KeyChange>;
  /** Entries are missing before this one, which is the last such place up to an index. */
  resumedAt(index: bigint): bigint | undefined;
}

/** From a log of this program. */
export class OwnChanges implements NearbyChanges {
  readonly window: ChangeWindow<KeyChange>;
  reached = 0n;
  readonly #location: LogLocation;
  readonly #options: NearbyOptions;

  constructor(location: LogLocation, near: bigint, options: NearbyOptions) {
    this.window = new ChangeWindow(near, options.sideBytesMax);
    this.#location = location;
    this.#options = options;
  }

  async *read(): AsyncGenerator<void, void> {
    const { key, writer = 'none' } = this.#options;
    const replay = await beginReplay(this.#location, key === undefined ? {} : { key });
    const steps = new ShortSteps();
    for await (const { frame, changes } of replayLog(this.#location, replay, { writer })) {
      const { index } = frame;
      for (const change of changes) {
        const valueBytes = (change.before?.length ?? 0) + (change.after?.length ?? 0);
        this.window.add({ key: change.key, index, item: keyChange(frame, change), valueBytes });
      }
      this.reached = index;
      if (!steps.isOver) continue;
      yield;
      steps.begin();
    }
  }

  around(key: string, index: bigint): Surroundings<KeyChange> {
    return this.window.around(key, index);
  }

  resumedAt(): undefined {}
}
