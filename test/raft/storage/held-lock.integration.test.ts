import { appendFile, mkdtemp, readFile, rename, rm, stat, utimes, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DATA_LOCK_HEARTBEAT_MS, DATA_LOCK_RECHECK_MS } from '../../../src/lib/limits.ts';
import * as files from '../../../src/lib/sys/platform/files.ts';
import { isLinux } from '../../../src/lib/sys/platform/os.ts';
import { createSystemProcessTable } from '../../../src/raft/processes.ts';
import { acquireLock } from '../../../src/raft/storage/lock.ts';

/** Returns a lock whose last heartbeat is `ageMs` old, and which gets no other. */
async function holdLock(isLocal: boolean, ageMs: number) {
  vi.useFakeTimers({ toFake: ['Date', 'setInterval', 'clearInterval'] });
  vi.spyOn(files, 'isOnLocalFileSystem').mockResolvedValue(isLocal);
  const directory = await mkdtemp(join(tmpdir(), 'raft-lock-'));
  const lock = await acquireLock(directory, createSystemProcessTable(), { id: '1' });
  onTestFinished(async () => {
    await lock.release();
    vi.useRealTimers();
    vi.restoreAllMocks();
    await rm(directory, { recursive: true });
  });
  await lock.requireHeldNow();
  vi.setSystemTime(Date.now() + ageMs);
  return { lock, path: join(directory, 'lock') };
}

describe('the check of the lock before a write', () => {
  it.each([
    ['only reads a local lock', true, DATA_LOCK_RECHECK_MS, false],
    ['touches a lock on any other file system', false, DATA_LOCK_RECHECK_MS, true],
    ['touches a lock whose heartbeat is overdue', true, DATA_LOCK_HEARTBEAT_MS, true],
    ['touches a lock after the clock was set back', true, -DATA_LOCK_HEARTBEAT_MS, true],
  ])('%s', async (_, isLocal, ageMs, isTouched) => {
    const { lock, path } = await holdLock(isLocal, ageMs);
    await utimes(path, 0, 0);
    expect(await lock.isHeld()).toBe(true);
    expect(lock.isRecentlyVerified).toBe(true);
    expect((await stat(path)).mtimeMs > 0).toBe(isTouched);
  });

  it.each<[string, (path: string, rival: string) => Promise<void>]>([
    ['deleted', (path) => rm(path)],
    ['replaced', (path, rival) => writeFile(`${path}.new`, rival).then(() => rename(`${path}.new`, path))],
    ['rewritten at the same size', (path, rival) => writeFile(path, rival)],
    ['appended to', (path, rival) => appendFile(path, rival)],
  ])('loses a lock that was %s, even if it is put back', async (_, change) => {
    const { lock, path } = await holdLock(true, DATA_LOCK_RECHECK_MS);
    const own = await readFile(path, 'utf8');
    await change(path, own.replace(lock.content.token, '0123456789abcdef'));
    await expect(lock.requireHeld()).rejects.toMatchObject({ code: 'already-running' });
    await writeFile(path, own);
    expect(await lock.isHeld()).toBe(false);
  });

  it('counts only known file systems as local', async () => {
    expect(await files.isOnLocalFileSystem('/dev/shm')).toBe(isLinux());
    expect(await files.isOnLocalFileSystem('/proc')).toBe(false);
    expect(await files.isOnLocalFileSystem(join(import.meta.dirname, 'missing'))).toBe(false);
  });
});
