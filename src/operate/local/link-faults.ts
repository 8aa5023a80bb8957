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
import { writeFileAtomic } from '../../lib/sys/whole-file.ts';
import type { Cluster, ClusterNode } from './cluster-format.ts';
import { NETWORK_FILE } from './names.ts';

/** Sets the network faults, and returns when all running nodes apply them. */
export async function setLinkFaults({ dir }: Pick<Cluster, 'dir'>, faults: LinkFaults): Promise<void> {
  const file = join(dir, NETWORK_FILE);
  if (faults.cuts.length === 0 && faults.delayMs === 0) await forgetLinkFaults({ dir });
  else await writeFileAtomic(file, [`${JSON.stringify(faults, null, 2)}\n`], { replaces: true });
  await delay(2 * LINK_FAULTS_POLL_MS);
}

/** Repairs the network while no node runs. */
export async function forgetLinkFaults({ dir }: Pick<Cluster, 'dir'>): Promise<void> {
  await rm(join(dir, NETWORK_FILE), { force: true });
}

export async function readLinkFaults({ dir }: Pick<Cluster, 'dir'>): Promise<LinkFaults> {
  const text = await readFile(join(dir, NETWORK_FILE), 'utf8').catch(() => '');
  return parseLinkFaults(text) ?? NO_LINK_FAULTS;
}

/** The cuts between nodes for which `isCut` returns true. */
export function cutsWhere(
  nodes: readonly ClusterNode[],
  isCut: (from: ClusterNode, to: ClusterNode) => boolean,
): readonly BlockedLink[] {
  return nodes.flatMap((from) =>
    nodes.filter((to) => from !== to && isCut(from, to)).map((to) => ({ from: from.url, to: to.url })),
  );
}
