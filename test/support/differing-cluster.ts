import { expect } from 'vitest';
import { encodeUtf8 } from '../../src/lib/bytes.ts';
import { defineMachine } from '../../src/machines/defined/definition.ts';
import { decodeResponse } from '../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../src/machines/machine-type.ts';
import { SimCluster, type SimClusterOptions } from '../../src/testing/sim/cluster.ts';
import type { SimNode } from '../../src/testing/sim/node.ts';
import { nextLeader, outcomeOf, runUntil, serverOf } from './sim-scenario.ts';

/** The commands have the same text on every node. Only the function that they call can differ. */
export function defineTill(getPrice: () => number) {
  return defineMachine({
    name: 'till',
    version: 1,
    state: () => ({ sales: 0, revenue: 0, rows: [] as string[], prices: [] as number[] }),
    commands: {
      sell(state) {
        state.sales++;
        state.revenue += getPrice();
        return state.revenue;
      },
      sellSilently(state) {
        state.revenue += getPrice();
      },
      record: (state) => [state.prices.push(getPrice()) - 1, state.prices.at(-1)],
      quote: () => getPrice(),
      spoil: (state) => void Object.assign(state, { unsavable: () => {} }),
      fill(state, count: number) {
        for (let row = 0; row < count; row++) state.rows.push('x'.repeat(1_000));
      },
    },
    queries: { revenue: (state) => state.revenue, sales: (state) => state.sales, prices: (state) => state.prices },
  });
}

const toAddress = ({ id, address }: SimNode) => ({ id, url: address });

/** Starts a simulated cluster that node 1 leads. A sale costs 10, except on the nodes in `prices`. */
export async function startTills(options: Partial<SimClusterOptions> = {}) {
  const prices = new Map<SimNode, number>();
  const lines: string[] = [];
  const cluster = new SimCluster({
    seed: 1,
    size: 3,
    network: { delayMsMin: 0, delayMsMax: 2, lossProbability: 0 },
    diskMsMax: 1,
    limits: { segmentBytesMax: 4_096, segmentFillBytes: 1_024 },
    skipsStateHash: true,
    log: (node, text) => lines.push(`${node.id}: ${text}`),
    createMachine: (_release, node) => toDefinedType(defineTill(() => prices.get(node) ?? 10)).create(),
    ...options,
  });
  const [first, second, third] = cluster.nodes as [SimNode, SimNode, SimNode];
  const wait = (ms: number) => cluster.clock.run(cluster.clock.nowMs() + ms);
  const start = async (node: SimNode) => {
    // Only that closes the connections of a server that has stopped.
    if (node.server !== undefined) cluster.kill(node);
    cluster.start(node);
    await runUntil(cluster, 20_000, () => serverOf(node).isRunning || node.failure !== undefined);
    expect(node.failure).toBeUndefined();
  };
  const lead = async (node: SimNode) => {
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).transferLeadership(node.id));
    expect(cluster.findLeader()?.id).toBe(node.id);
  };
  const send = async (command: string) =>
    await outcomeOf(cluster, serverOf(await nextLeader(cluster)).command(encodeUtf8(command)));
  const read = (node: SimNode, query = 'revenue') =>
    outcomeOf(cluster, serverOf(node).query(encodeUtf8(query), 'stale').then(decodeResponse));
  const getRepairs = (node: SimNode) => serverOf(node).stats().repairs ?? expect.unreachable();
  for (const node of cluster.nodes) await start(node);
  await wait(2_000);
  await lead(first);
  return {
    cluster,
    first,
    second,
    third,
    prices,
    lines,
    wait,
    start,
    lead,
    /** Starts a change of the voters, and returns its promise. */
    setVoters: (voters: readonly SimNode[], isForced = false, learners: readonly SimNode[] = []) =>
      serverOf(cluster.findLeader() ?? first).changeConfiguration({
        voters: voters.map(toAddress),
        learners: learners.map(toAddress),
        expectIndex: serverOf(cluster.findLeader() ?? first).status().configuration.index,
        isForced,
      }),
    send,
    read,
    getRepairs,
    /** Runs one command that gives another result on `nodes`. */
    async differOnce(nodes: readonly SimNode[], command = 'sell') {
      for (const node of nodes) prices.set(node, 11);
      await send(command);
      const { commitIndex } = serverOf(await nextLeader(cluster)).status();
      await runUntil(cluster, 20_000, () => nodes.every((node) => serverOf(node).status().lastApplied >= commitIndex));
      prices.clear();
    },
    async readAll(query?: string) {
      const results = [];
      for (const node of cluster.nodes) results.push(await read(node, query));
      return results;
    },
    waitForRepairs: (node: SimNode, count = 1) => runUntil(cluster, 120_000, () => getRepairs(node).count >= count),
    listDifferences: () => cluster.nodes.flatMap((node) => serverOf(node).stats().differences),
    listFiles: (node: SimNode, pattern: RegExp) =>
      [...node.disk.copyFiles().keys()].filter((path) => pattern.test(path)),
  };
}
