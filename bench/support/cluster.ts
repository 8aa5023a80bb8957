import { join } from 'node:path';
import { createDirectory, removeDirectory } from './cleanup.ts';
import { raft } from './raft.ts';

/** A running cluster of `raft cluster up`. */
export interface BenchCluster {
  readonly dir: string;
  readonly leaderUrl: string;
}

/** Starts a cluster of `size` nodes, calls `use`, and stops the cluster, also after an error or Ctrl-C. */
export async function withCluster(size: number, use: (cluster: BenchCluster) => Promise<void> | void): Promise<void> {
  const parent = createDirectory();
  const dir = join(parent, 'cluster');
  const stop = (): void => {
    raft('cluster', 'down', '--dir', dir);
  };
  raft('cluster', 'up', '-n', String(size), '--dir', dir, '--base-port', '0', '--detach');
  // `cluster down` needs the directory, so it must run before the exit handler that removes it.
  process.prependOnceListener('exit', stop);
  try {
    const leader: { readonly url: string } = JSON.parse(raft('leader', 'show', '--dir', dir, '--json'));
    await use({ dir, leaderUrl: leader.url });
  } finally {
    process.off('exit', stop);
    stop();
    removeDirectory(parent);
  }
}
