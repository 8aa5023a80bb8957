import { once } from 'node:events';
import { mkdir, readFile, rename, rm, utimes, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { HEADERS } from '../../../src/net/http/paths.ts';
import { createCluster, requireClusterFiles } from '../../../src/operate/local/cluster-file.ts';
import type { Cluster, ClusterNode } from '../../../src/operate/local/cluster-format.ts';
import { isShadowed } from '../../../src/operate/local/copied-cluster.ts';
import { createTopActions } from '../../../src/operate/local/node-actions.ts';
import { createSystemProcessTable } from '../../../src/raft/processes.ts';
import { acquireLock } from '../../../src/raft/storage/lock.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const processes = createSystemProcessTable();

let cluster: Cluster;
let node: ClusterNode;
let lockPath: string;

beforeEach(async () => {
  cluster = await createCluster(join(temporaryDirectory(), 'cluster'), { machine: 'kv', ports: await reservePorts(2) });
  node = requirePresent(cluster.nodes[0], 'node1');
  lockPath = join(node.dataDir, 'lock');
  for (const { dataDir } of cluster.nodes) {
    await mkdir(dataDir);
    await writeFile(join(dataDir, 'node.json'), '{}');
  }
});

/** Answers as node1, and returns the requests. A null `clusterId` is a node that is starting. */
async function answer(clusterId: string | null = cluster.clusterId, beforeAnswer = async () => {}) {
  const requests: unknown[] = [];
  const server = createServer(async (request, response) => {
    requests.push(request.url);
    await beforeAnswer();
    response.writeHead(200, clusterId === null ? {} : { [HEADERS.clusterId]: clusterId }).end(node.id);
  });
  await once(server.listen(Number(new URL(node.url).port), '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return requests;
}

async function lock(directory = node.dataDir, table = processes): Promise<void> {
  const held = await acquireLock(directory, table, { id: node.id });
  onTestFinished(() => held.release());
}

/** Gives node1 the lock of another directory, which this process holds. */
async function copyLock(change: object = {}): Promise<void> {
  const other = temporaryDirectory();
  await lock(other);
  await writeFile(lockPath, JSON.stringify({ ...JSON.parse(await readFile(join(other, 'lock'), 'utf8')), ...change }));
}

describe('a stopped directory at whose ports its cluster answers', () => {
  it.each([
    ['no lock', async () => {}],
    ['a copied lock', () => copyLock()],
    ['a lock that was just copied from another file system', () => copyLock({ dev: '0' })],
  ])('is shadowed with %s', async (_, prepare) => {
    await answer();
    await prepare();
    expect(await isShadowed(cluster)).toBe(true);
  });

  it('is shadowed by a node that is starting', async () => {
    await answer(null);
    expect(await isShadowed(cluster)).toBe(true);
  });

  it('neither transfers the leadership nor starts a node whose port is free', async () => {
    await answer();
    const actions = createTopActions(cluster);
    const message = expect.stringContaining('other nodes answer');
    await expect(actions.transfer('node1')).rejects.toMatchObject({ code: 'configuration', message });
    await expect(actions.start('node2')).rejects.toMatchObject({ code: 'address-in-use', message });
  });
});

describe('a directory is not shadowed', () => {
  it('if nothing answers, or another cluster', async () => {
    expect(await isShadowed(cluster)).toBe(false);
    await answer('another');
    expect(await isShadowed(cluster)).toBe(false);
  });

  it('if its node starts during the check', async () => {
    await answer(cluster.clusterId, () => lock());
    expect(await isShadowed(cluster)).toBe(false);
  });

  const hidden = { ...processes, self: () => ({ ...processes.self(), pid: 2 ** 30 }) };
  it.each([
    ['any of its nodes runs', () => lock(cluster.nodes[1]?.dataDir)],
    ['it has no data', () => Promise.all(cluster.nodes.map(({ dataDir }) => rm(dataDir, { recursive: true })))],
    ['its node is in another PID namespace', () => lock(node.dataDir, hidden).then(() => utimes(lockPath, 0, 0))],
    ['its node is on another host', () => copyLock({ dev: '0', bootId: 'other', startTime: '1' })],
    ['a lock is unreadable', () => mkdir(lockPath)],
    [
      'it was renamed while its node runs',
      async () => {
        await lock();
        await rename(cluster.dir, `${cluster.dir}-renamed`);
        cluster = await requireClusterFiles(`${cluster.dir}-renamed`);
      },
    ],
  ])('and sends no request, if %s', async (_, prepare) => {
    const requests = await answer();
    await prepare();
    expect({ isShadowed: await isShadowed(cluster), requests }).toEqual({ isShadowed: false, requests: [] });
  });
});
