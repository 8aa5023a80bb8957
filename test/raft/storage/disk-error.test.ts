import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { expect, it } from 'vitest';
import { createWriteError } from '../../../src/lib/fs-errors.ts';
import { createDiskError } from '../../../src/raft/storage/disk-error.ts';

it.skipIf(process.platform === 'win32')('a quota is a full disk, although Node has no name for its error', () => {
  const errno = -constants.errno.EDQUOT;
  const code = getSystemErrorName(errno);
  const cause = Object.assign(new Error(`${code}: ${code}, write`), { errno, code });

  for (const error of [createDiskError('write', '/data/state', cause), createWriteError('/data/export', cause)])
    expect(error).toMatchObject({ code: 'disk-full', message: expect.stringContaining('disk quota exceeded, EDQUOT') });
});
