// Disks and processes that are steadily slow, but no slower than a cluster must tolerate.

import type { SimCluster } from '../cluster.ts';
import type { FaultDefinition } from './fault-injector.ts';

/** In minimum election timeouts: syncs of 600 ms, and stalls of 400 ms, with the default of 250 ms. */
const SYNC_TIMEOUTS_MAX = 2.4;
const STALL_TIMEOUTS_MAX = 1.6;

export const SLOW_FAULTS = {
  'slow-syncs': {
    description: 'has a disk on which every sync is slow',
    inject: ({ cluster, after }, node, { durationMs, random }) => {
      node.syncMs = chooseDelayMs(cluster, SYNC_TIMEOUTS_MAX, random);
      after(durationMs, () => {
        node.syncMs = 0;
      });
    },
  },
  stalls: {
    description: 'stalls again and again',
    inject: ({ cluster, after }, node, { durationMs, random }) => {
      const stallMs = chooseDelayMs(cluster, STALL_TIMEOUTS_MAX, random);
      const periodMs = stallMs + chooseDelayMs(cluster, 1, random >>> 8);
      const endMs = cluster.clock.nowMs() + durationMs;
      const stall = (): void => {
        cluster.pause(node);
        after(stallMs, () => cluster.resume(node));
        if (cluster.clock.nowMs() + periodMs < endMs) after(periodMs, stall);
      };
      stall();
    },
  },
} as const satisfies Readonly<Record<string, FaultDefinition>>;

/** Returns one to four quarters of `timeoutsMax` times the shortest election timeout of any node. */
function chooseDelayMs({ nodes }: SimCluster, timeoutsMax: number, random: number): number {
  const timeoutMs = Math.min(...nodes.map(({ timing }) => timing.electionTimeoutMsMin));
  return Math.round((timeoutsMax * timeoutMs * (1 + (random % 4))) / 4);
}
