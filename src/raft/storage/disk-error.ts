import { dirname } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import {
  classifyDiskError,
  describeSystemError,
  getSystemErrorCode,
  isPermissionError,
  isPermissionModelError,
} from '../../lib/fs-errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';

/** Wraps a file system error as `disk-full`, `not-permitted`, `damaged` or `disk-failed`. */
export function createDiskError(operation: string, path: string, cause: unknown): RaftError {
  const reason = describeSystemError(cause);
  if (classifyDiskError(cause) === 'disk-full') {
    // The path of a lock is the data directory, whose parent may be on another file system.
    const directory = quoteShellArg(operation === 'lock' ? path : dirname(path));
    return new RaftError('disk-full', `Cannot ${operation} ${path}: no space left (${reason}).`, {
      cause,
      suggestions: [
        `Free up space (df -h ${directory}) or inodes (df -i ${directory}), or raise the quota or file size limit (ulimit -f).`,
        'Then start the node again. No acknowledged write is lost.',
      ],
    });
  }
  if (isPermissionModelError(cause)) {
    return new RaftError(
      'not-permitted',
      `Cannot ${operation} ${path}: raft does not support Node's permission model.`,
      {
        cause,
        suggestions: ['Start Node without --permission or --experimental-permission. Check NODE_OPTIONS too.'],
      },
    );
  }
  if (isPermissionError(cause)) {
    return new RaftError('not-permitted', `Cannot ${operation} ${path}: ${reason}.`, {
      cause,
      suggestions: [
        `ls -ld ${quoteShellArg(dirname(path))} ${quoteShellArg(path)}   # shows the user to run this command as`,
        'Or give this user permission to read and write these files.',
      ],
    });
  }
  if (operation === 'sync the directory' && ['EINVAL', 'ENOTSUP'].includes(getSystemErrorCode(cause) ?? '')) {
    const message = `The file system of ${path} cannot sync directories (${reason}), so a power loss could lose acknowledged writes.`;
    return new RaftError('disk-failed', message, {
      cause,
      suggestions: ['Use a directory on a local file system, not a shared folder or a network drive.'],
    });
  }
  // An unreadable sector is data loss, just like a checksum mismatch.
  const isUnreadable = operation === 'read' && getSystemErrorCode(cause) === 'EIO';
  return new RaftError(isUnreadable ? 'damaged' : 'disk-failed', `Cannot ${operation} ${path}: ${reason}.`, {
    cause,
    suggestions: [suggestDiskFix(getSystemErrorCode(cause), path), 'Then start the node again.'],
  });
}

function suggestDiskFix(systemCode: string | undefined, path: string): string {
  switch (systemCode) {
    case 'EROFS':
      return `Mount the file system of ${path} as writable.`;
    case 'EMFILE':
    case 'ENFILE':
      return 'Raise the limit on open files (ulimit -n).';
    default:
      return `Check the disk of ${path} (dmesg | tail). After a failed write, do not trust its contents.`;
  }
}
