import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import {
  createCluster,
  markEstablished,
  peekCluster,
  readCluster,
  selectNodes,
} from '../../../src/operate/local/cluster-file.ts';
import { CLUSTER_FILE, omitDefaultDir, TLS_DIR } from '../../../src/operate/local/names.ts';
import { addToClusterFile, removeFromClusterFile } from '../../../src/operate/local/node-list.ts';
import { parseNodeId } from '../../../src/raft/model/brands.ts';

const PLAN = { machine: 'kv', ports: [7600, 7601, 7602] };

let parent: string;
let dir: string;

beforeEach(async () => {
  parent = await mkdtemp(join(tmpdir(), 'raft-cluster-file-'));
  dir = join(parent, 'cluster');
});

afterEach(() => rm(parent, { recursive: true, force: true }));

describe('a cluster directory', () => {
  it('can be read back', async () => {
    const made = await createCluster(dir, PLAN);

    expect(await readCluster(dir)).toEqual(made);
    expect(made.nodes.map((node) => node.name)).toEqual(['node1', 'node2', 'node3']);
    expect(made.nodes.map((node) => node.url)).toEqual(PLAN.ports.map((port) => `http://127.0.0.1:${port}`));
    expect(await readdir(dir)).toEqual([CLUSTER_FILE]);
  });

  it('gives its nodes ids that need all 64 bits', async () => {
    const { nodes } = await createCluster(dir, PLAN);

    for (const { id } of nodes) {
      expect(parseNodeId(id)).toBe(id);
      expect(BigInt(id)).toBeGreaterThanOrEqual(2n ** 63n);
    }
    expect(new Set(nodes.map((node) => node.id)).size).toBe(3);
  });

  it('can be moved', async () => {
    const made = await createCluster(dir, PLAN);
    const moved = join(parent, 'moved');
    await rename(dir, moved);

    const found = requirePresent(await readCluster(moved), 'the moved cluster');

    expect(found.clusterId).toBe(made.clusterId);
    expect(found.nodes.map((node) => node.dataDir)).toEqual(
      ['node1', 'node2', 'node3'].map((name) => join(moved, name)),
    );
  });

  it('is created only once, even by two concurrent commands', async () => {
    const results = await Promise.allSettled([createCluster(dir, PLAN), createCluster(dir, PLAN)]);

    expect(results.filter((result) => result.status === 'fulfilled')).toHaveLength(1);
    await expect(createCluster(dir, PLAN)).rejects.toMatchObject({ code: 'already-running' });
  });

  it('is either missing or whole to a command that reads it while another creates it', async () => {
    for (let round = 0; round < 20; round++) {
      const path = join(parent, String(round));
      const waitForCluster = async (): Promise<unknown> => (await readCluster(path)) ?? waitForCluster();
      const [made, ...found] = await Promise.all([createCluster(path, PLAN), waitForCluster(), waitForCluster()]);

      expect(found).toEqual([made, made]);
    }
  });

  it('records which nodes have had data, even after it is lost', async () => {
    const made = await createCluster(dir, PLAN);
    const [first, ...others] = made.nodes;
    const { dataDir } = requirePresent(first, 'node1');
    expect(made.nodes.map((node) => node.established)).toEqual([false, false, false]);
    await mkdir(dataDir);
    expect(await markEstablished(made)).toEqual(made);
    await writeFile(join(dataDir, 'node.json'), '{}');

    await markEstablished(made);
    await rm(dataDir, { recursive: true });

    const expected = { ...made, nodes: [{ ...first, established: true }, ...others] };
    expect(await markEstablished(made)).toEqual(expected);
    expect(await readCluster(dir)).toEqual(expected);
  });

  it('keeps its initial members when nodes join and leave', async () => {
    const made = await createCluster(dir, PLAN);
    const initial = made.nodes.map(({ id, url }) => ({ id, url }));

    const { node } = await addToClusterFile(made, { name: undefined, joins: 'learner' });
    await removeFromClusterFile(made, [requirePresent(made.nodes[0], 'node1').id]);

    const found = requirePresent(await readCluster(dir), 'the cluster');
    expect(found.initialPeers).toEqual(initial);
    expect(found.nodes.map(({ name, joins }) => [name, joins])).toEqual([
      ['node2', null],
      ['node3', null],
      ['node4', 'learner'],
    ]);
    expect(initial.map(({ url }) => url)).not.toContain(node.url);
    expect(node.established).toBe(false);
  });

  it('gives a new node no name of a removed node that left files', async () => {
    const made = await createCluster(dir, PLAN);
    await mkdir(join(dir, 'node7'));
    await writeFile(join(dir, 'node8.out.old'), '');

    expect((await addToClusterFile(made, { name: undefined, joins: 'voter' })).node.name).toBe('node9');
    expect((await addToClusterFile(made, { name: 'reader', joins: 'voter' })).node.name).toBe('reader');
    const refused: readonly (readonly [string, string])[] = [
      ['node7', 'cannot-create'],
      ['reader', 'usage'],
      ['../out', 'usage'],
      ['17', 'usage'],
      ['node10.log', 'usage'],
    ];
    for (const [name, code] of refused)
      await expect(addToClusterFile(made, { name, joins: 'voter' }), name).rejects.toMatchObject({ code });
  });

  it('loses no concurrent edit', async () => {
    const made = await createCluster(dir, PLAN);

    await Promise.all(Array.from({ length: 5 }, () => addToClusterFile(made, { name: undefined, joins: 'voter' })));

    const { nodes } = requirePresent(await readCluster(dir), 'the cluster');
    expect(new Set(nodes.map(({ name }) => name)).size).toBe(8);
    expect(new Set(nodes.map(({ url }) => url)).size).toBe(8);
    expect(await readdir(dir)).toEqual([CLUSTER_FILE]);
  });

  it('keeps its last node', async () => {
    const made = await createCluster(dir, PLAN);

    await removeFromClusterFile(
      made,
      made.nodes.map(({ id }) => id),
    );

    expect((await readCluster(dir))?.nodes).toHaveLength(3);
  });

  it('is undefined if the directory is missing or empty', async () => {
    expect(await readCluster(dir)).toBeUndefined();
    await mkdir(dir);
    expect(await readCluster(dir)).toBeUndefined();
  });

  it('is created even if an earlier command was killed while it created it', async () => {
    await mkdir(dir);
    await writeFile(join(dir, `${CLUSTER_FILE}.1234.new`), '{');
    expect(await readCluster(dir)).toBeUndefined();

    const made = await createCluster(dir, PLAN);

    expect(await readCluster(dir)).toEqual(made);
  });

  it('is read as an editor saves its file', async () => {
    const made = await createCluster(dir, PLAN);
    const path = join(dir, CLUSTER_FILE);
    await writeFile(path, `\uFEFF${await readFile(path, 'utf8')}`, 'utf16le');

    expect(await readCluster(dir)).toEqual(made);
  });

  it('is refused if it contains other files', async () => {
    await mkdir(dir);
    await writeFile(join(dir, 'thesis.txt'), 'text');

    await expect(readCluster(dir)).rejects.toMatchObject({
      code: 'configuration',
      message: expect.stringContaining('thesis.txt'),
    });
  });

  it.each([
    ['no JSON', () => '{'],
    ['a list', () => '[]'],
    ['a later format', (text: string) => text.replace('"formatVersion": 1', '"formatVersion": 2')],
    ['a node without a url', (text: string) => text.replace('"url"', '"uri"')],
    ['an id that is a number', (text: string) => text.replace(/"id": "(\d+)"/, '"id": $1')],
    ['a name that leads out of the directory', (text: string) => text.replace('"name": "node1"', '"name": "../node1"')],
    ['no nodes', (text: string) => text.replace(/"nodes": \[[\s\S]*\]/, '"nodes": []')],
  ])('is refused where its file is %s', async (_what, damage) => {
    await createCluster(dir, PLAN);
    const file = join(dir, CLUSTER_FILE);
    const text = await readFile(file, 'utf8');
    expect(damage(text)).not.toBe(text);
    await writeFile(file, damage(text));

    await expect(readCluster(dir)).rejects.toMatchObject({ code: 'configuration' });
  });
});

describe('a node of a cluster', () => {
  it('is selected by its name, its id or its address', async () => {
    const cluster = await createCluster(dir, PLAN);
    const node = requirePresent(cluster.nodes[1], 'node2');

    expect(await selectNodes(cluster, ['node2', node.id, '127.0.0.1:7601'])).toEqual([node]);
  });

  it('is selected once if it is named twice; without names, all are selected', async () => {
    const cluster = await createCluster(dir, PLAN);

    expect((await selectNodes(cluster, ['node3', 'node1', 'node3'])).map((node) => node.name)).toEqual([
      'node3',
      'node1',
    ]);
    expect(await selectNodes(cluster, [])).toBe(cluster.nodes);
    await expect(selectNodes(cluster, ['node9'])).rejects.toThrow(/no node "node9"/);
  });
});

describe('the --dir of a suggested command', () => {
  it('is omitted for the default directory, and quoted if necessary', () => {
    expect(omitDefaultDir(join(process.cwd(), 'raft-data'))).toBeUndefined();
    expect(omitDefaultDir('/srv/raft-data')).toBe('/srv/raft-data');
  });

  it('is written for the default directory if RAFT_SERVER is set', () => {
    const dir = join(process.cwd(), 'raft-data');
    vi.stubEnv('RAFT_SERVER', 'http://127.0.0.1:7600');
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(omitDefaultDir(dir)).toBe(dir);
    vi.stubEnv('RAFT_SERVER', '');
    expect(omitDefaultDir(dir)).toBeUndefined();
  });
});

it('peeks at the names of a TLS cluster without replacing its missing certificates', async () => {
  await createCluster(dir, { ...PLAN, tls: true });
  await rm(join(dir, TLS_DIR), { recursive: true });

  const cluster = await peekCluster(dir);

  expect(cluster?.nodes.map(({ name }) => name)).toEqual(['node1', 'node2', 'node3']);
  expect(await readdir(dir)).not.toContain(TLS_DIR);
});
