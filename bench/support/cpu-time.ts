import { type ChildProcess, execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import type { Cluster } from './compared-cluster.ts';
import { plainEnvironment } from './raft.ts';

/** The unit of the CPU times in /proc. */
const TICK_MS = 10;

/** Returns the CPU time of all nodes together since they started. */
export function readCpuMs({ nodes }: Cluster): number {
  return nodes.reduce((sum, { pid }) => sum + readProcessCpuMs(pid), 0);
}

export function readProcessCpuMs(pid: number | undefined): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) * TICK_MS;
}

/** Returns a function that tells which share of the host's CPU time the hypervisor has taken since this call. */
export function watchStolenTime(): () => number {
  const readTicks = () => {
    const ticks = readFileSync('/proc/stat', 'utf8').split(/\s+/).slice(1, 9).map(Number);
    return { total: ticks.reduce((sum, each) => sum + each), stolen: ticks.at(-1) ?? 0 };
  };
  const before = readTicks();
  return () => {
    const { total, stolen } = readTicks();
    return (stolen - before.stolen) / (total - before.total);
  };
}

/** Starts a command below a shell, which reports its CPU time in the end. `cpuMs` rejects if the command fails. */
export function startTimed(command: readonly string[]): {
  readonly child: ChildProcess;
  readonly cpuMs: Promise<number>;
} {
  const shell = ['-c', '"$@" > /dev/null && times', 'sh', ...command];
  const run = promisify(execFile)('sh', shell, { env: plainEnvironment() });
  return { child: run.child, cpuMs: run.then(({ stdout }) => cpuMsOf(stdout)) };
}

/** What the second line of `times` says, such as `0m1.20s 0m0.34s`: the children's time in user and in system mode. */
function cpuMsOf(times: string): number {
  const [, children = ''] = times.split('\n');
  let seconds = 0;
  for (const [, minutes, rest] of children.matchAll(/(\d+)m([\d.]+)s/g)) seconds += 60 * Number(minutes) + Number(rest);
  return seconds * 1000;
}
