import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { openDataDirectory, openDataDisk } from '../../../src/node/data-directory.ts';
import { saveStartupSettings } from '../../../src/node/startup-settings.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { rebuildCluster } from '../../../src/operate/local/rebuild-cluster.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Creates the files that three nodes leave after one run. */
async function createFiles(allowedHosts = ['localhost']) {
  const { dir, clusterId, nodes } = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1, 2, 3] });
  const peers = nodes.map(({ id, url }) => ({ id: nodeId(id), url }));
  for (const [i, { name, url, dataDir: directory, outputPath, ...node }] of nodes.entries()) {
    const [id, disk] = [nodeId(node.id), await openDataDisk(directory)];
    await (
      await openDataDirectory({ disk, directory, id, name, clusterId, blankDirectory: 'initialize' }, peers)
    ).store.close();
    const timing = { electionTimeoutMs: 250, heartbeatMs: 50 };
    await saveStartupSettings(disk, {
      id,
      name,
      machine: 'kv',
      listen: { host: '127.0.0.1', port: i + 1 },
      allowedHosts,
      ...timing,
    });
    writeFileSync(
      outputPath,
      `2027-01-01T00:00:00.000Z info ${name} (${id}) listens on ${url}, its data is in ${directory}\n`,
    );
  }
  const remove = (...paths: string[]) => {
    for (const path of paths) rmSync(join(dir, path), { recursive: true });
  };
  return { dir, clusterId, nodes: nodes.map((node) => ({ ...node, established: true })), remove };
}

it.each([[[]], [['node1']], [['node1.out', 'node1/node.json']], [['node2/startup.json', 'node3/node.json']]])(
  'finds every node without %j',
  async (paths) => {
    const { dir, clusterId, nodes, remove } = await createFiles();
    remove(...paths);
    expect(await rebuildCluster(dir)).toMatchObject({ clusterId, nodes });
  },
);

it('never lets a node with a log pass for new, even if it has rejoined before', async () => {
  const { dir, remove } = await createFiles();
  mkdirSync(join(dir, 'node1/before-rejoin-1'));
  remove('node1/node.json');
  expect((await rebuildCluster(dir))?.nodes[0]).toMatchObject({ name: 'node1', established: true });
});

it('refuses if it cannot identify a log, and for nodes that were started by hand', async () => {
  const { dir, remove } = await createFiles();
  remove('node1.out', 'node1/node.json', 'node1/startup.json');
  expect(await rebuildCluster(dir)).toBeUndefined();
  expect(await rebuildCluster((await createFiles([])).dir)).toBeUndefined();
});
