import { TimeSlice } from '../browse/short-steps.ts';
import { SecretMasker } from '../entry/secrets.ts';
import type { WriterStatus } from '../source/read-log.ts';
import { type AdjacentChanges, ChangeWindow } from './change-window.ts';
import type { ChangeRecorder, ChangeSink, KeyChange, ReplaySource } from './log-replay.ts';

/** The largest saved state that is loaded in full. From a larger one, only one key's values are loaded. */
const FULL_STATE_BYTES_MAX = 128 * 1024 * 1024;

export interface NearbyOptions {
  readonly writer?: WriterStatus | undefined;
  readonly areSecretsMasked: boolean;
  /** The memory limit for the changes on each side of the entry. `ChangeWindow` supplies the default. */
  readonly sideBytesMax?: number | undefined;
  /** Restricts tracking to one key, to save memory. Default: all keys. */
  readonly key?: string | undefined;
}

/**
 * The changes to all keys near one entry, with decoded values. It covers only the part of the log that has been read
 * so far.
 */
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

  /**
   * Reads the log, yielding after each time slice. May throw if `signal` aborts. Errors: `too-large` if there are too
   * many keys.
   */
  async *read(signal: AbortSignal): AsyncGenerator<void, void> {
    const { key, writer = 'none', areSecretsMasked } = this.#options;
    const stateBytesMax = key === undefined ? FULL_STATE_BYTES_MAX : undefined;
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

  findAround(key: string, index: bigint): AdjacentChanges<KeyChange> {
    const { change, previous, next } = this.window.findAdjacent(key, index);
    const toRow = (item: unknown) =>
      item === undefined ? undefined : this.#recorder?.toKeyChange(item, key);
    return { change: toRow(change), previous: toRow(previous), next: toRow(next) };
  }

  /**
   * Returns the index at which the log resumes after the last gap before `index`; undefined if there is no such gap.
   */
  findLastResumption(index: bigint): bigint | undefined {
    return this.#resumptions.findLast((each) => each <= index);
  }
}
