import { readlink, realpath } from 'node:fs/promises';
import { isAbsolute, join, resolve } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { listMountPoints } from '../../lib/sys/platform/files.ts';
import { INDEXED_DIRECTORIES } from '../../raft/storage/own-files.ts';

/**
 * Call it before replacing a node's files, whose log or snapshots may be on another disk. Returns a warning for each
 * link. Throws `configuration` for a mount point, which would stop the replacement halfway.
 */
export async function checkLinkedData(dataDir: string, mountTable?: string): Promise<readonly string[]> {
  const mountPoints = await listMountPoints(mountTable);
  const warnings = [];
  for (const name of INDEXED_DIRECTORIES) {
    const path = join(dataDir, name);
    const target = await readlink(path).catch(() => undefined);
    if (target !== undefined)
      warnings.push(
        `${path} is a link to ${resolve(dataDir, target)}, where the old files will stay. The link moves aside${isAbsolute(target) ? '' : ', and breaks because it is relative'}. The new ${name} will be on the disk of ${dataDir}.`,
      );
    else if (mountPoints.includes(await realpath(path).catch(() => path)))
      throw new RaftError(
        'configuration',
        `${path} is a mount point, so it cannot be moved aside. Nothing was changed.`,
        {
          suggestions: [
            `With the node stopped, mount that disk elsewhere, and make ${path} a link to it. Then try again.`,
          ],
        },
      );
  }
  return warnings;
}
