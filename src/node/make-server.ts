import { randomInt } from 'node:crypto';
import { getHeapStatistics } from 'node:v8';
import { computeStateLimit } from '../lib/state-limit.ts';
import { systemClock } from '../raft/clock.ts';
import { readProcessUsage } from '../raft/processes.ts';
import type { ServerOptions } from '../raft/runtime/server-options.ts';
import { Server } from '../raft/server.ts';

const SEED_RANGE = 2 ** 47;

const stateBytesMax = computeStateLimit(getHeapStatistics().heap_size_limit);

/** Creates a server with the system clock, this process's resource usage and a random seed. */
export function createSystemServer(options: Omit<ServerOptions, 'clock' | 'usage' | 'seed'>): Server {
  return new Server({
    stateBytesMax,
    ...options,
    clock: systemClock,
    usage: readProcessUsage,
    seed: randomInt(SEED_RANGE),
  });
}
