import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { toHostPort } from '../../client/addresses.ts';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { renameWhenFree } from '../../lib/sys/platform/files.ts';
import { moveDataAside, STAGING_DIRECTORY } from '../../node/recovery/move-data-aside.ts';
import { readStartupSettings, type StartupSettings } from '../../node/startup-settings.ts';
import { isDefinedName } from '../../raft/machine/machine-name.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';
import { NODE_FILE } from '../../raft/storage/layout.ts';
import { bootstrapFromSurvivor } from './bootstrap-cluster.ts';
import type { Survivor } from './read-survivor.ts';

/**
 * Makes a stopped node the only member of a new cluster. `survivor` is the node's data directory. Moves the old data
 * into a subdirectory, and returns that path. Throws the errors of `bootstrapFromSurvivor` and `moveDataAside`.
 */
export async function recoverNode(survivor: Survivor, url: string, clusterId: string): Promise<string> {
  const { directory, identity } = survivor;
  // Stage inside the data directory, because its parent may have another owner, or be on another disk.
  const stagingDir = join(directory, STAGING_DIRECTORY);
  await rm(stagingDir, { recursive: true, force: true });
  await makeDirectories(stagingDir);
  await bootstrapFromSurvivor({ survivor, targetDir: stagingDir, url, clusterId });
  const startupSettings = (await readStartupSettings(directory)) ?? rebuildLostSettings(survivor, url);
  const oldDataDir = await moveDataAside(directory, identity.id, {
    startup: startupSettings && { ...startupSettings, join: undefined },
  });
  for (const name of (await readdir(stagingDir)).filter((each) => each !== NODE_FILE))
    await renameWhenFree(join(stagingDir, name), join(directory, name));
  // Move `node.json` last: if the move is interrupted, the missing file keeps the node from starting.
  await renameWhenFree(join(stagingDir, NODE_FILE), join(directory, NODE_FILE));
  await rm(stagingDir, { recursive: true });
  return oldDataDir;
}

/**
 * Rebuilds the lost startup settings of a node that runs a defined machine. With neither settings nor a snapshot to
 * name its machine, the node could start as a key-value store and apply the other machine's log.
 */
function rebuildLostSettings({ identity: { id, name }, machine }: Survivor, url: string): StartupSettings | undefined {
  if (machine === undefined || !isDefinedName(machine)) return undefined;
  const { electionTimeoutMsMin: electionTimeoutMs, heartbeatMs } = DEFAULT_TIMING;
  return { id, name, machine, listen: toHostPort(url), electionTimeoutMs, heartbeatMs };
}
