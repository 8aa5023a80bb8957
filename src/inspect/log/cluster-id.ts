// Checks that logs which are compared or merged come from the same program and the same cluster.

import { RaftError } from '../../lib/errors.ts';
import { createLogSource } from './create-source.ts';
import type { LogLocation } from './locate.ts';
import type { LogOrigin } from './log-source.ts';

/** Throws `usage` if the logs are known to have been written by different programs. */
export async function throwIfDifferentPrograms(locations: readonly LogLocation[]): Promise<void> {
  const seen: { readonly path: string; readonly origin: LogOrigin }[] = [];
  for (const location of locations) {
    const { path } = location;
    const origin = await createLogSource(location).identifyOrigin();
    const mismatchedLog = seen.find((earlier) => areDifferentOrigins(earlier.origin, origin));
    if (mismatchedLog !== undefined)
      throw new RaftError(
        'usage',
        `${mismatchedLog.path} is a log of ${getOriginName(mismatchedLog.origin)}, but ${path} is a log of ${getOriginName(origin)}.`,
        { suggestions: ['Use logs from the same cluster.'] },
      );
    seen.push({ path, origin });
  }
}

function areDifferentOrigins(one: LogOrigin, other: LogOrigin): boolean {
  if (one.library !== other.library) return true;
  return one.program !== undefined && other.program !== undefined && one.program !== other.program;
}

function getOriginName({ library, program = library }: LogOrigin): string {
  return program;
}

/** Throws `configuration` if the logs are known to belong to different clusters. */
export async function throwIfDifferentClusters(locations: readonly LogLocation[]): Promise<void> {
  let first: { readonly path: string; readonly clusterId: string } | undefined;
  for (const location of locations) {
    const { path } = location;
    const clusterId = await createLogSource(location).readClusterId();
    if (clusterId === undefined) continue;
    first ??= { path, clusterId };
    if (clusterId === first.clusterId) continue;
    throw new RaftError(
      'configuration',
      `${first.path} belongs to cluster ${first.clusterId}, but ${path} belongs to cluster ${clusterId}.`,
      { suggestions: ['Use logs from the same cluster.'] },
    );
  }
}

/**
 * Throws `configuration` unless entries of `donor` may be copied into `target`. Entries of another cluster would
 * corrupt a node's log. A target without a cluster id, such as a single file, accepts entries from any log.
 */
export async function requireSameCluster(target: LogLocation, donor: LogLocation): Promise<void> {
  await throwIfDifferentClusters([target, donor]);
  if ((await createLogSource(target).readClusterId()) === undefined) return;
  if ((await createLogSource(donor).readClusterId()) !== undefined) return;
  throw new RaftError('configuration', `Cannot confirm that ${donor.path} belongs to the same cluster.`, {
    suggestions: ['Use the data directory of the other node, or a complete copy of it: --from DIRECTORY'],
  });
}
