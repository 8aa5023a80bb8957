import { getErrorMessage, isError, RaftError } from './errors.ts';
import { isLikelySecret } from './text/secret-text.ts';

/**
 * `EDQUOT` on Linux and on macOS. libuv has no name for it, so Node calls it an unknown system error. Neither system
 * returns the other's number for a file.
 */
const QUOTA_ERRNOS: ReadonlySet<unknown> = new Set([-122, -69]);

/** Returns the code of a system error, such as `ENOENT`. Undefined for other errors. */
export function getSystemErrorCode(error: unknown): string | undefined {
  if (!isError(error) || !('code' in error)) return undefined;
  if ('errno' in error && QUOTA_ERRNOS.has(error.errno)) return 'EDQUOT';
  return typeof error.code === 'string' ? error.code : undefined;
}

/** Formats a system error without Node's system call and path, such as `permission denied, EACCES`. */
export function describeSystemError(error: unknown): string {
  if (getSystemErrorCode(error) === 'EDQUOT') return 'disk quota exceeded, EDQUOT';
  const message = getErrorMessage(error);
  const [, code, description] = /^(E[A-Z0-9]+): (.+?)(?:, \w+(?: '.*')?)?$/s.exec(message) ?? [];
  return description === undefined ? message : `${description}, ${code}`;
}

export function isNotFoundError(error: unknown): boolean {
  const code = getSystemErrorCode(error);
  return code === 'ENOENT' || code === 'ENOTDIR';
}

export function isPermissionError(error: unknown): boolean {
  const code = getSystemErrorCode(error);
  return code === 'EACCES' || code === 'EPERM';
}

export function isPermissionModelError(error: unknown): boolean {
  return getSystemErrorCode(error) === 'ERR_ACCESS_DENIED';
}

/** Error codes of a write that exceeded the disk space, a quota or the file size limit. */
const DISK_FULL_CODES: ReadonlySet<string | undefined> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/** Returns the `RaftError` code for a failed write. A full disk has its own code, because users can fix it. */
export function classifyDiskError(error: unknown): 'disk-full' | 'disk-failed' {
  return DISK_FULL_CODES.has(getSystemErrorCode(error)) ? 'disk-full' : 'disk-failed';
}

/** Creates the error for a file that cannot be created or written: `cannot-create`, `disk-full` or `disk-failed`. */
export function createWriteError(path: string, cause: unknown): RaftError {
  const code = getSystemErrorCode(cause);
  if (code === 'EEXIST')
    return new RaftError('cannot-create', `${path} already exists.`, { suggestions: ['Choose another name.'], cause });
  if (classifyDiskError(cause) === 'disk-full' || code === 'EIO')
    return new RaftError(classifyDiskError(cause), `Could not write ${path}: ${describeSystemError(cause)}.`, {
      suggestions: ['The incomplete file was removed. Choose a file on another disk.'],
      cause,
    });
  return new RaftError('cannot-create', `Could not create ${path}: ${describeSystemError(cause)}.`, {
    suggestions: ['Choose a directory that you can write to.'],
    cause,
  });
}

/** Creates the error for a file that cannot be read: `no-such-file`, `not-permitted` or `disk-failed`. */
export function createReadError(path: string, cause: unknown, suggestions: readonly string[] = []): RaftError {
  if (isNotFoundError(cause)) return new RaftError('no-such-file', `${path} does not exist.`, { suggestions, cause });
  const code = isPermissionError(cause) ? 'not-permitted' : 'disk-failed';
  return new RaftError(code, `${path} cannot be read: ${describeSystemError(cause)}.`, { suggestions, cause });
}

/** Like `createReadError`, for a file with a secret. CI systems often pass the content in place of the path. */
export function createSecretReadError(path: string, cause: unknown, suggestions: readonly string[] = []): RaftError {
  const error = createReadError(path, cause, suggestions);
  if (!isLikelySecret(path)) return error;
  // The cause is dropped, because it repeats the path.
  return new RaftError(
    error.code,
    `Expected the path of a file, but the value looks like a secret, so it is not shown (${getSystemErrorCode(cause)}).`,
    {
      suggestions: ['Save the certificate or key to a file, and pass its path. Check variables such as RAFT_TLS too.'],
    },
  );
}
