import { appendFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { openDataDirectory, openDataDisk } from '../../../src/node/data-directory.ts';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { examineDirectory, formatDamageRecord } from '../../../src/operate/local/examine-directory.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

async function createStoppedNode() {
  const cluster = await createCluster(temporaryDirectory(), { machine: 'kv', ports: [1, 2] });
  const node = { ...requirePresent(cluster.nodes[0], 'a node'), established: true };
  const { dataDir: directory, name } = node;
  const [id, disk] = [nodeId(node.id), await openDataDisk(directory)];
  const options = { disk, directory, id, name, clusterId: cluster.clusterId, blankDirectory: 'initialize' } as const;
  await (await openDataDirectory(options, [{ id, url: node.url }])).store.close();
  const segment = join(directory, 'log', `${'1'.padStart(20, '0')}.log`);
  writeFileSync(segment, 'damaged');
  const examine = async (which = node, where = cluster) => (await examineDirectory(which, where)).directory.type;
  return { cluster, node, segment, examine };
}

it('reported damage holds until a file changes', async () => {
  const { cluster, node, segment, examine } = await createStoppedNode();
  expect(await examine()).toBe('usable');
  const record = await formatDamageRecord(node.dataDir, 'The log is damaged at entry 1. Then more.');
  writeFileSync(node.outputPath, `2027-01-01T00:00:00.000Z info ${record}\n2027-01-01T00:00:01.000Z info stopping\n`);
  expect(await examineDirectory(node, cluster)).toMatchObject({
    directory: { type: 'damaged' },
    reason: 'The log is damaged at entry 1',
  });
  appendFileSync(segment, ', and repaired');
  expect(await examine()).toBe('usable');
});

it('tells whose data a directory has, and what it lacks', async () => {
  const { cluster, node, examine } = await createStoppedNode();
  expect(await examine({ ...node, id: '7' })).toBe('misplaced');
  expect(await examine(node, { ...cluster, clusterId: 'another' })).toBe('other-cluster');
  for (const name of ['state', 'node.json']) {
    rmSync(join(node.dataDir, name));
    expect(await examine()).toBe('damaged');
  }
  rmSync(node.dataDir, { recursive: true });
  expect([await examine(), await examine({ ...node, established: false })]).toEqual(['empty', 'new']);
  mkdirSync(node.dataDir);
  expect(await examine()).toBe('empty');
});
