// The `joining` file, which a new data directory has until its join is finished. The caller holds the lock.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeUtf8, EMPTY_BYTES, encodeUtf8 } from '../../lib/bytes.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { JOINING_FILE } from '../../raft/storage/layout.ts';
import { readSmallFile, replaceFile } from '../../raft/storage/small-file.ts';

/** `addedAt` is the index of the configuration that added the directory, once there is one. */
export async function saveJoinMark(disk: Disk, incarnation: string, addedAt: number | undefined): Promise<void> {
  await replaceFile(disk, JOINING_FILE, encodeUtf8(addedAt === undefined ? '' : `${incarnation} ${addedAt}\n`));
}

export async function readAddedAt(disk: Disk, incarnation: string | undefined): Promise<number | undefined> {
  const bytes = await readSmallFile(disk, JOINING_FILE, SMALL_BODY_BYTES_MAX);
  const [owner, index] = bytes === undefined ? [] : decodeUtf8(bytes).split(' ');
  return owner && owner === incarnation ? Number(index) : undefined;
}

/** Keeps the file, which also shows that the directory never finished a join. */
export async function forgetAddition(disk: Disk): Promise<void> {
  const bytes = await readSmallFile(disk, JOINING_FILE, SMALL_BODY_BYTES_MAX);
  if (bytes !== undefined) await replaceFile(disk, JOINING_FILE, EMPTY_BYTES);
}

export async function removeJoinMark(dataDir: string): Promise<void> {
  await rm(join(dataDir, JOINING_FILE), { force: true });
}
