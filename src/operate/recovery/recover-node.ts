import { readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { moveDataAside, STAGING_DIRECTORY } from '../../node/recovery/set-aside.ts';
import { readStartupSettings } from '../../node/startup.ts';
import { NODE_FILE } from '../../raft/storage/layout.ts';
import { beginCluster } from './begin-cluster.ts';
import type { Survivor } from './read-survivor.ts';

/**
 * Makes a node that has stopped the only member of a new cluster. Its old data is kept in a subdirectory, whose path is
 * returned. Errors: those of `beginCluster` and `setDataAside`.
 */
export async function recoverNode(survivor: Survivor, url: string, clusterId: string): Promise<string> {
  const { directory, identity } = survivor;
  // Inside the directory, because its parent may have another owner, or be on another disk.
  const fresh = join(directory, STAGING_DIRECTORY);
  await rm(fresh, { recursive: true, force: true });
  await makeDirectories(fresh);
  await beginCluster({ from: survivor, to: fresh, url, clusterId });
  const startup = await readStartupSettings(directory);
  const kept = await moveDataAside(directory, identity.id, {
    startup: startup && { ...startup, join: undefined },
  });
  for (const name of (await readdir(fresh)).filter((each) => each !== NODE_FILE))
    await rename(join(fresh, name), join(directory, name));
  // Without it, the node refuses to start.
  await rename(join(fresh, NODE_FILE), join(directory, NODE_FILE));
  await rm(fresh, { recursive: true });
  return kept;
}
