import { randomInt } from 'node:crypto';
import { getHeapStatistics } from 'node:v8';
import { computeStateLimit } from '../lib/state-limit.ts';
import { systemClock } from '../raft/clock.ts';
import { readProcessUsage } from '../raft/processes.ts';
import type { ServerOptions } from '../raft/runtime/server-options.ts';
import { Server } from '../raft/server.ts';

const SEEDS = 2 ** 47;

const stateBytesMax = computeStateLimit(getHeapStatistics().heap_size_limit);

/** A server with the real clock and a random seed. */
export function makeServer(options: Omit<ServerOptions, 'clock' | 'usage' | 'seed'>): Server {
  return new Server({
    stateBytesMax,
    ...options,
    clock: systemClock,
    usage: readProcessUsage,
    seed: randomInt(SEEDS),
  });
}
