import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { raft } from './raft.ts';

/** What a load needs to know of a cluster, of `raft` or of another system. */
export interface Target {
  /** Base URL of the leader. */
  readonly leaderUrl: string;
  readonly leaderPid: number;
  readonly followerPids: readonly number[];
}

/** A local cluster that runs. */
export interface BenchCluster extends Target {
  readonly dir: string;
}

/**
 * Starts a cluster of `size` nodes, calls `use`, and ends the cluster whatever becomes of that. Its data lies below
 * `DIR` (the working directory unless set): the directory for temporary files may be in memory, where nothing is synced.
 */
export async function withCluster(size: number, use: (cluster: BenchCluster) => Promise<void> | void): Promise<void> {
  const parent = mkdtempSync(join(process.env.DIR ?? process.cwd(), '.bench-'));
  const dir = join(parent, 'cluster');
  try {
    raft('cluster', 'up', '-n', String(size), '--dir', dir, '--base-port', '0', '--detach');
    try {
      const leader: { readonly url: string } = JSON.parse(raft('leader', 'show', '--dir', dir, '--json'));
      const { nodes }: { readonly nodes: readonly { readonly url: string; readonly pid: number }[] } = JSON.parse(
        raft('cluster', 'status', '--dir', dir, '--json'),
      );
      await use({
        dir,
        leaderUrl: leader.url,
        leaderPid: nodes.find(({ url }) => url === leader.url)?.pid ?? 0,
        followerPids: nodes.filter(({ url }) => url !== leader.url).map(({ pid }) => pid),
      });
    } finally {
      raft('cluster', 'down', '--dir', dir);
    }
  } finally {
    rmSync(parent, { recursive: true, force: true });
  }
}
