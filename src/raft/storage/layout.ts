import { type LogIndex, logIndex } from '../model/brands.ts';

/**
 * The names in a data directory (docs/FORMAT.md). Segments of the log are named after the index of their first entry.
 */
export const NODE_FILE = 'node.json';
export const STATE_FILE = 'state';
export const COMMIT_FILE = 'commit';
export const PEERS_FILE = 'peers';
export const OUTDATED_FILE = 'outdated';
export const LOCK_FILE = 'lock';
export const LOG_DIRECTORY = 'log';
export const SNAPSHOT_DIRECTORY = 'snapshots';

const INDEX_DIGITS = 20;
const SEGMENT_NAME = /^([0-9]{20})\.log$/;
const SNAPSHOT_NAME = /^([0-9]{20})\.snapshot$/;
const INSTALLING_NAME = /^([0-9]{20})\.installing$/;

/** The path of the segment that starts with entry `firstIndex`. */
export function segmentPath(firstIndex: LogIndex): string {
  return `${LOG_DIRECTORY}/${digitsOf(firstIndex)}.log`;
}

/** The path of the snapshot that was taken after entry `index`. */
export function snapshotPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${digitsOf(index)}.snapshot`;
}

/** A leader's snapshot of which parts are still missing. */
export function incomingPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${digitsOf(index)}.incoming`;
}

export function isIncoming(name: string): boolean {
  return name.endsWith('.incoming');
}

/** A leader's snapshot that has arrived, and is to replace the log. */
export function receivedPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${digitsOf(index)}.received`;
}

/** A leader's snapshot that is replacing the log. If there is one when a node starts, it finishes that first. */
export function installingPath(index: LogIndex): string {
  return `${SNAPSHOT_DIRECTORY}/${digitsOf(index)}.installing`;
}

/** The index of a snapshot that is replacing the log, from its file name; undefined for other files. */
export function parseInstallingName(name: string): LogIndex | undefined {
  return indexIn(INSTALLING_NAME.exec(name));
}

/** The first index of a segment, from its file name; undefined for other files. */
export function parseSegmentName(name: string): LogIndex | undefined {
  return indexIn(SEGMENT_NAME.exec(name));
}

/** The index of a snapshot, from its file name; undefined for other files. */
export function parseSnapshotName(name: string): LogIndex | undefined {
  return indexIn(SNAPSHOT_NAME.exec(name));
}

function digitsOf(index: LogIndex): string {
  return String(index).padStart(INDEX_DIGITS, '0');
}

function indexIn(match: RegExpExecArray | null): LogIndex | undefined {
  const index = Number(match?.[1]);
  return index >= 1 && Number.isSafeInteger(index) ? logIndex(index) : undefined;
}
