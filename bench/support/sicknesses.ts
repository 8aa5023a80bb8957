/** Faults that slow a running node down, but do not stop it. They work from outside, and alike for both systems. */
import { spawn } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { killOnExit, killProcess } from './cleanup.ts';
import type { Node } from './compared-cluster.ts';
import type { PeerLinks } from './peer-links.ts';
import type { System } from './rounds.ts';

export interface Sickness {
  readonly name: string;
  /** Whether raft leaves the remedy to the operator. */
  readonly needsAdvice?: boolean;
  start(target: { system: System; node: Node; links: PeerLinks }): Disposable | AsyncDisposable;
}

export const SICKNESSES: readonly Sickness[] = [
  { name: 'large-packets', start: ({ node, links }) => links.impair({ node, packetBytesMax: 1_400 }) },
  { name: 'sync-1900', start: ({ system, node }) => delaySyncs(system, node, 1_900) },
  { name: 'sync-300', start: ({ system, node }) => delaySyncs(system, node, 300) },
  { name: 'starved', needsAdvice: true, start: ({ node }) => starve(node) },
  { name: 'slow-links', needsAdvice: true, start: ({ node, links }) => links.impair({ node, delayMs: 200 }) },
];

function delaySyncs(system: System, { pid, dataDir }: Node, delayMs: number): AsyncDisposable {
  // raft opens its log with O_DSYNC, so its writes are syncs too.
  const calls = system === 'raft' ? 'fsync,fdatasync,pwrite64' : 'fsync,fdatasync';
  const paths = system === 'raft' ? listSyncedPaths(dataDir) : [];
  const args = [
    ...[`--attach=${pid}`, '--follow-forks', '--quiet=all', '--output=/dev/null'],
    ...[`--trace=${calls}`, `--inject=${calls}:delay_enter=${delayMs}ms`],
    ...paths.map((path) => `--trace-path=${path}`),
  ];
  const tracer = killOnExit(spawn('strace', args, { stdio: 'inherit' }));
  tracer.once('exit', () => {
    if (!tracer.killed) throw new Error('strace exited early. To attach to a node, it may need root.');
  });
  return { [Symbol.asyncDispose]: () => killProcess(tracer) };
}

/** Leaves out the lock file, which raft writes without a sync. */
function listSyncedPaths(dataDir: string): string[] {
  const segments = readdirSync(join(dataDir, 'log')).map((name) => join('log', name));
  return ['.', 'state.new', 'commit', ...segments].map((path) => join(dataDir, path));
}

/** Pauses the node for 300 ms of every 400, like an exhausted CPU quota. */
function starve(node: Node): Disposable {
  let tick = 0;
  const timer = setInterval(() => node.signal(++tick % 4 === 0 ? 'SIGCONT' : 'SIGSTOP'), 100);
  return { [Symbol.dispose]: () => clearInterval(timer) };
}
