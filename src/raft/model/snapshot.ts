import type { LogIndex, Term } from './brands.ts';
import type { Configuration } from './configuration.ts';

/** The metadata of a snapshot (§7). It is identical on every node that takes a snapshot at this index. */
export interface SnapshotInfo {
  readonly clusterId: string;
  /** The index of the last entry that the snapshot includes. */
  readonly index: LogIndex;
  readonly term: Term;
  /** The highest entry timestamp up to `index`, or null. The last entry's may be lower: clocks can go backwards. */
  readonly timeMs: number | null;
  /** The cluster's feature level at `index` (see `LEVEL_MAX`). Absent means 0. */
  readonly level?: number;
  /** The latest configuration that the snapshot includes, and the index of its entry; index 0 for the initial one. */
  readonly configuration: { readonly index: LogIndex; readonly configuration: Configuration };
}

export interface Snapshot {
  readonly info: SnapshotInfo;
  /** The serialized state machine, including its sessions. */
  readonly state: Uint8Array;
  /** The size of the snapshot file. */
  readonly bytes: number;
}
