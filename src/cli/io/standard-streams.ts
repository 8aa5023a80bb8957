import { createWriteStream, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createWriteError } from '../../lib/fs-errors.ts';
import { createUsageError } from '../flags/values.ts';

/** Errors: `usage` if binary data would go to a terminal. `command` writes it to a file. */
export function refuseTerminal(what: string, command: string): void {
  if (process.stdout.isTTY)
    throw createUsageError(`${what} is binary and cannot be written to a terminal.`, [command]);
}

/** Errors: `usage` if binary data would be read from a terminal. */
export function requireRedirected(what: string): void {
  if (!process.stdin.isTTY) return;
  throw createUsageError(`${what} cannot be read from a terminal.`, [
    'Add < FILE, or give the path of the file instead of -',
  ]);
}

let copy: Promise<string> | undefined;

/**
 * A path at which standard input can be read at any place, also several times. It is that of a copy without a name, so that
 * nothing is left however the process ends. Errors: `disk-full`, `disk-failed`, `cannot-create`.
 */
export async function copyOfInput(): Promise<string> {
  copy ??= copyInput();
  return await copy;
}

async function copyInput(): Promise<string> {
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
