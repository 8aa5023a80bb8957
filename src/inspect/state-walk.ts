import type { LogEntry } from '../systems/foreign-entry.ts';
import type { SegmentItem } from './log-file.ts';
import type { ReplayedChange, ReplayOptions } from './replay.ts';
import type { Secrets } from './secrets.ts';

/** The key-value state of a log from entry to entry. */
export interface StateWalk {
  /** This map changes with every step. */
  readonly values: ReadonlyMap<string, string>;
  readonly startIndex: bigint;
  /** The entries that were applied. */
  readonly steps: AsyncIterable<WalkStep>;
  /** What is not known about the state, each as a sentence. Complete after the last step. */
  readonly gaps: readonly string[];
}

export interface WalkStep {
  readonly found: SegmentItem;
  readonly frame: LogEntry;
  /** In order. */
  changes(): readonly WalkedChange[];
  /** Nothing was applied yet: the state before this entry is known from now on, because it was saved. */
  readonly isRestored?: true;
}

export interface WalkedChange extends ReplayedChange {
  /** As the operators of another system would describe it. */
  readonly words?: string;
}

export interface WalkOptions extends Omit<ReplayOptions, 'at'> {
  /** By default, values are as they are in the log. Conditions always see them so. */
  readonly secrets?: Secrets | undefined;
}
