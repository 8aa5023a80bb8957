import { readdir } from 'node:fs/promises';
import { REPLACEMENT_FILE, STAGING_DIRECTORY } from '../../raft/storage/layout.ts';
import type { Replacement } from '../../raft/storage/pending-replacement.ts';

/** Only reads. `path` need not be a data directory, or exist. */
export async function readPendingReplacement(path: string): Promise<Replacement | undefined> {
  if (!(await listNames(path)).includes(REPLACEMENT_FILE)) return undefined;
  const { NodeDisk } = await import('../../raft/storage/node-disk.ts');
  const { findPendingReplacement } = await import('../../raft/storage/pending-replacement.ts');
  return await findPendingReplacement(await NodeDisk.create(path));
}

/** Throws `configuration` if the files in `path` are being replaced: they are then not those that a node would use. */
export async function requireCurrentFiles(path: string): Promise<void> {
  const names = await listNames(path);
  if (!names.includes(REPLACEMENT_FILE) && !names.includes(STAGING_DIRECTORY)) return;
  const { createPendingError, isBlankName } = await import('../../raft/storage/pending-replacement.ts');
  const pending = await readPendingReplacement(path);
  if (pending !== undefined) throw createPendingError(path, pending.cause);
  if (names.every(isBlankName)) throw createPendingError(path, { type: 'restore' });
}

function listNames(path: string): Promise<readonly string[]> {
  return readdir(path).catch(() => []);
}
