import { toRaftError } from '../../lib/errors.ts';
import type { Disk } from './disk.ts';
import { ROOT_DIRECTORY } from './disk-path.ts';
import {
  LOG_DIRECTORY,
  parseInstallingName,
  parseSegmentName,
  parseSnapshotName,
  ROOT_FILES,
  SNAPSHOT_DIRECTORY,
} from './layout.ts';

/** Each takes a file descriptor. */
const CONCURRENT_SYNCS_MAX = 32;

/** Lists the paths of the files whose content a node reads when it starts. */
export async function listNodeFiles(disk: Disk): Promise<readonly string[]> {
  const listIndexed = async (directory: string, parse: (name: string) => number | undefined) =>
    (await disk.list(directory)).flatMap((name) => (parse(name) === undefined ? [] : `${directory}/${name}`));
  return [
    ...(await disk.list(ROOT_DIRECTORY)).filter((name) => ROOT_FILES.includes(name)),
    ...(await listIndexed(LOG_DIRECTORY, parseSegmentName)),
    ...(await listIndexed(SNAPSHOT_DIRECTORY, (name) => parseSnapshotName(name) ?? parseInstallingName(name))),
  ];
}

/**
 * Makes a node's files durable, with their names and the path to them. A killed process or a `cp` may have left them in
 * the page cache, and nothing shows whether it has. The syncs overlap, so that a slow disk can serve them together.
 */
export async function syncNodeFiles(disk: Disk): Promise<void> {
  const names = await disk.list(ROOT_DIRECTORY);
  const directories = [ROOT_DIRECTORY, ...[LOG_DIRECTORY, SNAPSHOT_DIRECTORY].filter((name) => names.includes(name))];
  const syncs = [
    async () => await disk.fsyncParents?.(),
    ...directories.map((path) => async () => await disk.fsyncDir(path)),
    ...(await listNodeFiles(disk)).map((path) => () => syncFile(disk, path)),
  ].values();
  const work = async () => {
    for (const sync of syncs) await sync();
  };
  for (const result of await Promise.allSettled(Array.from({ length: CONCURRENT_SYNCS_MAX }, work)))
    if (result.status === 'rejected') throw result.reason;
}

async function syncFile(disk: Disk, path: string): Promise<void> {
  const file = await disk.open(path, { create: false }).catch((error: unknown) => {
    // If the node needs this file, its reader reports the same error.
    if (toRaftError(error).code !== 'not-permitted') throw error;
  });
  try {
    await file?.fdatasync();
  } finally {
    await file?.close();
  }
}
