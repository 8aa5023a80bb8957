import { TimeSlice } from '../browse/short-steps.ts';
import { SecretMasker } from '../entry/secrets.ts';
import type { Writer } from '../source/read-log.ts';
import { ChangeWindow, type Surroundings } from './change-window.ts';
import type { ChangeRecorder, ChangeSink, KeyChange, ReplaySource } from './log-replay.ts';

/** Of a larger state beside the log, only the values of one key are kept. */
const STATE_BYTES_MAX = 128 * 1024 * 1024;

export interface NearbyOptions {
  readonly writer?: Writer | undefined;
  readonly areSecretsMasked: boolean;
  /** Memory for the changes on each side of the entry. There is a default. */
  readonly sideBytesMax?: number | undefined;
  /** Only this key, which takes less memory. By default, all. */
  readonly key?: string | undefined;
}

/** The changes of all keys close to an entry, with values that people can read. They are known as far as the log was read. */
export class NearbyChanges {
  readonly window: ChangeWindow<unknown>;
  /** The index of the last entry that was read. */
  reached = 0n;
  readonly #source: ReplaySource;
  readonly #options: NearbyOptions;
  #recorder: ChangeRecorder | undefined;
  #resumptions: readonly bigint[] = [];

  constructor(source: ReplaySource, near: bigint, options: NearbyOptions) {
    this.window = new ChangeWindow(near, options.sideBytesMax);
    this.#source = source;
    this.#options = options;
  }

  /** Reads the log, and yields after each time slice. `signal` may end it with an error. Errors: `too-large` if there are too many keys. */
  async *read(signal: AbortSignal): AsyncGenerator<void, void> {
    const { key, writer = 'none', areSecretsMasked } = this.#options;
    const stateBytesMax = key === undefined ? STATE_BYTES_MAX : undefined;
    const replay = await this.#source.replay({ goal: 'changes', key, writer, stateBytesMax, signal });
    const recorder = replay.createRecorder({
      secrets: new SecretMasker(areSecretsMasked),
      decodesValues: true,
    });
    this.#recorder = recorder;
    this.#resumptions = replay.gaps.resumptions;
    const sink: ChangeSink<unknown> = {
      // A replay of one key still reports the rejected writes of other keys.
      add: (change) => {
        if (change.covers !== undefined || (key ?? change.key) === change.key) this.window.add(change);
      },
      lastOf: (name) => this.window.lastOf(name),
    };
    const slice = new TimeSlice();
    for await (const batch of replay.batches) {
      for (const entry of batch) {
        recorder.record(entry, sink);
        this.reached = entry.frame.index;
      }
      if (!slice.isExpired) continue;
      yield;
      slice.restart();
    }
  }

  around(key: string, index: bigint): Surroundings<KeyChange> {
    const { change, previous, next } = this.window.around(key, index);
    const toRow = (item: unknown) =>
      item === undefined ? undefined : this.#recorder?.toKeyChange(item, key);
    return { change: toRow(change), previous: toRow(previous), next: toRow(next) };
  }

  /** Returns the last index up to `index` before which entries are missing. */
  resumedAt(index: bigint): bigint | undefined {
    return this.#resumptions.findLast((each) => each <= index);
  }
}
