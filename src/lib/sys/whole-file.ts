import { randomBytes } from 'node:crypto';
import { rmSync, type Stats } from 'node:fs';
import { link, lstat, open, rename, rm, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { systemCodeOf } from '../fs-errors.ts';
import { giveTo, giveToDirectory } from './owner.ts';
import { syncDirectory } from './sync-directory.ts';

export interface WholeFileOptions {
  /** Whether it may replace an existing file, whose owner and mode it takes. By default, that is the error EEXIST. */
  readonly replaces?: boolean;
  readonly mode?: number;
  /** Is called with the temporary path when the file is whole and synced. If this throws, the file never gets its name. */
  readonly beforeNaming?: (temporary: string) => Promise<unknown>;
  /** The same for a new file whose content decides its name. Returns another path in the same directory. */
  readonly nameOf?: (temporary: string) => Promise<string>;
}

/**
 * Writes a file that gets its name only when it is whole and synced. Until then it is beside that under a temporary name,
 * and an error or a signal removes it. Errors: those of the system, of the pieces and of `beforeNaming`.
 */
export async function writeWhole(
  path: string,
  pieces: AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>,
  { replaces = false, mode, beforeNaming, nameOf }: WholeFileOptions = {},
): Promise<void> {
  const before = await (replaces ? stat(path) : lstat(path)).catch(() => undefined);
  if (before !== undefined && !replaces) throw alreadyExists(path);
  // The name is random, so it cannot be a link or belong to another command.
  const temporary = `${path}.${randomBytes(4).toString('hex')}.new`;
  const discard = (): void => rmSync(temporary, { force: true });
  // Commands end with `process.exit` when they get a signal.
  process.once('exit', discard);
  try {
    await writeSynced(temporary, pieces, { before, mode });
    await beforeNaming?.(temporary);
    if (replaces) await rename(temporary, path);
    else await nameNew(temporary, (await nameOf?.(temporary)) ?? path);
  } finally {
    process.off('exit', discard);
    discard();
  }
  await syncDirectory(dirname(path));
}

async function writeSynced(
  path: string,
  pieces: AsyncIterable<string | Uint8Array> | Iterable<string | Uint8Array>,
  { before, mode }: { readonly before: Stats | undefined; readonly mode: number | undefined },
): Promise<void> {
  const file = await open(path, 'wx', mode ?? (before === undefined ? undefined : 0o600));
  try {
    await (before === undefined ? giveToDirectory(file, path) : giveTo(file, before));
    // Only now, because a change of the owner can clear some bits.
    if (before !== undefined) await file.chmod(mode ?? before.mode & 0o7777);
    for await (const piece of pieces) await file.writeFile(piece);
    await file.sync();
  } finally {
    await file.close();
  }
}

/** What the kernel answers if a file system has no hard links, such as that of most USB sticks. */
const NO_LINKS: ReadonlySet<string | undefined> = new Set(['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS']);

/** Unlike a rename, this never replaces a file. */
async function nameNew(temporary: string, path: string): Promise<void> {
  try {
    await link(temporary, path);
  } catch (error) {
    if (!NO_LINKS.has(systemCodeOf(error))) throw error;
    // The rename then replaces only the empty file that this creates.
    await (await open(path, 'wx')).close();
    await rename(temporary, path).catch(async (cause: unknown) => {
      await rm(path);
      throw cause;
    });
  }
}

function alreadyExists(path: string): Error {
  return Object.assign(new Error(`EEXIST: file already exists, open '${path}'`), { code: 'EEXIST' });
}
