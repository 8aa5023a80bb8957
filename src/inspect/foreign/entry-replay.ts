import { dirname } from 'node:path';
import type { LogEntry } from '../../systems/foreign-entry.ts';
import type {
  ForeignEffect,
  ForeignItem,
  ForeignReplay,
  ReplayStart,
  SavedReplay,
} from '../../systems/foreign-replay.ts';
import type { ForeignReader } from '../../systems/log-format.ts';
import type { LogLocation } from '../locate.ts';
import type { SegmentItem } from '../log-file.ts';
import type { LogProgress } from '../progress.ts';
import { ShortSteps } from '../short-steps.ts';
import { readForeignPieces } from './read.ts';
import { serverFiles } from './server-files.ts';

/** An entry and what it did. */
export interface ReplayedEntry {
  readonly found: SegmentItem;
  readonly frame: LogEntry;
  readonly effect: ForeignEffect;
  /** The keys before it, if a state beside the log has what earlier entries did not show. Only if they are asked for. */
  readonly restored?: readonly ForeignItem[] | undefined;
}

export interface EntryReplayOptions {
  readonly isWanted: ReplayStart['isWanted'];
  readonly needsRestored?: boolean;
  /** Errors: `too-large` if a state beside the log has more. */
  readonly stateBytesMax?: number | undefined;
}

interface EntryOptions {
  readonly progress?: LogProgress | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Replays the log of another system, also if entries are missing. */
export class EntryReplay {
  /** The entries up to this one are gone. */
  startIndex = 0n;
  /** There was a state before the first entry, and it is not known. */
  isStartUnknown = false;
  /** Entries are missing before these, behind the start. */
  readonly resumptions: bigint[] = [];
  readonly #location: LogLocation;
  readonly #options: EntryReplayOptions;

  constructor(location: LogLocation, options: EntryReplayOptions) {
    this.#location = location;
    this.#options = options;
  }

  /** Entries are missing before this one, the last such place so far. */
  get resumedAt(): bigint | undefined {
    return this.resumptions.at(-1);
  }

  /** Many at a time: to wait for each takes longer than to replay it. Throws if the signal comes. */
  async *pieces({ progress, signal }: EntryOptions = {}): AsyncGenerator<readonly ReplayedEntry[], void> {
    const [{ format, path }] = this.#location.segments;
    if (format === undefined) throw new Error(`${this.#location.path} has no format`);
    const { isWanted, needsRestored = false, stateBytesMax } = this.#options;
    const states = (await format.savedKeys?.(serverFiles(dirname(path), stateBytesMax))) ?? [];
    const steps = new ShortSteps();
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
    for await (const piece of readForeignPieces(this.#location, learn, { signal })) {
      let entries: ReplayedEntry[] = [];
      steps.begin();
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
          if (isFirst) this.startIndex = index - 1n;
          else this.resumptions.push(index);
          isWhole = index === 1n && !hasEarlierState;
          replay = format.replay({ isWhole, isWanted });
        }
        const state: SavedReplay | undefined = isWhole ? undefined : await savedAt(index - 1n);
        if (state !== undefined) [replay, isWhole] = [state.replay, true];
        const restored = needsRestored && state !== undefined ? [...state.replay.items()] : undefined;
        if (isFirst) this.isStartUnknown = !isWhole;
        next = index + 1n;
        entries.push({ found, frame, restored, effect: replay.apply(frame) });
        if (!steps.isOver) continue;
        yield entries;
        entries = [];
        steps.begin();
      }
      yield entries;
    }
  }
}
