import type { ChildProcess } from 'node:child_process';

const running = new Set<ChildProcess>();

/** Registers a process for `killRunningCommands`. A timer of its own could kill a node that a slow test still needs. */
export function trackCommand(child: ChildProcess): void {
  child.once('spawn', () => running.add(child)).once('exit', () => running.delete(child));
}

/** Kills the registered processes that still run, and waits until they have exited. */
export async function killRunningCommands(): Promise<void> {
  await Promise.all([...running].map((child) => new Promise((resolve) => child.once('exit', resolve).kill('SIGKILL'))));
}
