import { open, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { isNotFoundError } from '../../lib/fs-errors.ts';
import { checkSnapshot, type ReadFile, readSnapshot } from '../../logfmt/snapshot.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import { unreadableLog } from './unreadable.ts';

/** A file with the state after the entry at `index`. */
export interface SnapshotFile {
  readonly path: string;
  readonly index: bigint;
}

/** The subdirectory of a data directory with the snapshots. */
const SNAPSHOT_DIRECTORY = 'snapshots';

const SNAPSHOT_NAME = /^([0-9]{20})\.snapshot$/;
const INSTALLING_NAME = /^[0-9]{20}\.installing$/;

/** The snapshots of a data directory, the oldest first. None if they cannot be listed. */
export async function snapshotsIn(dataDirectory: string): Promise<readonly SnapshotFile[]> {
  const directory = join(dataDirectory, SNAPSHOT_DIRECTORY);
  const names = await readdir(directory).catch(() => []);
  return names.sort().flatMap((name) => {
    const digits = SNAPSHOT_NAME.exec(name)?.[1];
    return digits === undefined ? [] : [{ path: join(directory, name), index: BigInt(digits) }];
  });
}

/** A leader's snapshot that was replacing the log when the node stopped. The next start deletes what is left of that log. */
export async function installingIn(dataDirectory: string): Promise<string | undefined> {
  const directory = join(dataDirectory, SNAPSHOT_DIRECTORY);
  const name = (await readdir(directory).catch(() => [])).find((each) => INSTALLING_NAME.test(each));
  return name && join(directory, name);
}

/** Undefined if the file is damaged. */
export async function loadSnapshot(path: string): Promise<Snapshot | undefined> {
  return await withFile(path, readSnapshot);
}

/** Checks a file without keeping its state in memory. Undefined if it is damaged. */
export async function inspectSnapshot(path: string): Promise<SnapshotInfo | undefined> {
  return await withFile(path, checkSnapshot);
}

/** The result for one snapshot, as `raft log verify --json` prints it. */
export interface SnapshotReport {
  readonly file: string;
  /** The snapshot has the state after this entry. */
  readonly snapshotOf: string;
  readonly ok: boolean;
}

/** Checks the snapshots of a data directory, the oldest first. One that a node deletes meanwhile is left out. */
export async function* verifySnapshots(dataDirectory: string): AsyncGenerator<SnapshotReport, void> {
  for (const { path, index } of await snapshotsIn(dataDirectory)) {
    try {
      const ok = BigInt((await inspectSnapshot(path))?.index ?? 0) === index;
      yield { file: path, snapshotOf: String(index), ok };
    } catch (error) {
      if (error instanceof RaftError) throw error;
      if (!isNotFoundError(error)) throw unreadableLog(path, error);
    }
  }
}

async function withFile<T>(path: string, action: (read: ReadFile) => Promise<T>): Promise<T> {
  const file = await open(path);
  try {
    return await action(async (position, length) => {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
      return buffer.subarray(0, bytesRead);
    });
  } finally {
    await file.close();
  }
}
