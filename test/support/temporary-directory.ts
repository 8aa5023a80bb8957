import { mkdtempSync, realpathSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

export type CleanUp = () => Promise<void> | void;

/** Registers what to do when the owner of something ends. The last one that was registered runs first. */
export type AtEnd = (cleanUp: CleanUp) => void;

/** A directory of the test's own, removed when it ends. Pass `afterAll` for one that a file or suite shares. */
export function temporaryDirectory(atEnd: AtEnd = onTestFinished): string {
  // The system's path may contain a symbolic link (macOS) or a short name such as `RUNNER~1` (Windows).
  const directory = mkdtempSync(join(realpathSync.native(tmpdir()), 'raft-test-'));
  // Windows may keep a directory until its files are closed, and `rmSync` would block a stream that is closing one.
  atEnd(() => rm(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}
