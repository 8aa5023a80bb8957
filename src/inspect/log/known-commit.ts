import { maxBigInt } from '../../lib/math.ts';
import type { Position } from '../../logfmt/frame.ts';
import { getDataDirectory, isRevisionLog, type LogLocation, openHistory } from './locate.ts';

/** The highest index that is known to be committed: a lower bound. Undefined if the log's files do not record one. */
export type KnownCommitIndex = bigint | undefined;

/** False for a log file outside a data directory, and for Consul, Nomad and Vault. */
export function recordsCommitIndex(location: LogLocation): boolean {
  const [{ format, firstIndex }] = location.segments;
  if (format !== undefined) return format.recordsClusterId && !isRevisionLog(location);
  return firstIndex !== undefined && location.end === 'last' && getDataDirectory(location) !== undefined;
}

/** Raises the commit index of a log to what etcd's database has applied, which is often more. */
export async function readKnownCommitIndex(location: LogLocation, indexInLog: bigint): Promise<KnownCommitIndex> {
  if (!recordsCommitIndex(location)) return undefined;
  const appliedIndex = await openHistory(location)
    ?.readAppliedIndex()
    .catch(() => 0n);
  return maxBigInt(indexInLog, appliedIndex ?? 0n);
}

/** Whether an entry is not known to be committed, in a log that records a commit index. */
export function isPastCommitIndex({ index }: Pick<Position, 'index'>, commitIndex: KnownCommitIndex): boolean {
  return commitIndex !== undefined && index > commitIndex;
}

/** Builds the key `knownCommitted` of the JSON output. */
export function buildCommitField(index: bigint, commitIndex: KnownCommitIndex): { readonly knownCommitted?: boolean } {
  return commitIndex === undefined ? {} : { knownCommitted: index <= commitIndex };
}
