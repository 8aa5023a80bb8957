import { createPrng, nextChance, nextInteger, type Prng, pickRandom } from '../../lib/prng.ts';
import type { HistoryLimits } from '../../machines/kv/kv-history.ts';
import type { CoreLimits } from '../../raft/core/options.ts';
import type { Timing } from '../../raft/model/timing.ts';
import type { SimClusterOptions } from './cluster.ts';

/** The workload of a run's clients. Times are in simulated milliseconds. */
export interface ClientLoad {
  readonly clientCount: number;
  readonly lockClientCount: number;
  readonly lockTtlMs: number;
  readonly keyCount: number;
  readonly valueBytesMax: number;
  /** The maximum pause between two requests of a client. */
  readonly pauseMsMax: number;
  readonly timeoutMs: number;
}

export interface SimRunConfig {
  readonly cluster: Omit<SimClusterOptions, 'createMachine'>;
  /** One for each node. */
  readonly timings: readonly Timing[];
  readonly load: ClientLoad;
  readonly watchHistoryLimits: Partial<HistoryLimits>;
  /** Whether the run simulates an upgrade. If not, all nodes run the newest release throughout. */
  readonly hasUpgrades: boolean;
}

/** The seed varies all settings, or all runs would miss the same cases. The faults are chosen elsewhere. */
export function generateRunConfig(seed: number, nodeCount: number): SimRunConfig {
  const prng = createPrng(`variety ${seed}`);
  const electionTimeoutMs = pickRandom(prng, [150, 250, 250, 400, 600]);
  const heartbeatMs = electionTimeoutMs / pickRandom(prng, electionTimeoutMs < 250 ? [3] : [3, 3, 4, 5, 10]);
  const timeoutFactorMax = pickRandom(prng, [1, 1, 3]);
  const timings = Array.from({ length: nodeCount }, () => {
    const timeoutMsMin = electionTimeoutMs * nextInteger(prng, 1, timeoutFactorMax);
    return { heartbeatMs, electionTimeoutMsMin: timeoutMsMin, electionTimeoutMsMax: 2 * timeoutMsMin };
  });
  const segmentBytesMax = pickRandom(prng, [2_048, 4_096, 16_384, 65_536]);
  const clientCount = nextInteger(prng, 1, 6);
  return {
    timings,
    watchHistoryLimits: nextChance(prng, 0.5)
      ? { changesMax: pickRandom(prng, [8, 50, 500]), pageChangesMax: pickRandom(prng, [1, 5, 50]) }
      : {},
    hasUpgrades: nextChance(prng, 0.25),
    cluster: {
      seed,
      size: nodeCount,
      initialSize: Math.min(nodeCount, pickRandom(prng, [1, 2, 3, 3, 3, 3, 3, 4, nodeCount, nodeCount])),
      network: {
        delayMsMin: 0,
        delayMsMax: nextInteger(prng, 1, electionTimeoutMs / pickRandom(prng, [10, 50])),
        lossProbability: 0,
      },
      diskMsMax: nextInteger(prng, 0, electionTimeoutMs / pickRandom(prng, [25, 50])),
      limits: { segmentBytesMax, segmentFillBytes: segmentBytesMax / pickRandom(prng, [2, 8]) },
      snapshotLogBytesMin: pickRandom(prng, [1_000, 3_000, 10_000, 50_000]),
      coreLimits: chooseSmallLimits(prng),
      ...(nextChance(prng, 0.05) ? { stateBytesMax: nextInteger(prng, 1_000, 10_000) } : {}),
    },
    load: {
      clientCount,
      lockClientCount: pickRandom(prng, [0, 0, 2, 3]),
      lockTtlMs: nextInteger(prng, 1_000, 3_000),
      keyCount: pickRandom(prng, [1, 2, 4, 16]),
      valueBytesMax: pickRandom(prng, [0, 0, 100, 1_500]),
      pauseMsMax: clientCount * pickRandom(prng, [15, 50, 100, 300]),
      timeoutMs: electionTimeoutMs * pickRandom(prng, [2, 4, 10]),
    },
  };
}

/** Lowers some limits, because simulating enough load to reach the production limits would take too long. */
function chooseSmallLimits(prng: Prng): Partial<CoreLimits> {
  return {
    ...(nextChance(prng, 0.5) ? { appendEntriesMax: pickRandom(prng, [1, 2, 8]) } : {}),
    ...(nextChance(prng, 0.3) ? { appendBytesMax: nextInteger(prng, 500, 4_000) } : {}),
    ...(nextChance(prng, 0.5) ? { windowBytesMax: nextInteger(prng, 0, 4_000) } : {}),
    ...(nextChance(prng, 0.2) ? { pendingProposalsMax: nextInteger(prng, 2, 6) } : {}),
    ...(nextChance(prng, 0.2) ? { pendingReadsMax: nextInteger(prng, 2, 6) } : {}),
  };
}
