import { createWriteStream, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { RaftError } from '../errors.ts';
import { createWriteError } from '../fs-errors.ts';

/**
 * Copies a stream, and returns a path from which it can be read repeatedly and at any offset. The file is unlinked, so
 * nothing is left behind, however the process exits. Errors: `disk-full`, `disk-failed`, `cannot-create`, and any
 * `RaftError` of the stream.
 */
export async function copyToTempFile(stream: AsyncIterable<Uint8Array>, name: string): Promise<string> {
  try {
    const directory = mkdtempSync(join(tmpdir(), 'raft-'));
    const fd = openSync(join(directory, 'input'), 'wx+', 0o600);
    rmSync(directory, { recursive: true });
    await pipeline(stream, createWriteStream('', { fd, autoClose: false }));
    return `/dev/fd/${fd}`;
  } catch (cause) {
    throw cause instanceof RaftError ? cause : createWriteError(`a copy of ${name} in ${tmpdir()} ($TMPDIR)`, cause);
  }
}
