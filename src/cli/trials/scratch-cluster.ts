// Random commands would change a machine's state for good, so chaos sends them to a cluster of its own.

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { markEstablished } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { prepareCluster } from '../../operate/local/prepare.ts';
import { startCluster } from '../../operate/local/start-cluster.ts';
import { stopNodes } from '../../operate/local/stop-nodes.ts';

/**
 * Calls `use` with an empty, temporary cluster that is set up like `model`, and then stops it. Its files are kept if
 * `use` resolves with a violation, because they are the evidence.
 */
export async function withScratchCluster<T extends { readonly violation: unknown }>(
  model: Cluster,
  signal: AbortSignal,
  use: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const { machine, machineFile, electionTimeoutMs, nodes, credentials } = model;
  const dir = await mkdtemp(join(tmpdir(), 'raft-chaos-'));
  let cluster: Cluster | undefined;
  let result: T | undefined;
  try {
    const layout = { dir, count: nodes.length, basePort: 0, tls: credentials !== undefined, isRestore: false };
    cluster = await prepareCluster({ ...layout, machine, machineFile, electionTimeoutMs, allowedHosts: undefined });
    // Detached nodes do not get the Ctrl-C that skips to the checks.
    await startCluster(cluster, 'detached', { signal, onReady: async () => {}, onWait() {}, onFailure() {} });
    result = await use(await markEstablished(cluster));
    return result;
  } finally {
    await stopNodes(cluster?.nodes ?? []);
    if (!result?.violation) await rm(dir, { recursive: true, force: true });
  }
}
