import { open, readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { isNotFoundError } from '../../lib/fs-errors.ts';
import {
  checkSnapshot,
  hasSnapshotMagic,
  type ReadFile,
  readSnapshot,
  readSnapshotInfo,
} from '../../logfmt/snapshot.ts';
import type { Snapshot, SnapshotInfo } from '../../raft/model/snapshot.ts';
import {
  getSnapshotPath,
  parseInstallingName,
  parseSnapshotName,
  SNAPSHOT_DIRECTORY,
} from '../../raft/storage/layout.ts';
import { createUnreadableLogError } from './read-error.ts';

/** A snapshot file, which contains the state after the entry at `index`. */
export interface SnapshotFile {
  readonly path: string;
  readonly index: bigint;
  /** Whether it comes from the leader, and the node has yet to delete the log that it replaces. */
  readonly isInstalling: boolean;
}

/** Lists the snapshots of a data directory, oldest first. Returns none if the directory cannot be read. */
export async function listSnapshotFiles(dataDirectory: string): Promise<readonly SnapshotFile[]> {
  const directory = join(dataDirectory, SNAPSHOT_DIRECTORY);
  const names = await readdir(directory).catch(() => []);
  return names.sort().flatMap((name) => {
    const installingIndex = parseInstallingName(name);
    const index = parseSnapshotName(name) ?? installingIndex;
    if (index === undefined) return [];
    return { path: join(directory, name), index: BigInt(index), isInstalling: installingIndex !== undefined };
  });
}

/** Reads a snapshot into memory. Returns undefined if the file is damaged. */
export async function loadSnapshot(path: string): Promise<Snapshot | undefined> {
  return await withFileReader(path, readSnapshot);
}

/** Verifies a snapshot without loading its state into memory. Returns its metadata, or undefined if it is damaged. */
export async function verifySnapshotFile(path: string): Promise<SnapshotInfo | undefined> {
  return await withFileReader(path, checkSnapshot);
}

/** The result for one snapshot, as `raft log verify --json` prints it. */
export interface SnapshotReport {
  readonly file: string;
  /** The index of the last entry that the snapshot covers. */
  readonly snapshotOf: string;
  readonly ok: boolean;
}

/** Verifies the snapshots of a data directory, oldest first. Skips any that a running node deletes meanwhile. */
export async function* verifySnapshots(dataDirectory: string): AsyncGenerator<SnapshotReport, void> {
  for (const { path, index } of await listSnapshotFiles(dataDirectory)) {
    try {
      const ok = BigInt((await verifySnapshotFile(path))?.index ?? 0) === index;
      yield { file: path, snapshotOf: String(index), ok };
    } catch (error) {
      if (error instanceof RaftError) throw error;
      if (!isNotFoundError(error)) throw createUnreadableLogError(path, error);
    }
  }
}

/** Reads the metadata of a data directory's newest snapshot, without verifying its state. */
export async function readNewestSnapshotInfo(dataDirectory: string): Promise<SnapshotInfo | undefined> {
  const newest = (await listSnapshotFiles(dataDirectory)).at(-1);
  return newest && (await withFileReader(newest.path, readSnapshotInfo));
}

/** Verifies a file that may be a snapshot. Undefined if it is none, or unreadable. Errors: `unsupported`. */
export async function verifyLoneSnapshot(path: string): Promise<SnapshotReport | undefined> {
  if (!(await withFileReader(path, hasSnapshotMagic).catch(() => false))) return undefined;
  const info = await verifySnapshotFile(path);
  const nameIndex = parseSnapshotName(basename(path));
  const index = BigInt(nameIndex ?? info?.index ?? 0);
  return { file: path, snapshotOf: String(index), ok: info !== undefined && BigInt(info.index) === index };
}

async function withFileReader<T>(path: string, action: (read: ReadFile) => Promise<T>): Promise<T> {
  const file = await open(path).catch((error: unknown) => {
    // A running node may have finished the installation since the file was listed.
    const index = parseInstallingName(basename(path));
    if (index === undefined || !isNotFoundError(error)) throw error;
    return open(join(path, '../..', getSnapshotPath(index)));
  });
  try {
    return await action(async (position, length) => {
      const { buffer, bytesRead } = await file.read(Buffer.alloc(length), 0, length, position);
      return buffer.subarray(0, bytesRead);
    });
  } finally {
    await file.close();
  }
}
