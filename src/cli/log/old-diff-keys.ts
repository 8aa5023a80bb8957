import type { DiffSummary } from '../../inspect/report/diff.ts';
import { readLogIdentity } from '../../inspect/source/identity-of.ts';
import type { NamedLog } from '../../inspect/source/log-cursor.ts';
import { maxBigInt } from '../../lib/sum.ts';

/** Adds the JSON keys of the first release (f11d6a8) that can be computed without knowing the voters. */
export async function addLegacyDiffKeys(summary: DiffSummary, logs: readonly NamedLog[]): Promise<object> {
  const owners = await Promise.all(logs.map(({ location }) => readLogIdentity(location)));
  const lastIndex = summary.logs.map(({ last }) => BigInt(last ?? 0)).reduce(maxBigInt);
  return {
    ...summary,
    logs: summary.logs.map((log, at) => {
      const { id = null, clusterId = null } = owners[at] ?? {};
      return { ...log, id, clusterId };
    }),
    areStrangers: false,
    partAt: summary.divergeAt,
    // An upper bound for any set of voters: these logs contain no later entry.
    committedAtMost: lastIndex === 0n ? null : lastIndex,
  };
}
