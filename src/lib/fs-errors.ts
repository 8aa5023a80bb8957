import { getErrorMessage, RaftError } from './errors.ts';

/** The code of a system error, such as `ENOENT`; undefined for other errors. */
export function systemCodeOf(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

/** Why the system refused something, as a clause with its code. Node also names the call and the path, which users know. */
export function reasonOf(error: unknown): string {
  const message = getErrorMessage(error);
  const [, code, words] = /^(E[A-Z0-9]+): (.+?)(?:, \w+(?: '.*')?)?$/s.exec(message) ?? [];
  return words === undefined ? message : `${words}, ${code}`;
}

export function isMissing(error: unknown): boolean {
  const code = systemCodeOf(error);
  return code === 'ENOENT' || code === 'ENOTDIR';
}

/** Whether the operating system denied permission. */
export function isForbidden(error: unknown): boolean {
  const code = systemCodeOf(error);
  return code === 'EACCES' || code === 'EPERM';
}

/** System errors of a write without enough room: on the disk, in a quota, or below the limit for a file's size. */
const FULL_CODES: ReadonlySet<string | undefined> = new Set(['ENOSPC', 'EDQUOT', 'EFBIG']);

/** The error code for a failed write. A full disk has its own code, because users can fix that. */
export function diskCodeOf(error: unknown): 'disk-full' | 'disk-failed' {
  return FULL_CODES.has(systemCodeOf(error)) ? 'disk-full' : 'disk-failed';
}

/** The error for a file that cannot be created or written: `cannot-create`, `disk-full` or `disk-failed`. */
export function unwritable(path: string, cause: unknown): RaftError {
  const code = systemCodeOf(cause);
  if (code === 'EEXIST')
    return new RaftError('cannot-create', `${path} already exists.`, {
      suggestions: ['Choose another name.'],
      cause,
    });
  if (diskCodeOf(cause) === 'disk-full' || code === 'EIO')
    return new RaftError(diskCodeOf(cause), `Could not write ${path}: ${reasonOf(cause)}.`, {
      suggestions: ['The incomplete file was removed. Choose a file on another disk.'],
      cause,
    });
  return new RaftError('cannot-create', `Could not create ${path}: ${reasonOf(cause)}.`, {
    suggestions: ['Choose a directory that you can write to.'],
    cause,
  });
}

/** The error for a file that cannot be read: `no-such-file`, `not-permitted` or `disk-failed`. */
export function unreadable(path: string, cause: unknown, suggestions: readonly string[] = []): RaftError {
  if (isMissing(cause))
    return new RaftError('no-such-file', `${path} does not exist.`, { suggestions, cause });
  const code = isForbidden(cause) ? 'not-permitted' : 'disk-failed';
  return new RaftError(code, `${path} cannot be read: ${reasonOf(cause)}.`, { suggestions, cause });
}
