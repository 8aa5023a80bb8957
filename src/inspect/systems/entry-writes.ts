import type { PayloadKind } from '../../raft/model/entry.ts';
import type { LogEntry } from './foreign-entry.ts';

/** One key access in an entry, reduced to what write statistics need. */
export interface KeyWrite {
  readonly op: string;
  readonly key: string;
  /** The group that the key belongs to. See `KeyChange.group`. */
  readonly group?: string | undefined;
  /** The length of the value; undefined if the entry writes none or does not reveal its length. */
  readonly valueBytes?: number | undefined;
  readonly isRead?: boolean;
}

/** The keys that an entry writes, and the client that sent it. */
export interface EntryWrites {
  readonly kind: PayloadKind;
  /** The client's name; undefined if the entry does not identify it. */
  readonly client: string | undefined;
  readonly changes: readonly KeyWrite[];
}

/**
 * Extracts the writes of an entry. Call it for every entry in log order, because earlier entries define names that
 * later ones refer to.
 */
export type WritesExtractor = (entry: LogEntry) => EntryWrites;
