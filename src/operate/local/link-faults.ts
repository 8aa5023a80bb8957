// Injects network faults (blocked links and delay) into a local cluster, through a file that its nodes poll.

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type BlockedLink,
  LINK_FAULTS_POLL_MS,
  type LinkFaults,
  NO_LINK_FAULTS,
  parseLinkFaults,
} from '../../lib/link-faults.ts';
import { writeFileAtomic } from '../../lib/sys/atomic-write.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { NETWORK_EVENTS_FILE, NETWORK_FILE } from './names.ts';

/** Writes the network faults, and waits long enough for all running nodes to apply them. */
export async function setLinkFaults({ dir }: Pick<Cluster, 'dir'>, faults: LinkFaults): Promise<void> {
  const file = join(dir, NETWORK_FILE);
  if (hasLinkFaults(faults)) await writeFileAtomic(file, [`${JSON.stringify(faults, null, 2)}\n`], { overwrite: true });
  else await rm(file, { force: true });
  await delay(2 * LINK_FAULTS_POLL_MS);
}

export function hasLinkFaults({ cuts, delayMs }: LinkFaults): boolean {
  return cuts.length > 0 || delayMs !== 0;
}

/** Removes the network faults of a stopped cluster, and their events: the nodes have lost their own events too. */
export async function clearLinkFaults({ dir }: Pick<Cluster, 'dir'>): Promise<void> {
  for (const name of [NETWORK_FILE, NETWORK_EVENTS_FILE]) await rm(join(dir, name), { force: true });
}

export async function readLinkFaults({ dir }: Pick<Cluster, 'dir'>): Promise<LinkFaults> {
  const text = await readFile(join(dir, NETWORK_FILE), 'utf8').catch(() => '');
  return parseLinkFaults(text) ?? NO_LINK_FAULTS;
}

/** Returns the directed links between `nodes` for which `isBlocked` is true. */
export function selectBlockedLinks(
  nodes: readonly ClusterNode[],
  isBlocked: (from: ClusterNode, to: ClusterNode) => boolean,
): readonly BlockedLink[] {
  return nodes.flatMap((from) =>
    nodes.filter((to) => from !== to && isBlocked(from, to)).map((to) => ({ from: from.url, to: to.url })),
  );
}
