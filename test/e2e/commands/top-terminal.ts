import { onTestFinished } from 'vitest';
import { type PtyOptions, PtyTerminal } from '../../support/pty-terminal.ts';
import { TestCluster } from './cluster-runner.ts';

export const SMALL = { columns: 80, rows: 24 } as const;

/** What restores a terminal. */
export const RESTORED = { isFirstScreen: true, isCursorShown: true, isCooked: true, isPasteBracketed: false } as const;

/** A detached cluster of three nodes. */
export async function threeNodes(): Promise<TestCluster> {
  const cluster = await TestCluster.create();
  await cluster.do(`cluster up -n 3 --base-port ${cluster.basePort} --detach`);
  return cluster;
}

/** `raft top` on a new terminal, which is closed after the test. */
export function topOf(cluster: TestCluster, options: PtyOptions, ...args: readonly string[]): PtyTerminal {
  const terminal = new PtyTerminal(['top', '--dir', cluster.dir, ...args], options);
  onTestFinished(() => terminal.close());
  return terminal;
}
