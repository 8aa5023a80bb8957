// The `joining` file, which a new data directory has until its join is finished. The caller holds the lock.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { decodeUtf8, encodeUtf8 } from '../../lib/bytes.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { JOINING_FILE } from '../../raft/storage/layout.ts';
import { readSmallFile, replaceFile } from '../../raft/storage/small-file.ts';

/** `addedAt` is the index of the configuration that added the directory, once there is one. */
export async function saveJoinMark(disk: Disk, incarnation: string, addedAt: number | undefined): Promise<void> {
  await replaceFile(disk, JOINING_FILE, encodeUtf8(addedAt === undefined ? '' : `${incarnation} ${addedAt}\n`));
}

export async function readAddedAt(disk: Disk, incarnation: string): Promise<number | undefined> {
  const bytes = await readSmallFile(disk, JOINING_FILE, SMALL_BODY_BYTES_MAX);
  const [owner, index] = bytes === undefined ? [] : decodeUtf8(bytes).split(' ');
  return owner === incarnation ? Number(index) : undefined;
}

export async function removeJoinMark(dataDir: string): Promise<void> {
  await rm(join(dataDir, JOINING_FILE), { force: true });
}
