import { createReadStream } from 'node:fs';
import { getErrorMessage, RaftError } from '../../lib/errors.ts';
import { getSystemErrorCode } from '../../lib/fs-errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { type Compression, DecompressorError, readContent, TRAILING_GARBAGE_CODE } from '../log/compression.ts';
import { createUnreadableLogError } from '../log/read-error.ts';

/** A packed file whose content cannot be recovered. `problem` is a clause, such as `its end is missing`. */
export class DamagedArchiveError extends RaftError {
  readonly problem: string;

  constructor(name: string, problem: string) {
    super('damaged', `${name} is damaged: ${problem}.`, { suggestions: ['Use another copy.'] });
    this.problem = problem;
  }
}

/** Streams the content of a compressed file. Errors: `DamagedArchiveError`, `not-permitted`, `disk-failed`. */
export async function* decompress(
  compression: Compression,
  path: string,
  name: string,
  onRead?: (bytes: number) => void,
): AsyncGenerator<Buffer> {
  // On macOS, all readers of a path such as /dev/stdin share one position.
  const file = createReadStream(path, { start: 0 });
  try {
    for await (const chunk of readContent(compression, file)) {
      onRead?.(file.bytesRead);
      yield chunk;
    }
  } catch (error) {
    throw toArchiveError(name, error);
  }
}

export function toArchiveError(name: string, error: unknown): RaftError {
  if (error instanceof RaftError) return error;
  const code = getSystemErrorCode(error);
  if (code === 'Z_BUF_ERROR') return new DamagedArchiveError(name, 'it is truncated');
  if (code === 'ZSTD_error_frameParameter_windowTooLarge')
    return new DecompressorError(
      `${name} needs a zstd window of more than 128 MiB, so it was not read.`,
      `Unpack it first: zstd -d --long=31 ${quoteShellArg(name)}`,
    );
  if (code === 'Z_DATA_ERROR' || code === TRAILING_GARBAGE_CODE || code?.startsWith('ZSTD_'))
    return new DamagedArchiveError(name, 'its compressed data is damaged');
  // yauzl's own errors have no code.
  return code === undefined
    ? new DamagedArchiveError(name, `it cannot be unpacked (${getErrorMessage(error).replace(/\.$/, '')})`)
    : createUnreadableLogError(name, error);
}
