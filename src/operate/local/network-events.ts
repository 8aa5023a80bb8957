// Records when a command partitioned or healed a local cluster. The nodes cannot report that, and `network.json`
// holds only the current faults.

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { writeFileAtomic } from '../../lib/sys/atomic-write.ts';
import { joinWithAnd } from '../../lib/text/pluralize.ts';
import { OVERVIEW_EVENTS_MAX } from '../health/cluster-events.ts';
import { NETWORK_HEALED } from '../health/event-kind.ts';
import type { ClusterEvent } from '../health/overview.ts';
import type { Cluster } from './cluster-format.ts';
import { NETWORK_EVENTS_FILE } from './names.ts';

interface NetworkChange {
  readonly atMs: number;
  /** The names of the nodes that were cut off from the others; none if the network was healed. */
  readonly isolated: readonly string[];
}

export async function recordNetworkChange({ dir }: Pick<Cluster, 'dir'>, change: NetworkChange): Promise<void> {
  const changes = [...(await readNetworkChanges(dir)), change].slice(-OVERVIEW_EVENTS_MAX);
  // The network has changed as requested, so a full disk must not fail the command.
  await writeFileAtomic(join(dir, NETWORK_EVENTS_FILE), [`${JSON.stringify(changes)}\n`], { overwrite: true }).catch(
    () => {},
  );
}

export async function readNetworkEvents({ dir }: Pick<Cluster, 'dir'>): Promise<readonly ClusterEvent[]> {
  return (await readNetworkChanges(dir)).map(({ atMs, isolated }) => {
    if (isolated.length === 0) return { atMs, node: '', type: 'other', message: NETWORK_HEALED };
    const subject = `${joinWithAnd(isolated)} ${isolated.length === 1 ? 'was' : 'were'}`;
    return { atMs, node: '', type: 'fault', message: `${subject} cut off with raft cluster partition` };
  });
}

/** A missing or malformed file has no changes. */
async function readNetworkChanges(dir: string): Promise<readonly NetworkChange[]> {
  try {
    const changes: readonly NetworkChange[] = JSON.parse(await readFile(join(dir, NETWORK_EVENTS_FILE), 'utf8'));
    return changes.filter(
      ({ atMs, isolated }) => Number.isFinite(atMs) && isolated.every((name) => typeof name === 'string'),
    );
  } catch {
    return [];
  }
}
