import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../src/lib/errors.ts';
import { createPrng, nextInteger } from '../../../src/lib/prng.ts';
import type { SessionPlace } from '../../../src/raft/model/session-command.ts';
import type { SimCluster } from '../../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../../src/testing/sim/node.ts';
import { sessionId } from '../../raft/sessions/sessions.ts';
import { seeds } from '../../support/scale.ts';
import { pause, runUntil, unreliableCluster, valueAt } from '../../support/sim-scenario.ts';

const SEEDS = seeds(2, 200);
const CLIENTS = 3;
const ROUNDS = 4;
const SETTLE_MS_MAX = 30_000;

/** A try that is not answered in this time is made again, in simulated milliseconds. */
const TRY_MS = 400;

describe('clients with sessions, of five nodes whose power fails', () => {
  for (const seed of SEEDS) {
    it(`have each command applied once: SEED=${seed} npx vitest run test/testing/sim/cluster-sessions`, async () => {
      const { cluster, counters } = await countThroughPowerLosses(seed);
      const counted = counters.reduce((sum, counter) => sum + counter.acknowledged, 0);
      expect(counters.flatMap(({ surprises }) => surprises)).toEqual([]);
      expect(counted).toBeGreaterThan(0);
      for (const node of cluster.nodes) expect(await totalOf(node, counters)).toBe(counted);
    });
  }
});

/** A client that counts by compare-and-set: a step that is applied twice is answered with a surprise. */
interface Counter {
  readonly key: string;
  readonly place: SessionPlace;
  acknowledged: number;
  readonly surprises: string[];
  /** The leader as far as the client knows. */
  leader: SimNode | undefined;
}

async function countThroughPowerLosses(seed: number) {
  const prng = createPrng(`sessions ${seed}`);
  const cluster = unreliableCluster({ size: 5 }, seed, prng);
  const counters = Array.from({ length: CLIENTS }, (_, i): Counter => {
    const place = { session: sessionId(i), sequence: 1, acknowledgedBelow: 1, openedAt: 0 };
    return { key: `counter-${i}`, place, acknowledged: 0, surprises: [], leader: undefined };
  });
  const state = { isStopping: false };
  const running = counters.map((counter) => count(cluster, counter, state));
  for (let round = 0; round < ROUNDS; round++) {
    for (const node of cluster.nodes) cluster.start(node);
    await cluster.clock.run(cluster.clock.nowMs() + nextInteger(prng, 300, 2_500));
    for (const node of cluster.nodes) cluster.powerLoss(node);
  }
  for (const node of cluster.nodes) cluster.start(node);
  state.isStopping = true;
  let ended = 0;
  for (const each of running) void each.then(() => ended++);
  await runUntil(cluster, SETTLE_MS_MAX, () => ended === CLIENTS && isSettled(cluster));
  return { cluster, counters };
}

async function count(cluster: SimCluster, counter: Counter, state: { isStopping: boolean }): Promise<void> {
  while (!state.isStopping) {
    const { key, acknowledged } = counter;
    const expected = acknowledged === 0 ? null : String(acknowledged);
    const command = JSON.stringify({ op: 'cas', key, expect: expected, value: String(acknowledged + 1) });
    const answer = await untilAnswered(cluster, counter, Buffer.from(command));
    if (JSON.parse(answer).swapped === true) counter.acknowledged++;
    else counter.surprises.push(`${key} at ${acknowledged}: ${answer}`);
  }
}

/** Tries one command with one sequence until somebody answers it. */
async function untilAnswered(cluster: SimCluster, counter: Counter, command: Uint8Array): Promise<string> {
  const sequence = counter.acknowledged + counter.surprises.length + 1;
  const place = { ...counter.place, sequence, acknowledgedBelow: sequence };
  for (;;) {
    counter.leader ??= cluster.findLeader();
    const answer = await Promise.race([tryOnce(counter.leader, command, place), pause(cluster, TRY_MS)]);
    if (answer !== undefined) return answer;
    counter.leader = undefined;
    await pause(cluster, 5);
  }
}

async function tryOnce(
  leader: SimNode | undefined,
  command: Uint8Array,
  place: SessionPlace,
): Promise<string | undefined> {
  try {
    const result = await leader?.server?.command(command, { place });
    return result === undefined ? undefined : Buffer.from(result.response).toString();
  } catch (error) {
    if (error instanceof RaftError && error.code !== 'session-expired') return undefined;
    throw error;
  }
}

function isSettled(cluster: SimCluster): boolean {
  const statuses = cluster.nodes.map(getNodeStatus);
  const leader = statuses.find((status) => status?.role === 'leader');
  return leader !== undefined && statuses.every((status) => status?.lastApplied === leader.lastIndex);
}

async function totalOf(node: SimNode, counters: readonly Counter[]): Promise<number> {
  let total = 0;
  for (const { key } of counters) total += Number((await valueAt(node, key)) ?? 0);
  return total;
}
