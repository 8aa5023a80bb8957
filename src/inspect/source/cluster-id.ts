import { RaftError } from '../../lib/errors.ts';
import type { LogLocation } from './locate.ts';
import type { LogWriter } from './log-source.ts';
import { sourceOf } from './source-of.ts';

/** Throws `usage` if the logs are known to be those of different programs. */
export async function refuseDifferentPrograms(locations: readonly LogLocation[]): Promise<void> {
  const seen: { readonly path: string; readonly writer: LogWriter }[] = [];
  for (const location of locations) {
    const { path } = location;
    const writer = await sourceOf(location).writer();
    const other = seen.find((earlier) => areDifferent(earlier.writer, writer));
    if (other !== undefined)
      throw new RaftError(
        'usage',
        `${other.path} is a log of ${nameOf(other.writer)}, but ${path} is one of ${nameOf(writer)}.`,
        { suggestions: ['Use logs of the same cluster.'] },
      );
    seen.push({ path, writer });
  }
}

function areDifferent(one: LogWriter, other: LogWriter): boolean {
  if (one.library !== other.library) return true;
  return one.program !== undefined && other.program !== undefined && one.program !== other.program;
}

function nameOf({ library, program = library }: LogWriter): string {
  return program;
}

/** Throws `configuration` if the logs are known to belong to different clusters. */
export async function refuseDifferentClusters(locations: readonly LogLocation[]): Promise<void> {
  let first: { readonly path: string; readonly clusterId: string } | undefined;
  for (const location of locations) {
    const { path } = location;
    const clusterId = await sourceOf(location).clusterId();
    if (clusterId === undefined) continue;
    first ??= { path, clusterId };
    if (clusterId === first.clusterId) continue;
    throw new RaftError(
      'configuration',
      `${first.path} belongs to cluster ${first.clusterId}, but ${path} to cluster ${clusterId}.`,
      { suggestions: ['Use logs of the same cluster.'] },
    );
  }
}

/**
 * Throws `configuration` unless entries of the other log may be copied into this one. In the log of a node, entries of
 * another cluster would do harm. A single file may take entries from any log.
 */
export async function requireSameCluster(location: LogLocation, other: LogLocation): Promise<void> {
  await refuseDifferentClusters([location, other]);
  if (
    (await sourceOf(location).clusterId()) === undefined ||
    (await sourceOf(other).clusterId()) !== undefined
  )
    return;
  throw new RaftError('configuration', `Nothing shows that ${other.path} belongs to the same cluster.`, {
    suggestions: ['Use the data directory of the other node, or a copy of all of it: --from DIRECTORY'],
  });
}
