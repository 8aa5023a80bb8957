import type { PayloadKind } from '../../raft/model/entry.ts';
import type { LogEntry } from './foreign-entry.ts';

/** A key that an entry names, as far as statistics need it. */
export interface KeyWrite {
  readonly op: string;
  readonly key: string;
  /** See `KeyChange`. */
  readonly group?: string | undefined;
  /** Undefined if the entry writes no value, or does not show its length. */
  readonly valueBytes?: number | undefined;
  readonly isRead?: boolean;
}

/** What an entry does, and for whom. */
export interface EntryWrites {
  readonly kind: PayloadKind;
  /** Undefined if the entry does not show it. */
  readonly client: string | undefined;
  readonly changes: readonly KeyWrite[];
}

/** Call it for each entry, in the order of the log: earlier ones have the names for later ones. */
export type WritesOf = (entry: LogEntry) => EntryWrites;
