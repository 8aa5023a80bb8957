// The optional file in which a recovered node records the cluster that it gave up. Nodes of that cluster may return,
// and nothing else shows which of the two came first. The record is not in `node.json`, which refuses unknown keys.
// A recovery by release 0.8.0 left no record.

import { decodeCheckedJson, encodeCheckedJson } from '../../logfmt/json-file.ts';
import type { Disk } from './disk.ts';
import { PREDECESSOR_FILE } from './layout.ts';
import { readIfIntact, replaceFile } from './small-file.ts';

/** The first entry of a term that a log still had. */
export interface TermStart {
  readonly index: number;
  readonly term: number;
  /** The CRC-32 of the entry's command. */
  readonly checksum: number;
}

export interface Predecessor {
  readonly clusterId: string;
  /** The clusters that were given up before, if this one had been recovered too. */
  readonly earlierIds?: readonly string[] | undefined;
  /** The cluster that was recovered from it. The record is void in a directory of any other. */
  readonly successorId: string;
  /** The last entry that the recovery kept. */
  readonly lastIndex: number;
  readonly lastTerm: number;
  /** Set if the recovery replaced the log by a snapshot. A node that rejoins compares its old data with these instead. */
  readonly termStarts?: readonly TermStart[] | undefined;
  readonly members: readonly { readonly id: string; readonly url: string }[];
}

export async function savePredecessor(disk: Disk, predecessor: Predecessor): Promise<void> {
  await replaceFile(disk, PREDECESSOR_FILE, encodeCheckedJson(predecessor));
}

/** Undefined if the file is missing or unreadable: a node runs just as well without it. */
export function readPredecessor(disk: Disk): Promise<Predecessor | undefined> {
  return readIfIntact(disk, PREDECESSOR_FILE, decodeCheckedJson<Predecessor>).catch(() => undefined);
}
