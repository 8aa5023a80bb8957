import { dirname } from 'node:path';
import type { Position } from '../../../logfmt/frame.ts';
import { TimeSlice } from '../../browse/short-steps.ts';
import type {
  ChangeHistoryRequest,
  LogReplay,
  RecorderOptions,
  ReplayedEntry,
} from '../../replay/log-replay.ts';
import type { ForeignEffect, ForeignReplay, SavedReplay } from '../../systems/foreign-replay.ts';
import type { ForeignFormat, ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import { ForeignRecorder } from './key-history.ts';
import { readForeignPieces } from './read.ts';
import { serverFiles } from './server-files.ts';

/** Replays the log of another system for the goal `changes`: from its first entry, and also if entries are missing. */
export class EntryReplay implements LogReplay<ForeignEffect> {
  readonly start: Position;
  readonly gaps = { startIndex: 0n, isStartUnknown: false, resumptions: [] as bigint[] };
  readonly batches: LogReplay<ForeignEffect>['batches'];
  readonly #format: ForeignFormat;

  constructor(location: LogLocation, format: ForeignFormat, request: ChangeHistoryRequest) {
    this.start = { index: (location.segments[0].firstIndex ?? 1n) - 1n, term: 0n };
    this.#format = format;
    this.batches = this.#applyEntries(location, request);
  }

  listItems(): readonly never[] {
    return [];
  }

  createRecorder(options: RecorderOptions): ForeignRecorder {
    return new ForeignRecorder(this.#format, options);
  }

  async *#applyEntries(
    location: LogLocation,
    { key, needsRestored = false, stateBytesMax, progress, signal }: ChangeHistoryRequest,
  ): AsyncGenerator<readonly ReplayedEntry<ForeignEffect>[], void> {
    const format = this.#format;
    const [{ path }] = location.segments;
    const isWanted = (name: string) => key === undefined || name === key;
    const states = (await format.savedKeys?.(serverFiles(dirname(path), stateBytesMax))) ?? [];
    const steps = new TimeSlice();
    const savedAt = async (index: bigint) =>
      await states.find((state) => state.index === index)?.read(isWanted);
    let replay: ForeignReplay | undefined;
    let next: bigint | undefined;
    /** The replay began with all keys. */
    let isWhole = false;
    let hasEarlierState = false;
    const learn = (reader: ForeignReader) => {
      hasEarlierState = reader.hasEarlierState === true;
    };
    for await (const piece of readForeignPieces(location, learn, { signal })) {
      let entries: ReplayedEntry<ForeignEffect>[] = [];
      steps.restart();
      for (const found of piece) {
        progress?.(found);
        const { item } = found;
        // What damaged or missing entries did is not known, so the replay begins anew behind them.
        if (item.type === 'problem' && item.problem.fatal) next = undefined;
        if (item.type === 'problem' || item.isOverwritten === true) continue;
        const { frame } = item;
        const { index } = frame;
        const isFirst = replay === undefined;
        if (replay === undefined || index !== next) {
          if (isFirst) this.gaps.startIndex = index - 1n;
          else this.gaps.resumptions.push(index);
          isWhole = index === 1n && !hasEarlierState;
          replay = format.replay({ isWhole, isWanted });
        }
        const state: SavedReplay | undefined = isWhole ? undefined : await savedAt(index - 1n);
        if (state !== undefined) [replay, isWhole] = [state.replay, true];
        const restored = needsRestored && state !== undefined ? [...state.replay.items()] : undefined;
        if (isFirst) this.gaps.isStartUnknown = !isWhole;
        next = index + 1n;
        entries.push({ found, frame, restored, effect: replay.apply(frame) });
        if (!steps.isExpired) continue;
        yield entries;
        entries = [];
        steps.restart();
      }
      yield entries;
    }
  }
}
