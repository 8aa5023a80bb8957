import { expect } from 'vitest';
import { requirePresent } from '../../src/lib/assert.ts';
import { type RaftErrorCode, toRaftError } from '../../src/lib/errors.ts';
import { nextInteger, type Prng } from '../../src/lib/prng.ts';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { DEFAULT_TIMING, type Timing } from '../../src/raft/model/timing.ts';
import type { Server } from '../../src/raft/server.ts';
import { SimCluster, type SimClusterOptions } from '../../src/testing/sim/cluster.ts';
import { getNodeStatus, type SimNode } from '../../src/testing/sim/node.ts';

/** How often a scenario checks whether the cluster has settled, in simulated milliseconds. */
const CHECK_INTERVAL_MS = 20;

/** How long a client waits before it looks for a leader again, in simulated milliseconds. */
const NO_LEADER_PAUSE_MS = 10;

/** A cluster on a network that delays and loses messages, with log limits that a short run reaches. */
export function unreliableCluster(
  size: Pick<SimClusterOptions, 'size' | 'initialSize'>,
  seed: number,
  prng: Prng,
): SimCluster {
  return new SimCluster({
    ...size,
    seed,
    network: { delayMsMin: 0, delayMsMax: 4, lossProbability: 0.02 },
    diskMsMax: nextInteger(prng, 0, 5),
    limits: { segmentBytesMax: 4096, segmentFillBytes: 1024 },
    snapshotLogBytesMin: 750,
    createMachine: () => new KvMachine(),
  });
}

/** A cluster without faults, which has just elected its leader. */
export async function calmCluster(
  size: number,
  { timing = DEFAULT_TIMING, ...options }: Partial<SimClusterOptions> & { readonly timing?: Timing } = {},
): Promise<{ cluster: SimCluster; leader: SimNode }> {
  const cluster = new SimCluster({
    seed: 1,
    size,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: {},
    createMachine: () => new KvMachine(),
    ...options,
  });
  for (const node of cluster.nodes) {
    node.timing = timing;
    cluster.start(node);
  }
  return { cluster, leader: await nextLeader(cluster) };
}

/** Lets the cluster run until a node leads that is not `previous`. */
export async function nextLeader(cluster: SimCluster, previous?: SimNode): Promise<SimNode> {
  const find = () => cluster.nodes.find((node) => node !== previous && getNodeStatus(node)?.role === 'leader');
  await cluster.clock.run(cluster.clock.nowMs() + 10_000, () => find() !== undefined);
  return requirePresent(find(), 'leader');
}

export function serverOf(node: SimNode): Server {
  return requirePresent(node.server, 'server');
}

/**
 * Lets the cluster run until a promise is settled, and gives what became of it: its value, or the code of its error.
 */
export async function outcomeOf<T>(cluster: SimCluster, promise: Promise<T>): Promise<T | RaftErrorCode> {
  let outcome: { readonly value: T | RaftErrorCode } | undefined;
  promise.then(
    (value) => {
      outcome = { value };
    },
    (error: unknown) => {
      outcome = { value: toRaftError(error).code };
    },
  );
  await cluster.clock.run(cluster.clock.nowMs() + 20_000, () => outcome !== undefined);
  return requirePresent(outcome, 'outcome').value;
}

/** Waits for a leader in simulated time. Stops waiting, with undefined, once `isOver` says so. */
export async function findLeader(cluster: SimCluster, isOver: () => boolean): Promise<SimNode | undefined> {
  for (;;) {
    const leader = cluster.findLeader();
    if (leader !== undefined || isOver()) return leader;
    await pause(cluster, NO_LEADER_PAUSE_MS);
  }
}

/** Resolves with undefined after this many simulated milliseconds. */
export function pause(cluster: SimCluster, ms: number): Promise<undefined> {
  return new Promise((resolve) => cluster.clock.after(ms, () => resolve(undefined)));
}

/** Lets the cluster run until `isSettled`; fails after `withinMs` simulated milliseconds. */
export async function runUntil(cluster: SimCluster, withinMs: number, isSettled: () => boolean): Promise<void> {
  const { clock } = cluster;
  const deadlineMs = clock.nowMs() + withinMs;
  while (!isSettled() && clock.nowMs() < deadlineMs) await clock.run(clock.nowMs() + CHECK_INTERVAL_MS);
  expect(isSettled(), `settled within ${withinMs} simulated ms`).toBe(true);
}

/** What a node itself holds under a key, whatever the others hold. */
export async function valueAt(node: SimNode, key: string): Promise<string | undefined> {
  const answer = await node.server?.query(Buffer.from(`get ${key}`), 'stale');
  return answer === undefined ? undefined : JSON.parse(Buffer.from(answer).toString()).value;
}

/** Every one of these nodes holds every value that was acknowledged. */
export async function expectAllThere(
  nodes: readonly SimNode[],
  acknowledged: ReadonlyMap<string, string>,
): Promise<void> {
  for (const node of nodes) {
    const missing: string[] = [];
    for (const [key, value] of acknowledged) if ((await valueAt(node, key)) !== value) missing.push(key);
    expect(missing).toEqual([]);
  }
}

/** State Machine Safety (figure 3): no two nodes apply different commands at an index, in whichever life. */
export function expectSameCommands(cluster: SimCluster): void {
  const first = new Map<number, Uint8Array>();
  const different = cluster.applied.filter(({ index, command }) => {
    const expected = first.get(index) ?? command;
    first.set(index, expected);
    return Buffer.compare(expected, command) !== 0;
  });
  expect(different).toEqual([]);
}
