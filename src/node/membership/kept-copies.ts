// Old data in which raft has found writes that the cluster lacks. A mark keeps it until the operator deletes it.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { EMPTY_BYTES } from '../../lib/bytes.ts';
import { getErrorMessage } from '../../lib/errors.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { KEPT_COPY_FILE, listOldDataDirectories } from '../../raft/storage/layout.ts';
import { NodeDisk } from '../../raft/storage/node-disk.ts';
import { replaceFile } from '../../raft/storage/small-file.ts';

const RECHECK_MS = 1_000;

/** Never rejects, because the data has been moved by now. The mark is empty, so that a full disk can store it. */
export async function keepCopy(oldDataDir: string, warn: (message: string) => void): Promise<void> {
  try {
    await replaceFile(await NodeDisk.create(oldDataDir), KEPT_COPY_FILE, EMPTY_BYTES);
  } catch (error) {
    warn(`Copy ${oldDataDir} elsewhere, because later rejoins may delete it: ${getErrorMessage(error)}`);
  }
}

/** Returns a function that lists the marked copies. They can only get fewer while a node runs. */
export async function watchKeptCopies(dataDir: string, stopped: Promise<unknown>): Promise<() => readonly string[]> {
  let copies = await selectMarked(listOldDataDirectories(await readdir(dataDir)).map((name) => join(dataDir, name)));
  const stop = new AbortController();
  void stopped.then(() => stop.abort());
  const recheck = async () => {
    for (; copies.length > 0 && !stop.signal.aborted; await sleep(RECHECK_MS, stop.signal))
      copies = await selectMarked(copies);
  };
  void recheck();
  return () => copies;
}

async function selectMarked(copies: readonly string[]): Promise<readonly string[]> {
  const marks = await Promise.allSettled(copies.map((copy) => stat(join(copy, KEPT_COPY_FILE))));
  return copies.filter((_, position) => marks[position]?.status === 'fulfilled');
}
