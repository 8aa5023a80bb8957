import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { toHostPort } from '../../client/addresses.ts';
import { readPendingReplacement } from '../../inspect/log/pending-files.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { sum } from '../../lib/math.ts';
import { formatBytes } from '../../lib/text/format.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { lockDataDirectory, openDataDisk, readNodeIdentity } from '../../node/data-directory.ts';
import { readStartupSettings, type StartupSettings, saveStartupSettings } from '../../node/startup-settings.ts';
import { listAllMembers } from '../../raft/model/configuration.ts';
import { isDefinedName } from '../../raft/model/machine-name.ts';
import { DEFAULT_TIMING } from '../../raft/model/timing.ts';
import { listOldDataDirectories } from '../../raft/storage/layout.ts';
import { createStaging, discardUnmarkedFiles, replaceNodeFiles } from '../../raft/storage/replace-files.ts';
import { bootstrapFromSurvivor } from './bootstrap-cluster.ts';
import { readSurvivor, type Survivor } from './read-survivor.ts';
import type { NodeRole } from './roles.ts';

/** For the small files, and the zeros with which the last segment is preallocated. */
const SPARE_BYTES = 2 * 2 ** 20;

export interface Recovery {
  readonly survivor: Survivor;
  readonly clusterId: string;
  /** As in the plan, in decimal. */
  readonly safeThrough: string;
  readonly oldDataDir: string;
  /** Only for a local cluster. */
  readonly roles?: readonly NodeRole[];
}

/**
 * Makes a stopped node the only member of a new cluster, and moves its old data into a subdirectory. Throws the errors
 * of `readStartupSettings`, `lockDataDirectory` and `bootstrapFromSurvivor`.
 */
export async function recoverNode(
  survivor: Survivor,
  clusterId: string,
  safeThrough: string,
  url = getSurvivorUrl(survivor),
): Promise<Recovery> {
  const settings = (await readStartupSettings(survivor.directory)) ?? rebuildLostSettings(survivor, url);
  const { disk, lock } = await lockDataDirectory(survivor.directory, survivor.identity.id).catch((error) =>
    throwUntouched(survivor, error),
  );
  try {
    await bootstrapFromSurvivor({ survivor, disk: await createStaging(disk), url, clusterId });
    if (settings !== undefined) await saveStartupSettings(disk, { ...settings, join: undefined });
    await replaceNodeFiles(disk, { type: 'recovery', safeThrough });
  } catch (error) {
    const isUntouched =
      (await discardUnmarkedFiles(disk).catch(() => false)) &&
      (await readNodeIdentity(survivor.directory))?.clusterId !== clusterId;
    if (isUntouched) await throwUntouched(survivor, error);
    throw error;
  } finally {
    await lock.release();
  }
  return await readRecovery(survivor, clusterId, safeThrough);
}

/** Rethrows an error from before any change. If the disk is full, says how much space a recovery needs. */
export async function throwUntouched({ directory, location, snapshotPath }: Survivor, cause: unknown): Promise<never> {
  if (toRaftError(cause).code !== 'disk-full') throw cause;
  const paths = [...(location?.segments.map(({ path }) => path) ?? []), ...(snapshotPath ? [snapshotPath] : [])];
  const neededBytes = sum(await Promise.all(paths.map(async (path) => (await stat(path)).size))) + SPARE_BYTES;
  const message = `No space left in ${directory}: a recovery copies the data, and needs up to ${formatBytes(neededBytes)}. ${formatBytes(await (await openDataDisk(directory)).freeBytes())} are free. Nothing was changed.`;
  const quoted = quoteShellArg(directory);
  throw new RaftError('disk-full', message, {
    cause,
    suggestions: [
      `Free up space (df -h ${quoted}) or inodes (df -i ${quoted}), or raise the quota or file size limit (ulimit -f).`,
      'Then repeat this command.',
    ],
  });
}

/** Finishes an interrupted `recoverNode`. Undefined if none is pending in `directory`. */
export async function finishRecovery(name: string, directory: string): Promise<Recovery | undefined> {
  if ((await readPendingReplacement(directory))?.cause.type !== 'recovery') return undefined;
  const { lock, finished } = await lockDataDirectory(directory, 'recovery');
  await lock.release();
  if (finished?.cause.type !== 'recovery') return undefined;
  const survivor = await readSurvivor(name, directory);
  return await readRecovery(survivor, survivor.identity.clusterId, finished.cause.safeThrough);
}

/** Describes a recovery that has just finished. */
export async function readRecovery(survivor: Survivor, clusterId: string, safeThrough: string): Promise<Recovery> {
  const [newest = ''] = listOldDataDirectories(await readdir(survivor.directory));
  return { survivor, clusterId, safeThrough, oldDataDir: join(survivor.directory, newest) };
}

/** A node that joined and was then removed is only in an earlier configuration, or in none. */
export function getSurvivorUrl({ identity, configurations }: Survivor, fallbackUrl?: string): string {
  const members = [...identity.peers, ...configurations.flatMap(({ configuration }) => listAllMembers(configuration))];
  const url = members.findLast(({ id }) => id === identity.id)?.url ?? fallbackUrl;
  if (typeof url === 'string') return url;
  throw new RaftError('configuration', `The address of node ${identity.id} is not known.`);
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
