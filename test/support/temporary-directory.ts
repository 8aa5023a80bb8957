import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';

/** Registers what to do when the owner of something ends. The last one that was registered runs first. */
export type AtEnd = (cleanUp: () => Promise<void> | void) => void;

/** A directory of the test's own, removed when it ends. */
export function temporaryDirectory(atEnd: AtEnd = onTestFinished): string {
  // The system's path may contain a symbolic link (macOS) or a short name such as `RUNNER~1` (Windows).
  const directory = mkdtempSync(join(realpathSync.native(tmpdir()), 'raft-test-'));
  atEnd(() => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }));
  return directory;
}
