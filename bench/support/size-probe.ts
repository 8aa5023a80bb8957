/** Reads the pauses, memory and CPU time of a running node, on Linux. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { createDirectory } from './cleanup.ts';
import type { Node } from './compared-cluster.ts';

const TICKS_PER_SECOND = 100;

const directory = createDirectory();
const preload = join(directory, 'preload.cjs');

// A pause is the main thread's CPU time between two turns of a timer, so other processes do not lengthen it.
writeFileSync(
  preload,
  `const fs = require('node:fs');
const readCpuMs = () => parseInt(fs.readFileSync('/proc/thread-self/schedstat', 'utf8')) / 1e6;
let lastMs = readCpuMs();
let longestMs = 0;
setInterval(() => {
  const nowMs = readCpuMs();
  longestMs = Math.max(longestMs, nowMs - lastMs);
  lastMs = nowMs;
}, 10).unref();
function report() {
  const path = __dirname + '/' + process.pid;
  fs.writeFileSync(path + '.new', String(longestMs));
  fs.renameSync(path + '.new', path);
  longestMs = 0;
}
process.on('SIGURG', report);`,
);

/** Runs a node of raft so that `takeLongestPauseMs` works. */
export const PROBE_PREFIX = ['env', `NODE_OPTIONS=--require=${JSON.stringify(preload)}`];

/** Returns the longest pause since the last call. */
export async function takeLongestPauseMs({ pid }: Node): Promise<number> {
  const path = join(directory, String(pid));
  rmSync(path, { force: true });
  process.kill(Number(pid), 'SIGURG');
  while (!existsSync(path)) await sleep(20);
  return Number(readFileSync(path, 'utf8'));
}

/**
 * Private memory is `RssAnon`. The `Private_*` fields of smaps would also count etcd's mapped database, and a binary's
 * pages whenever only one process maps them.
 */
export function readUsage({ pid }: Node): { rssMib: number; privateMib: number; peakMib: number; cpuSeconds: number } {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  const readMib = (name: string) => Number(new RegExp(`${name}:\\s*(\\d+)`).exec(status)?.[1]) / 1024;
  const [userTicks, systemTicks] = readFileSync(`/proc/${pid}/stat`, 'utf8').split(' ').slice(13);
  const cpuSeconds = (Number(userTicks) + Number(systemTicks)) / TICKS_PER_SECOND;
  return { rssMib: readMib('VmRSS'), privateMib: readMib('RssAnon'), peakMib: readMib('VmHWM'), cpuSeconds };
}

export function resetPeak({ pid }: Node): void {
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
}
