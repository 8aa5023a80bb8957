import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { startNode } from '../../../src/node/start-node.ts';
import { createSystemProcessTable } from '../../../src/raft/processes.ts';
import { acquireLock } from '../../../src/raft/storage/lock.ts';
import { findFate } from '../../../src/raft/storage/own-files.ts';
import type { TestCluster } from '../commands/cluster-runner.ts';
import { raft } from '../commands/in-process.ts';
import {
  answerTo,
  DATA_SETS,
  expectedIn,
  fetchItems,
  fetchMembers,
  itemsInLog,
  logsIn,
  reservePortsOf,
  unpack,
} from './stored-data.ts';

// A log command takes over this process while it runs, so these tests run before any node starts in it.
it.for(DATA_SETS)('the log commands read all of $name', async ({ name }) => {
  const expected = expectedIn(name);
  await using cluster = await unpack(name);
  expect(await logsIn(cluster, Object.keys(expected.logs), raft)).toEqual(expected.logs);
  expect(await itemsInLog(join(cluster.dir, 'node1'), raft)).toEqual(expected.items);
  expect(await listUnlistedNames(cluster)).toEqual([]);
});

describe.concurrent('nodes keep all data and the level, and accept a write', () => {
  it.for(DATA_SETS)('$name', async ({ name, kind, level }) => {
    const expected = expectedIn(name);
    await using cluster = await unpack(name);
    // Processes are expensive, so `cluster up` gets the smallest set of each release, and both sets that it converts.
    const usesProcesses = kind === 'single' || name.startsWith('f11d6a8');
    if (!usesProcesses) await takeOverLocks(cluster);
    using _ports = await reservePortsOf(name);
    await using _nodes = await (usesProcesses ? startProcesses(cluster) : startNodesHere(cluster));
    using client = await cluster.connect();

    expect(await answerTo(expected.request, cluster)).toBe(expected.request.answer);
    expect(await fetchItems(client)).toEqual(expected.items);
    expect(await fetchMembers(cluster)).toEqual(expected.members);
    await client.put('later', 'yes');
    for (const { url } of expected.members) {
      expect(await (await fetch(`${url}/kv/later`)).text()).toContain('yes');
      expect(await client.status(url)).toMatchObject({ level });
    }
    expect(await listUnlistedNames(cluster)).toEqual([]);
  });
});

/** The lock of a killed node takes seconds to go stale. Waiting for it here keeps the ports free for other tests. */
async function takeOverLocks(cluster: TestCluster): Promise<void> {
  for (const { dataDir, id } of (await cluster.read()).nodes)
    if (existsSync(join(dataDir, 'lock')))
      await (await acquireLock(dataDir, createSystemProcessTable(), { id })).release();
}

async function startProcesses(cluster: TestCluster): Promise<AsyncDisposable> {
  await cluster.do('cluster up --detach');
  const { nodes } = await cluster.read();
  return { [Symbol.asyncDispose]: async () => void (await Promise.all(nodes.map(({ name }) => cluster.kill(name)))) };
}

async function startNodesHere(cluster: TestCluster): Promise<AsyncDisposable> {
  const logger = { info() {}, warn() {} };
  const { nodes } = await cluster.read();
  const starts = await Promise.allSettled(
    // Without `keepDamaged`, a node that cannot read its data would silently copy that of the others.
    nodes.map(({ dataDir, url }) => startNode({ dataDir, listen: new URL(url).host, keepDamaged: true, logger })),
  );
  const stop = async () =>
    void (await Promise.all(starts.map((each) => each.status === 'fulfilled' && each.value.stop())));
  const failure = starts.find((each) => each.status === 'rejected');
  if (failure === undefined) return { [Symbol.asyncDispose]: stop };
  await stop();
  throw failure.reason;
}

/** A replacement would take such a file for the operator's, and leave it in effect. */
async function listUnlistedNames(cluster: TestCluster): Promise<readonly string[]> {
  const { nodes } = await cluster.read();
  return nodes
    .flatMap(({ dataDir }) => readdirSync(dataDir, { recursive: true, encoding: 'utf8' }))
    .filter((path) => findFate(path) === undefined);
}
