import {
  appendFileSync,
  cpSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { openDataDirectory, openDataDisk } from '../../../src/node/data-directory.ts';
import { saveStartupSettings } from '../../../src/node/startup-settings.ts';
import { createCluster, markEstablished, readCluster } from '../../../src/operate/local/cluster-file.ts';
import { setFileWarningListener } from '../../../src/operate/local/file-warnings.ts';
import { READD_ADVICE } from '../../../src/operate/local/names.ts';
import { rebuildCluster } from '../../../src/operate/local/rebuild-cluster.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

/** Creates the files that nodes leave after one run. Only the last three are members. */
async function createFiles(allowedHosts = ['localhost'], ports = [1, 2, 3]) {
  const { dir, clusterId, nodes } = await createCluster(temporaryDirectory(), { machine: 'kv', ports });
  const peers = nodes.slice(-3).map(({ id, url }) => ({ id: nodeId(id), url }));
  for (const [i, { name, url, dataDir: directory, outputPath, ...node }] of nodes.entries()) {
    const [id, disk] = [nodeId(node.id), await openDataDisk(directory)];
    await (
      await openDataDirectory({ disk, directory, id, name, clusterId, blankDirectory: 'initialize' }, peers)
    ).store.close();
    const timing = { electionTimeoutMs: 250 + i, heartbeatMs: 50 };
    await saveStartupSettings(disk, {
      id,
      name,
      machine: 'kv',
      listen: { host: '127.0.0.1', port: Number(new URL(url).port) },
      allowedHosts,
      ...timing,
    });
    writeFileSync(
      outputPath,
      `2020-01-01T00:00:00.000Z info ${name} (${id}) listens on ${url}, its data is in ${directory}\n`,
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

it('ignores copies and stray outputs, unless a member is missing', async () => {
  const { dir, nodes, remove } = await createFiles();
  for (const name of ['crash.out', 'copy.out']) cpSync(join(dir, 'node1.out'), join(dir, name));
  cpSync(join(dir, 'node1'), join(dir, 'copy'), { recursive: true });
  writeFileSync(join(dir, 'nohup.out'), 'text\n');
  expect((await rebuildCluster(dir))?.nodes).toEqual(nodes);
  remove('node1');
  expect((await rebuildCluster(dir))?.nodes).toEqual(nodes);
  renameSync(join(dir, 'node1.out'), join(dir, 'crash.out'));
  remove('copy');
  expect(await rebuildCluster(dir)).toBeUndefined();
});

it.each([
  [[3, 1, 2, 3], []],
  [[3, 1, 2, 3], ['node1']],
  [[3, 1, 2, 3], ['node4']],
  [[4, 4, 1, 2, 3], []],
])('drops the removed nodes that share one of the ports %j, without %j', async (ports, paths) => {
  const { dir, nodes, remove } = await createFiles(undefined, ports);
  remove(...paths);
  const removed = nodes.slice(0, -3).map(({ id, name }) => ({ id, name }));
  expect(await rebuildCluster(dir)).toMatchObject({ nodes: nodes.slice(-3), removed });
});

it('does not let the logs of a minority decide who has a port', async () => {
  const { dir, remove } = await createFiles(undefined, [3, 1, 2, 3]);
  remove('node2', 'node3');
  expect(await rebuildCluster(dir)).toBeUndefined();
  appendFileSync(join(dir, 'node1.out'), `TIME info ${READD_ADVICE} raft node rejoin\nTIME info node1 has stopped\n`);
  expect(await rebuildCluster(dir)).toMatchObject({ removed: [{ name: 'node1' }] });
});

it('does not take the outdated settings of a removed node', async () => {
  const { dir } = await createFiles(undefined, [1, 2, 3, 4]);
  utimesSync(join(dir, 'node1/startup.json'), 1, 1);
  const cluster = await rebuildCluster(dir);
  expect(cluster?.electionTimeoutMs).toBeGreaterThan(250);
});

it('takes the settings of the node that started last, also if that start did not change them', async () => {
  const { dir } = await createFiles();
  utimesSync(join(dir, 'node2/startup.json'), 1, 1);
  const output = join(dir, 'node2.out');
  appendFileSync(output, readFileSync(output, 'utf8').replace('2020', '2999'));
  expect(await rebuildCluster(dir)).toMatchObject({ electionTimeoutMs: 251 });
});

it('reports each mistake in cluster.json once, and keeps each edit in a copy that it names', async () => {
  const { dir } = await createFiles();
  const path = join(dir, 'cluster.json');
  const text = readFileSync(path, 'utf8');
  const mistakes = [
    ['"localhost"', '"localhost",', 'line 7, column 3'],
    ['"localhost"', "'localhost'", 'line 6, column 5'],
    ['"localhost"', '"localhost" // comment', 'line 6, column 17'],
    ['"localhost"', '"localhost', 'line 6, column 15'],
    ['"localhost"', '"local\\host"', 'line 6, column 12'],
    ['"kv",', '"kv"', 'line 5, column 3'],
    ['"kv"', 'kv', 'line 4, column 14'],
    [text, '', 'line 1, column 1'],
    ['"localhost"', '1', 'no valid value for allowedHosts'],
    ['"name": "node2"', '"name": 2', 'no valid value for nodes[1].name'],
    ['allowedHosts', 'allowedHost', 'ignores the key "allowedHost"'],
  ] as const;
  onTestFinished(() => setFileWarningListener(undefined));
  for (const [position, [from, to, expected]] of mistakes.entries()) {
    const warnings: string[] = [];
    setFileWarningListener((message) => warnings.push(message));
    writeFileSync(path, text.replace(from, to));
    await readCluster(dir);
    expect(warnings).toEqual([expect.stringContaining(expected)]);

    await markEstablished({ dir });
    await readCluster(dir);
    const copy = `${path}.damaged${position === 0 ? '' : `-${position + 1}`}`;
    expect(warnings.slice(1)).toEqual([`Replaced ${path}. The old file, with any edits, is now ${copy}.`]);
    expect(readFileSync(copy, 'utf8')).toBe(text.replace(from, to));
  }
});
