// The random token with which an empty volume takes part in a bootstrap, at most once. The caller holds the lock.

import { randomBytes } from 'node:crypto';
import { readdir } from 'node:fs/promises';
import { decodeUtf8, EMPTY_BYTES, encodeUtf8 } from '../../lib/bytes.ts';
import { RaftError } from '../../lib/errors.ts';
import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { belongsToVolume } from '../../lib/volume.ts';
import type { Disk } from '../../raft/storage/disk.ts';
import { LOCK_FILE, LOG_DIRECTORY, ROSTER_FILE, STARTUP_FILE, TOKEN_FILE } from '../../raft/storage/layout.ts';
import { requireNothingStaged } from '../../raft/storage/pending-replacement.ts';
import { readSmallFile, replaceFile } from '../../raft/storage/small-file.ts';

const TOKEN_BYTES = 6;

/** What a volume may have before a node has run on it. */
const BLANK_VOLUME_PATTERN = new RegExp(`^(${LOG_DIRECTORY}$|${LOCK_FILE}|${TOKEN_FILE})`);

/**
 * Throws `configuration` if a directory without a node's data has other files. The path is then probably wrong, such as
 * the parent of the data directory, and the node would start an empty cluster or move those files aside.
 */
export async function requireBlankVolume(directory: string, allowsOtherFiles: boolean): Promise<void> {
  const names = await readdir(directory);
  if (!names.includes(STARTUP_FILE)) requireNothingStaged(directory, names);
  const stranger = names.find((name) => !belongsToVolume(name) && !BLANK_VOLUME_PATTERN.test(name));
  if (allowsOtherFiles || stranger === undefined || names.includes(STARTUP_FILE) || names.includes(TOKEN_FILE)) return;
  throw new RaftError('configuration', `${directory} has no node data, but is not empty: it contains ${stranger}.`, {
    suggestions: ['Check the path of the data directory. A new node that joins automatically needs an empty one.'],
  });
}

/** Returns the token of an empty volume, and creates it durably. Undefined if it is erased, or a node has run here. */
export async function loadToken(disk: Disk): Promise<string | undefined> {
  if ((await readSmallFile(disk, STARTUP_FILE, SMALL_BODY_BYTES_MAX)) !== undefined) return undefined;
  const bytes = await readSmallFile(disk, TOKEN_FILE, SMALL_BODY_BYTES_MAX);
  if (bytes !== undefined) return decodeUtf8(bytes) || undefined;
  const token = randomBytes(TOKEN_BYTES).toString('hex');
  await replaceFile(disk, TOKEN_FILE, encodeUtf8(token));
  return token;
}

/** Writes nothing unless there is a token, so that a member can start on a full disk. */
export async function eraseToken(disk: Disk): Promise<void> {
  if (await hasUnusedToken(disk)) await replaceFile(disk, TOKEN_FILE, EMPTY_BYTES);
}

export async function hasUnusedToken(disk: Disk): Promise<boolean> {
  const bytes = await readSmallFile(disk, TOKEN_FILE, SMALL_BODY_BYTES_MAX);
  return bytes !== undefined && bytes.length > 0;
}

export async function saveRoster(disk: Disk, roster: string): Promise<void> {
  await replaceFile(disk, ROSTER_FILE, encodeUtf8(roster));
}

/** Undefined if the file is missing or unreadable. An initial member that is still empty then joins as a new one. */
export async function readRoster(disk: Disk): Promise<string | undefined> {
  const bytes = await readSmallFile(disk, ROSTER_FILE, SMALL_BODY_BYTES_MAX).catch(() => undefined);
  return bytes && /^[0-9a-f-]+$/.exec(decodeUtf8(bytes))?.[0];
}
