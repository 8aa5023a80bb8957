/** Leaves no process and no data behind, also after an error or Ctrl-C. */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { constants } from 'node:os';
import { join, resolve } from 'node:path';

const children = new Set<ChildProcess>();
const directories = new Set<string>();

process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL');
  for (const directory of directories) removeDirectory(directory);
});
// A signal without a handler would skip the exit event.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
  process.on(signal, () => process.exit(128 + constants.signals[signal]));

export function killOnExit(child: ChildProcess): ChildProcess {
  children.add(child);
  return child.once('exit', () => children.delete(child));
}

export async function killProcess(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

/** Creates a directory in `DIR` or the working directory: the one for temporary files may be in memory, and sync nothing. */
export function createDirectory(): string {
  const directory = mkdtempSync(join(resolve(process.env.DIR ?? '.'), '.bench-'));
  directories.add(directory);
  return directory;
}

export function removeDirectory(directory: string): void {
  // A node that was just killed may still create a file.
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
  directories.delete(directory);
}
