import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createCluster } from '../../../src/operate/local/cluster-file.ts';
import { addToClusterFile, removeFromClusterFile } from '../../../src/operate/local/node-list.ts';
import { NodeNameResolver } from '../../../src/operate/local/node-names.ts';

it('the output of nodes names them, also those that came later or have left', async () => {
  const parent = await mkdtemp(join(tmpdir(), 'raft-node-names-'));
  onTestFinished(() => rm(parent, { recursive: true, force: true }));
  const made = await createCluster(join(parent, 'cluster'), { machine: 'kv', ports: [7600, 7601, 7602] });
  const [one = '', two = '', three = ''] = made.nodes.map(({ id }) => id);
  const names = new NodeNameResolver(made.dir);

  const replaced = [
    [`node1 (${one}) listens on http://127.0.0.1:7600`, 'node1 listens on http://127.0.0.1:7600'],
    [`node ${two} is the leader of term 1`, 'node2 is the leader of term 1'],
    [`voters ${two} (node2), ${one}`, 'voters node1, node2'],
    [`voters ${two}, ${one} and learners ${three}`, 'voters node1, node2 and learners node3'],
  ] as const;
  for (const [line, named] of replaced) expect(await names.replaceIds(line)).toBe(named);

  const { node } = await addToClusterFile(made, { name: 'reader', joins: 'learner' });
  await removeFromClusterFile(made, [one]);
  expect(await names.replaceIds(`learners ${node.id}`)).toBe('learners reader');
  expect(await new NodeNameResolver(made.dir).replaceIds(`voters ${one}, ${two}`)).toBe('voters node1, node2');

  const kept = [
    `raft node run --id ${one} --data-dir DIR --peers ${one}=http://127.0.0.1:7600`,
    'log/00000000000000000001.log is damaged',
    'node 18446744073709551615 belongs to another cluster',
  ];
  for (const line of kept) expect(await names.replaceIds(line)).toBe(line);
});
