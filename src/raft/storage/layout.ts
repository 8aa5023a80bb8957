// The file names in a data directory (docs/internals/format.md). Log segments are named after the index of their first
// entry.

import { type LogIndex, logIndex } from '../model/brands.ts';
import type { KeptState } from '../stats.ts';

/** The identity of the node and its cluster. */
export const NODE_FILE = 'node.json';
/** The hard state: current term and vote. */
export const STATE_FILE = 'state';
/** The commit hint: a lower bound on the commit index. */
export const COMMIT_FILE = 'commit';
/** The last known start count, term and commit index of each peer, used to detect a peer that has lost data. */
export const PEERS_FILE = 'peers';
/** Records that this node was found running on an older copy of its data. */
export const OUTDATED_FILE = 'outdated';
/** The highest feature level of the release that created the directory as that of a new cluster's initial member. */
export const BOOTSTRAP_LEVEL_FILE = 'bootstrap-level';
/** The settings of the node's last start. */
export const STARTUP_FILE = 'startup.json';
/** Hashes of a defined machine's results, against which a replay is checked. */
export const HASHES_FILE = 'hashes';
/** The top-level keys of a defined machine's initial state, for the version in effect. */
export const STATE_KEYS_FILE = 'state-keys';
/** Present in a new data directory until its join is finished. */
export const JOINING_FILE = 'joining';
/** The token with which an empty volume takes part in a bootstrap. An empty file means that it has been used. */
export const TOKEN_FILE = 'bootstrap-token';
/** The tokens of all initial members, if they are not the cluster id. */
export const ROSTER_FILE = 'bootstrap-roster';
/** Names the cluster from which this node was recovered. */
export const PREDECESSOR_FILE = 'recovered-from';
/** The last known deny file of each other member. */
export const DENY_LISTS_FILE = 'deny-lists';
export const LOCK_FILE = 'lock';
/** Begins the name of a subdirectory with the data that a node had before it rejoined. */
export const OLD_DATA_PREFIX = 'before-rejoin-';
/** In such a subdirectory: it may have writes that the cluster lacks, and is never pruned. */
export const KEPT_COPY_FILE = 'missing-writes';
/** The subdirectory in which a recovery or restore builds the new files. */
export const STAGING_DIRECTORY = 'prepared';
/** Marks a replacement of the files as ready. With this prefix, release 0.7.0 leaves it in place when it rejoins. */
export const REPLACEMENT_FILE = 'prepared.json';
/** Present in the last member's directory while a restore installs the files of all members. */
export const RESTORE_FILE = 'prepared-restore.json';
/** Records a conflict with a leader's log, until the operator deletes it or the node rejoins. */
export const CONFLICT_FILE = 'conflict.json';
/** Begins the name of a subdirectory with a copy of the data at the time of such a conflict. */
export const CONFLICT_COPY_PREFIX = 'conflict-';
/** Holds the state from before a repair while it is being written. */
export const PARTIAL_KEPT_STATE_FILE = 'before-repair-partial';
export const KEPT_STATE_PATTERN = /^before-repair-(\d{1,16})-(\d{1,16})\.snapshot$/;
export const LOG_DIRECTORY = 'log';
export const SNAPSHOT_DIRECTORY = 'snapshots';

/** The files beside the log and the snapshots that must survive a power loss. */
export const ROOT_FILES: readonly string[] = [
  NODE_FILE,
  STATE_FILE,
  COMMIT_FILE,
  PEERS_FILE,
  OUTDATED_FILE,
  BOOTSTRAP_LEVEL_FILE,
  STARTUP_FILE,
  HASHES_FILE,
  STATE_KEYS_FILE,
  JOINING_FILE,
  TOKEN_FILE,
  ROSTER_FILE,
  CONFLICT_FILE,
];

const INDEX_DIGITS = 20;
const SEGMENT_NAME_PATTERN = /^([0-9]{20})\.log$/;
const SNAPSHOT_NAME_PATTERN = /^([0-9]{20})\.snapshot$/;
const EXTRA_MARK_PATTERN = /^([0-9]{20})-([0-9]+)\.extra$/;
const INCOMING_NAME_PATTERN = /^[0-9]{20}\.incoming$/;
const INSTALLING_NAME_PATTERN = /^([0-9]{20})\.installing$/;

/** Selects the subdirectories with old data, newest first. */
export function listOldDataDirectories(names: readonly string[]): readonly string[] {
  const pattern = new RegExp(`^${OLD_DATA_PREFIX}([1-9]\\d*)$`);
  const numbers = names.flatMap((name) => pattern.exec(name)?.[1] ?? []);
  return numbers.sort((a, b) => Number(b) - Number(a)).map((number) => `${OLD_DATA_PREFIX}${number}`);
}

export function getSegmentPath(firstIndex: LogIndex): string {
  return `${LOG_DIRECTORY}/${padIndex(firstIndex)}.log`;
}

/** `index` is the last log index that the snapshot covers. */
export function getSnapshotPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${padIndex(index)}.snapshot`;
}

/** The name has the first and the last entry of the range that differed, so that the range outlasts a restart. */
export function getKeptStatePath({ after, through }: Omit<KeptState, 'file'>): string {
  return `before-repair-${after + 1}-${through}.snapshot`;
}

export function parseKeptStateName(file: string): KeptState | undefined {
  const [, first = 0, last = 0] = KEPT_STATE_PATTERN.exec(file)?.map(Number) ?? [];
  const isRange = first >= 1 && Number.isSafeInteger(first + last);
  return isRange ? { file, after: logIndex(first - 1), through: logIndex(last) } : undefined;
}

/** An empty file that marks the snapshot at `index` as an extra one: see `SaveOptions.extra`. */
export interface ExtraMark {
  readonly index: LogIndex;
  readonly logBytes: number;
}

export function getExtraMarkPath({ index, logBytes }: ExtraMark): string {
  return `${SNAPSHOT_DIRECTORY}/${padIndex(index)}-${logBytes}.extra`;
}

export function parseExtraMark(name: string): ExtraMark | undefined {
  const match = EXTRA_MARK_PATTERN.exec(name);
  const index = parseMatchedIndex(match);
  return index === undefined ? undefined : { index, logBytes: Number(match?.[2]) };
}

/** Returns the path of a leader's snapshot that is still being received. */
export function getIncomingSnapshotPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${padIndex(index)}.incoming`;
}

export function isIncomingSnapshot(name: string): boolean {
  return INCOMING_NAME_PATTERN.test(name);
}

/** Returns the path of a leader's snapshot that has arrived completely and waits to be installed. */
export function getReceivedSnapshotPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${padIndex(index)}.received`;
}

/** If this file exists at startup, the node first finishes installing the snapshot. */
export function getInstallingSnapshotPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${padIndex(index)}.installing`;
}

/** Returns the snapshot's index; undefined for other files. */
export function parseInstallingName(name: string): LogIndex | undefined {
  return parseMatchedIndex(INSTALLING_NAME_PATTERN.exec(name));
}

/** Returns the segment's first index; undefined for other files. */
export function parseSegmentName(name: string): LogIndex | undefined {
  return parseMatchedIndex(SEGMENT_NAME_PATTERN.exec(name));
}

/** Returns the snapshot's index; undefined for other files. */
export function parseSnapshotName(name: string): LogIndex | undefined {
  return parseMatchedIndex(SNAPSHOT_NAME_PATTERN.exec(name));
}

function padIndex(index: LogIndex): string {
  return String(index).padStart(INDEX_DIGITS, '0');
}

function parseMatchedIndex(match: RegExpExecArray | null): LogIndex | undefined {
  const index = Number(match?.[1]);
  return index >= 1 && Number.isSafeInteger(index) ? logIndex(index) : undefined;
}
