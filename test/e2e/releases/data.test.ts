import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { findFate } from '../../../src/raft/storage/own-files.ts';
import { eventually } from '../../support/eventually.ts';
import type { TestCluster } from '../commands/cluster-runner.ts';
import { answerTo, dataSets, expectedIn, itemsInLog, itemsOf, logsIn, membersOf, unpack } from './stored-data.ts';

it.concurrent.for(dataSets())('opens %s, whole', async (name) => {
  const expected = expectedIn(name);
  await using cluster = await unpack(name);
  const [logs, itemsBefore] = await Promise.all([
    logsIn(cluster, Object.keys(expected.logs)),
    itemsInLog(cluster, 'node1'),
  ]);
  expect(logs).toEqual(expected.logs);
  expect(itemsBefore).toEqual(expected.items);

  expect(await listUnlistedNames(cluster)).toEqual([]);

  await start(cluster);
  expect(await answerTo(expected.request, cluster)).toBe(expected.request.answer);

  const [items, members] = await Promise.all([itemsOf(cluster), membersOf(cluster)]);
  expect(items).toEqual(expected.items);
  expect(members).toEqual(expected.members);
  expect(await cluster.run('kv', 'put', 'later', 'yes')).toMatchObject({ code: 0 });
  expect(await listUnlistedNames(cluster)).toEqual([]);
});

/** A replacement would take such a file for the operator's, and leave it in effect. */
async function listUnlistedNames(cluster: TestCluster): Promise<readonly string[]> {
  const { nodes } = await cluster.read();
  return nodes
    .flatMap(({ dataDir }) => readdirSync(dataDir, { recursive: true, encoding: 'utf8' }))
    .filter((path) => findFate(path) === undefined);
}

/**
 * Starts the nodes on the ports that are in the data. If one is in use, such as by another run of this test, waits until
 * it is free.
 */
async function start(cluster: TestCluster): Promise<void> {
  await eventually(`the ports in ${cluster.dir} are free`, async () => {
    const { code, stdout } = await cluster.run('cluster', 'up', '--detach', '--json');
    if (code === 0) return true;
    // Another process may have taken a port after this command has looked.
    expect(stdout).toMatch(/"message":"(\\.|[^"])*(is in use|already listen)/);
    return false;
  });
}
