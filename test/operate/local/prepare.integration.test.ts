import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { findUnanimousLeader } from '../../../src/client/protocol/leadership.ts';
import type { NodeStatus } from '../../../src/client/protocol/schema.ts';
import { readCluster } from '../../../src/operate/local/cluster-file.ts';
import { findFreePorts, isPortFree } from '../../../src/operate/local/free-ports.ts';
import type { ProcessLookup } from '../../../src/operate/local/node-process.ts';
import { type ClusterUpOptions, prepareCluster } from '../../../src/operate/local/prepare.ts';

const NOBODY: ProcessLookup = { readLock: async () => undefined, find: () => undefined };

let parent: string;
let request: ClusterUpOptions;

beforeEach(async () => {
  parent = await mkdtemp(join(tmpdir(), 'raft-prepare-'));
  request = { dir: join(parent, 'cluster'), count: 3, basePort: 0, machine: undefined };
});

afterEach(() => rm(parent, { recursive: true, force: true }));

describe('preparing a cluster', () => {
  it('creates it on free ports, and finds it the next time', async () => {
    const made = await prepareCluster(request, NOBODY);
    const found = await prepareCluster({ ...request, count: undefined, basePort: undefined }, NOBODY);

    expect(found).toEqual(made);
    expect(new Set(made.nodes.map((node) => node.url)).size).toBe(3);
  });

  it('creates nothing if a port is in use, and names the port', async () => {
    const server = createServer();
    const port = await new Promise<number>((resolve) => {
      server.listen(0, '127.0.0.1', () => {
        const address = server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : 0);
      });
    });

    expect(await isPortFree(port)).toBe(false);
    await expect(prepareCluster({ ...request, count: 1, basePort: port }, NOBODY)).rejects.toMatchObject({
      code: 'address-in-use',
      message: expect.stringContaining(`Port ${port}`),
    });
    expect(await readCluster(request.dir)).toBeUndefined();
    server.close();
  });

  it('refuses ports above 65535', async () => {
    await expect(prepareCluster({ ...request, basePort: 65_534 }, NOBODY)).rejects.toMatchObject({
      code: 'usage',
    });
  });

  it('refuses a cluster that is running', async () => {
    const { nodes } = await prepareCluster(request, NOBODY);
    const self = { pid: process.pid, startTime: '1', bootId: 'boot', token: 'token' };
    const running: ProcessLookup = {
      readLock: async (dataDir) => {
        const node = nodes.find((each) => each.dataDir === dataDir && each.name !== 'node1');
        return node === undefined ? undefined : { ...self, id: node.id };
      },
      find: () => self,
    };

    await expect(prepareCluster(request, running)).rejects.toMatchObject({
      code: 'already-running',
      message: expect.stringMatching(/ is already running: node2, node3\.$/),
    });
  });
});

describe('free ports', () => {
  it('are all different, and not used for outgoing connections', async () => {
    const ports = await findFreePorts(20);

    expect(new Set(ports).size).toBe(20);
    expect(Math.max(...ports)).toBeLessThan(32_768);
    expect(await Promise.all(ports.map(isPortFree))).toEqual(ports.map(() => true));
  });
});

describe('the agreed leader', () => {
  const status = (id: string, leaderId: string | null, term: number): NodeStatus => ({
    id,
    name: id,
    clusterId: 'c',
    incarnation: 'i',
    isOutdated: false,
    version: '0',
    pid: 1,
    votedFor: null,
    leaderUrl: null,
    role: id === leaderId ? 'leader' : 'follower',
    term,
    leaderId,
    lastIndex: 1,
    commitIndex: 1,
    lastApplied: 1,
    configuration: { index: 0, phase: 'stable', waitsFor: [] },
    machine: 'kv',
    members: [],
  });

  it('is named by every node, in the same term', () => {
    const all = [status('1', '2', 3), status('2', '2', 3), status('3', '2', 3)];

    expect(findUnanimousLeader(all)?.id).toBe('2');
    expect(findUnanimousLeader([...all.slice(1), status('1', null, 3)])).toBeUndefined();
    expect(findUnanimousLeader([...all.slice(1), status('1', '2', 2)])).toBeUndefined();
    expect(findUnanimousLeader([...all.slice(1), undefined])).toBeUndefined();
    expect(findUnanimousLeader([])).toBeUndefined();
  });
});
