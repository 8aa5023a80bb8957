import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { expect, it, vi } from 'vitest';
import { createWriteError } from '../../../src/lib/fs-errors.ts';
import { openDataDisk } from '../../../src/node/data-directory.ts';
import { createDiskError } from '../../../src/raft/storage/disk-error.ts';
import { NodeDisk } from '../../../src/raft/storage/node-disk.ts';

it.skipIf(process.platform === 'win32')('a quota is a full disk, although Node has no name for its error', () => {
  const errno = -constants.errno.EDQUOT;
  const code = getSystemErrorName(errno);
  const cause = Object.assign(new Error(`${code}: ${code}, write`), { errno, code });

  for (const error of [createDiskError('write', '/data/state', cause), createWriteError('/data/export', cause)])
    expect(error).toMatchObject({ code: 'disk-full', message: expect.stringContaining('disk quota exceeded, EDQUOT') });
});

it("Node's permission model is named as unsupported, for a new data directory too", async () => {
  const message = 'fsync API is disabled when Permission Model is enabled.';
  const error = createDiskError('sync', '/data', Object.assign(new Error(message), { code: 'ERR_ACCESS_DENIED' }));
  const expected = {
    code: 'not-permitted',
    message: "Cannot sync /data: raft does not support Node's permission model.",
    suggestions: [expect.stringContaining('without --permission')],
  };
  using _create = vi.spyOn(NodeDisk, 'create').mockRejectedValue(error);

  expect(error).toMatchObject(expected);
  await expect(openDataDisk('/data')).rejects.toMatchObject(expected);
});
