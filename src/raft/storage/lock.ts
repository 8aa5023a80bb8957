import { createHash, randomBytes } from 'node:crypto';
import { link, open, readdir, readFile, rename, stat, unlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { tryParseJson } from '../../lib/json.ts';
import { LOCK_HEARTBEAT_MS, LOCK_SILENCE_MS, LOCK_TRUST_MS } from '../../lib/limits.ts';
import { createFileForOwner } from '../../lib/sys/owner.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { ProcessTable } from '../ports.ts';
import { diskError } from './disk-error.ts';
import { LOCK_FILE } from './layout.ts';
import {
  type DirectoryInode,
  hasHeartbeat,
  isRunning,
  judgeHolder,
  type LockHolder,
  listenAsHolder,
} from './lock-holder.ts';

const ATTEMPTS_MAX = 20;
const TOKEN_BYTES = 8;
const CLAIM_DIGITS = 16;

/** What the holder of a data directory records besides its process identity. */
export interface LockDetails {
  readonly id: string;
  /** The node's base URL, once it is listening. */
  readonly url?: string;
  /** Why it does not listen yet, if that may take a while: a clause about the node. */
  readonly waits?: string;
}

/** The content of a `lock` file: JSON. */
export interface LockContent extends LockDetails, LockHolder {}

/**
 * Locks an existing data directory for this process. A lock is valid only while its holder is alive (`judgeHolder`).
 * Otherwise it is stale and is taken over, after a wait of `LOCK_SILENCE_MS` if it is from another machine or from
 * before a reboot. Errors: `already-running` (73); `not-permitted`, `disk-full`, `disk-failed`.
 *
 * If two processes find the same stale lock, only one may take it over. So a stale lock is never deleted by name,
 * because that name may already be the new lock of the other process. Instead, a process creates a claim file that is
 * named after the content of the stale lock, which only one process can do. It then checks that the stale lock is still
 * there, and renames its own lock over it.
 */
export async function acquireLock(
  directory: string,
  processes: ProcessTable,
  details: LockDetails,
): Promise<HeldLock> {
  try {
    const inode = await inodeOf(directory);
    for (let round = 0; round < ATTEMPTS_MAX; round++) {
      const token = randomBytes(TOKEN_BYTES).toString('hex');
      const content = { ...processes.self(), ...details, ...inode, token };
      const lock = await takeOnce({ directory, processes, inode }, content);
      if (lock !== undefined) return lock;
    }
  } catch (error) {
    throw error instanceof RaftError ? error : diskError('lock', directory, error);
  }
  throw new RaftError(
    'already-running',
    `Could not lock ${directory}: other processes keep locking and releasing it.`,
    { suggestions: [`cat ${quoteShellArg(join(directory, LOCK_FILE))}   # shows the process that holds it`] },
  );
}

/**
 * Reads a directory's lock, whether or not its holder is alive. Undefined if the lock is missing or invalid, or was
 * copied from another directory.
 */
export async function readLock(directory: string): Promise<LockContent | undefined> {
  const content = parseLock(await readIfThere(join(directory, LOCK_FILE)));
  if (content === undefined) return undefined;
  const { dev, ino } = await inodeOf(directory);
  return content.dev === dev && content.ino === ino ? content : undefined;
}

/**
 * Reads a directory's lock if its holder is alive, else undefined. Never waits: a holder on another machine counts as
 * alive if its last heartbeat is recent by this machine's clock.
 */
export async function readLiveLock(
  directory: string,
  processes: ProcessTable,
): Promise<LockContent | undefined> {
  const path = join(directory, LOCK_FILE);
  const content = parseLock(await readIfThere(path));
  if (content === undefined) return undefined;
  const verdict = await judgeHolder(content, { directory, inode: await inodeOf(directory), processes });
  if (verdict !== 'unknown') return verdict === 'alive' ? content : undefined;
  const { mtimeMs } = await stat(path);
  return Date.now() - mtimeMs < LOCK_SILENCE_MS ? content : undefined;
}

/** A lock that this process holds. */
export class HeldLock {
  /** Resolves if the lock is lost because its file was deleted or replaced. */
  readonly lost: Promise<RaftError>;
  readonly #path: string;
  readonly #stopListening: () => Promise<void>;
  readonly #heartbeat: NodeJS.Timeout;
  #content: LockContent;
  /** When the lock was last seen intact. Uses the wall clock, which continues while the machine is suspended. */
  #seenMs = Date.now();
  #isLost = false;
  #lose: (reason: RaftError) => void = () => {};

  constructor(directory: string, content: LockContent, stopListening: () => Promise<void>) {
    this.#path = join(directory, LOCK_FILE);
    this.#content = content;
    this.#stopListening = stopListening;
    this.lost = new Promise((resolve) => {
      this.#lose = resolve;
    });
    this.#heartbeat = setInterval(() => void this.#beat(), LOCK_HEARTBEAT_MS).unref();
  }

  get content(): LockContent {
    return this.#content;
  }

  /** Whether the lock was seen intact within the last `LOCK_TRUST_MS`, and not lost since. */
  get isTrusted(): boolean {
    return !this.#isLost && Math.abs(Date.now() - this.#seenMs) < LOCK_TRUST_MS;
  }

  /** Whether this process still holds the lock. Reads its file unless it `isTrusted`. */
  async isHeld(): Promise<boolean> {
    return this.isTrusted || (await this.#beat());
  }

  /** Throws `already-running` if another process may have taken the directory. */
  async require(): Promise<void> {
    if (!(await this.isHeld())) throw await this.lost;
  }

  /**
   * Adds details to the lock, such as the node's URL when it is listening. Errors: `already-running`, `disk-full`,
   * `disk-failed`.
   */
  async update(details: Partial<LockDetails>): Promise<void> {
    await this.require();
    this.#content = { ...this.#content, ...details };
    const temporary = `${this.#path}.${this.#content.token}`;
    try {
      await createFileForOwner(temporary);
      await writeFile(temporary, textOf(this.#content));
      await rename(temporary, this.#path);
    } catch (error) {
      throw diskError('write', this.#path, error);
    }
  }

  /** Releases the directory. If another process has taken the lock in the meantime, it is left alone. */
  async release(): Promise<void> {
    clearInterval(this.#heartbeat);
    if (await this.#isOwn()) await discard(this.#path);
    await this.#stopListening();
  }

  /** Sends a heartbeat by touching the lock file. False if the lock is lost. */
  async #beat(): Promise<boolean> {
    try {
      if (!(await this.#isOwn())) {
        this.#isLost = true;
        this.#lose(lostLock(this.#path));
        return false;
      }
      await touch(this.#path);
      this.#seenMs = Date.now();
    } catch {
      // A file that cannot be read or written at the moment may still be this process's lock.
    }
    return !this.#isLost;
  }

  async #isOwn(): Promise<boolean> {
    return parseLock(await readIfThere(this.#path))?.token === this.#content.token;
  }
}

interface Attempt {
  readonly directory: string;
  readonly processes: ProcessTable;
  readonly inode: DirectoryInode;
}

async function takeOnce(attempt: Attempt, content: LockContent): Promise<HeldLock | undefined> {
  const { directory } = attempt;
  const stopListening = await listenAsHolder(directory, content.token);
  // The lock is created by a link or rename of this file, so that no process ever sees it half written.
  const own = join(directory, `${LOCK_FILE}.${content.token}`);
  let isTaken = false;
  try {
    await createFileForOwner(own);
    await writeFile(own, textOf(content));
    isTaken = (await linkUnlessThere(own, join(directory, LOCK_FILE))) || (await takeOver(attempt, own));
  } finally {
    await discard(own);
    if (!isTaken) await stopListening();
  }
  if (!isTaken) return undefined;
  await removeLeftovers(directory, content.token);
  return new HeldLock(directory, content, stopListening);
}

/**
 * Replaces a stale lock with `own`. False if another process changed the lock in the meantime; the caller then tries
 * again.
 */
async function takeOver(attempt: Attempt, own: string): Promise<boolean> {
  const lock = join(attempt.directory, LOCK_FILE);
  const leftover = await readIfThere(lock);
  if (leftover === undefined) return false;
  await refuseIfAlive(lock, leftover, attempt);
  if (!(await claimLeftover(leftover, attempt, own))) return false;
  // If the claim came too late, another process has already taken over and cleaned up, so the lock is different or
  // missing.
  if ((await readIfThere(lock))?.equals(leftover) !== true) return false;
  await rename(own, lock);
  return true;
}

/**
 * Creates the only claim on a stale lock. False if another process was faster and has finished. A claim whose process
 * died first is stale too, and is claimed in the same way.
 */
async function claimLeftover(leftover: Buffer, attempt: Attempt, own: string): Promise<boolean> {
  const digest = createHash('sha256').update(leftover).digest('hex').slice(0, CLAIM_DIGITS);
  const claim = join(attempt.directory, `${LOCK_FILE}.after-${digest}`);
  if (await linkUnlessThere(own, claim)) return true;
  const rival = await readIfThere(claim);
  if (rival === undefined) return false;
  await refuseIfAlive(claim, rival, attempt);
  return await claimLeftover(rival, attempt, own);
}

/**
 * Deletes the claims on earlier locks, and the files of processes that died while they held or took the lock. This
 * includes files of live processes that are trying to take it, which create new ones for each attempt.
 */
async function removeLeftovers(directory: string, token: string): Promise<void> {
  for (const name of await readdir(directory).catch(() => []))
    if (name.startsWith(`${LOCK_FILE}.`) && !name.includes(token)) await discard(join(directory, name));
}

async function refuseIfAlive(path: string, bytes: Buffer, attempt: Attempt): Promise<void> {
  const { directory, processes } = attempt;
  const holder = parseLock(bytes);
  // An invalid lock was left by a power loss: a live holder's lock is always complete.
  if (holder === undefined) return;
  const verdict = await judgeHolder(holder, attempt);
  if (verdict === 'dead' || (verdict === 'unknown' && !(await hasHeartbeat(path, bytes)))) return;
  const isHere = isRunning(holder, processes);
  const address = holder.url === undefined ? '' : ` at ${holder.url}`;
  const where = isHere ? `as process ${holder.pid}` : 'in another container or on another machine';
  throw new RaftError(
    'already-running',
    `Node ${holder.id} is already running on ${directory}${address}, ${where}.`,
    {
      suggestions: [
        isHere ? `kill ${holder.pid}   # stops it cleanly` : 'Stop it there first.',
        'Or use another data directory.',
      ],
    },
  );
}

function lostLock(path: string): RaftError {
  return new RaftError(
    'already-running',
    `${path} was deleted or replaced, so another process may use this data directory.`,
    { suggestions: ['Make sure that only one node uses the directory, and start it again.'] },
  );
}

async function inodeOf(directory: string): Promise<DirectoryInode> {
  try {
    const { dev, ino } = await stat(directory, { bigint: true });
    return { dev: String(dev), ino: String(ino) };
  } catch (error) {
    throw diskError('read', directory, error);
  }
}

function textOf(content: LockContent): string {
  return `${JSON.stringify(content, null, 2)}\n`;
}

/**
 * Updates the modification time of a lock file by rewriting its first byte. Some file systems allow only the owner to
 * set the time itself. Every lock starts with this byte, so this does not damage another process's lock.
 */
async function touch(path: string): Promise<void> {
  const file = await open(path, 'r+');
  try {
    await file.write('{', 0);
  } finally {
    await file.close();
  }
}

/** Undefined if the lock is missing or invalid. */
function parseLock(bytes: Buffer | undefined): LockContent | undefined {
  const value = tryParseJson(bytes?.toString('utf8'));
  return isLockContent(value) ? value : undefined;
}

function isLockContent(value: unknown): value is LockContent {
  const { pid, ...texts }: Record<string, unknown> = { ...Object(value) };
  const required = ['startTime', 'bootId', 'dev', 'ino', 'id', 'token'];
  return Number.isSafeInteger(pid) && required.every((name) => typeof texts[name] === 'string');
}

/** Creates a hard link to `existing`. False if `path` exists, or if the new holder of the lock deleted `existing`. */
async function linkUnlessThere(existing: string, path: string): Promise<boolean> {
  try {
    await link(existing, path);
    return true;
  } catch (error) {
    if (getSystemErrorCode(error) === 'EEXIST' || getSystemErrorCode(error) === 'ENOENT') return false;
    throw error;
  }
}

async function readIfThere(path: string): Promise<Buffer | undefined> {
  try {
    return await readFile(path);
  } catch (error) {
    if (getSystemErrorCode(error) === 'ENOENT') return undefined;
    throw diskError('read', path, error);
  }
}

/** Deletes a file if possible. One that remains is harmless, and is deleted when the lock is next taken. */
async function discard(path: string): Promise<void> {
  await unlink(path).catch(() => {});
}
