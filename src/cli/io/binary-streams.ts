import { createWriteStream, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createUsageError } from '../../lib/errors.ts';
import { createWriteError } from '../../lib/fs-errors.ts';

/** Throws `usage` if standard output is a terminal. `suggestedCommand` should write to a file instead. */
export function requireRedirectedOutput(dataLabel: string, suggestedCommand: string): void {
  if (process.stdout.isTTY)
    throw createUsageError(`${dataLabel} is binary and cannot be written to a terminal.`, [suggestedCommand]);
}

export function requireRedirectedInput(dataLabel: string): void {
  if (!process.stdin.isTTY) return;
  throw createUsageError(`${dataLabel} cannot be read from a terminal.`, [
    'Add < FILE, or give the path of the file instead of -',
  ]);
}

let inputCopyPath: Promise<string> | undefined;

/**
 * Returns a path from which standard input can be read repeatedly and at any offset. It refers to an unlinked
 * temporary copy, so nothing is left behind, however the process exits. Errors: `disk-full`, `disk-failed`,
 * `cannot-create`.
 */
export async function getSeekableInputPath(): Promise<string> {
  inputCopyPath ??= copyInputToTempFile();
  return await inputCopyPath;
}

async function copyInputToTempFile(): Promise<string> {
  try {
    const directory = mkdtempSync(join(tmpdir(), 'raft-'));
    const fd = openSync(join(directory, 'input'), 'wx+', 0o600);
    rmSync(directory, { recursive: true });
    await pipeline(process.stdin, createWriteStream('', { fd, autoClose: false }));
    return `/dev/fd/${fd}`;
  } catch (cause) {
    throw createWriteError(`a copy of standard input in ${tmpdir()}`, cause);
  }
}
