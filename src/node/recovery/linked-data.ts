import { readFile, readlink, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { RaftError } from '../../lib/errors.ts';
import { INDEXED_DIRECTORIES } from '../../raft/storage/own-files.ts';

/**
 * Call it before replacing a node's files, whose log or snapshots may be on another disk. Returns a warning for each
 * link. Throws `configuration` for a mount point, which would stop the replacement halfway.
 */
export async function checkLinkedData(dataDir: string, mountTable = '/proc/self/mounts'): Promise<readonly string[]> {
  const mountPoints = await listMountPoints(mountTable);
  const warnings = [];
  for (const name of INDEXED_DIRECTORIES) {
    const path = join(dataDir, name);
    const target = await readlink(path).catch(() => undefined);
    if (target !== undefined)
      warnings.push(
        `${path} is a link to ${target}. The link moves aside with the old data, and its target is never changed or deleted. The new ${name} will be on the disk of ${dataDir}.`,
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

/** Empty except on Linux. Device numbers would miss a bind mount, and mistake a btrfs subvolume for a mount. */
async function listMountPoints(mountTable: string): Promise<readonly string[]> {
  const table = await readFile(mountTable, 'utf8').catch(() => '');
  const decodeOctal = (_: string, digits: string) => String.fromCharCode(Number.parseInt(digits, 8));
  return table.split('\n').flatMap((line) => line.split(' ')[1]?.replaceAll(/\\([0-7]{3})/g, decodeOctal) ?? []);
}
