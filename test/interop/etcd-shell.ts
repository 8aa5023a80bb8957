// Runs commands as an operator of etcd or Kubernetes would: in a shell, exactly as `raft` printed them.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished } from 'vitest';
import { raft } from '../e2e/commands/runner.ts';
import { eventually } from '../support/eventually.ts';

/** Ctrl-C does not reach a job's process group, so the group kills itself when its pipe from the test closes. */
const WATCHDOG = '{ read || kill -KILL -- -$$; } <&0 >/dev/null 2>&1 & exec </dev/null';

export interface Shell {
  readonly cwd: string;
  readonly env?: Readonly<Record<string, string>>;
}

export interface Job {
  /** Polls until a server is ready. Fails with the server's output if it exits first. */
  waitUntil(isReady: () => Promise<boolean>): Promise<void>;
  /** Signals all its processes, and waits for them to exit. */
  stop(signal?: NodeJS.Signals): Promise<void>;
  /** Waits for it to succeed, and returns its standard output. */
  finish(): Promise<string>;
}

/** Starts a script under `set -e`. It is killed when the test finishes. */
export function startJob(script: string, { cwd, env }: Shell): Job {
  const child = spawn('bash', ['--norc', '-ec', `${WATCHDOG}\n${script}`], {
    cwd,
    // The developer's own variables and home directory could point etcdctl or kubectl at a real cluster.
    env: { PATH: process.env.PATH, HOME: cwd, ETCDCTL_DIAL_TIMEOUT: '60s', ETCDCTL_COMMAND_TIMEOUT: '60s', ...env },
    detached: true,
  });
  let [stdout, stderr] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (chunk: string) => (stdout += chunk));
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => (stderr += chunk));
  const closed = once(child, 'close');
  const hasExited = () => child.exitCode !== null || child.signalCode !== null;
  const createError = (what: string, cause?: unknown) =>
    new Error(`${script}\n${what}:\n${stdout.slice(-4000)}${stderr.slice(-4000)}`, { cause });
  const stop = async (signal: NodeJS.Signals = 'SIGTERM') => {
    try {
      // A server can outlive its shell, but keeps the pipe open as long as it runs.
      if (child.pid !== undefined && !child.stderr.closed) process.kill(-child.pid, signal);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
    await closed;
  };
  onTestFinished(() => stop('SIGKILL'));
  return {
    stop,
    async waitUntil(isReady) {
      await eventually('it is ready', async () => hasExited() || (await isReady()) || undefined, 180_000).catch(
        (cause: unknown) => Promise.reject(createError('did not become ready', cause)),
      );
      if (!hasExited()) return;
      await closed;
      throw createError('exited');
    },
    async finish() {
      await closed;
      if (child.exitCode !== 0) throw createError('failed');
      return stdout;
    },
  };
}

/** Returns the standard output of a script that must succeed. */
export function runScript(script: string, shell: Shell): Promise<string> {
  return startJob(script, shell).finish();
}

/** Runs `raft`, and returns the indented lines below the first line that matches `heading`. */
export async function readAdvice(args: readonly string[], heading: RegExp, { cwd }: Shell): Promise<string> {
  const { stdout, stderr } = await raft(args, { cwd });
  return findCommands(stdout + stderr, heading);
}

/** Returns the indented lines below the first line that matches `heading`. */
export function findCommands(output: string, heading: RegExp): string {
  const blocks = output.matchAll(/^( *)(\S.*)\n(?=((?:\1 .*\n)+))/gm);
  const commands = [...blocks].find(([, , line = '']) => heading.test(line))?.[3];
  return commands ?? expect.fail(`No commands follow ${heading} in:\n${output}`);
}
