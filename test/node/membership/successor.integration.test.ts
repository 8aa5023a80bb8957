import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { startNode } from '../../../src/index.ts';
import { readSurvivor } from '../../../src/operate/recovery/read-survivor.ts';
import { recoverNode } from '../../../src/operate/recovery/recover-node.ts';
import { eventually } from '../../support/eventually.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };
const STAYS_OUT = /replaced by a recovery at http/;

async function startCluster() {
  const directory = temporaryDirectory();
  const peers = (await reservePorts(3)).map((port) => `127.0.0.1:${port}`);
  const logger = { info: () => {}, warn: () => {} };
  const start = async (position: number) => {
    const dataDir = join(directory, String(position));
    const node = await startNode({ dataDir, listen: peers[position], peers, electionTimeoutMs: 500, logger });
    onTestFinished(node.stop);
    return node;
  };
  const recover = async (clusterId: string) =>
    await recoverNode(await readSurvivor('first', join(directory, '0')), clusterId, '0');
  const nodes = await Promise.all([start(0), start(1), start(2)]);
  await Promise.all(nodes.map((node) => node.ready(PATIENT)));
  await nodes[1].client.put('key', 'old', PATIENT);
  return { nodes, start, recover };
}

it.each([[['new']], [['new', 'newer']]])(
  'old nodes stay out beside a cluster that was recovered as %j, until they restart without it',
  async (clusterIds) => {
    const { nodes, start, recover } = await startCluster();
    await Promise.all(nodes.map((node) => node.stop()));
    for (const clusterId of clusterIds) await recover(clusterId);
    const survivor = await start(0);

    const old = await Promise.all([start(1), start(2)]);

    for (const node of old) expect(() => node.status()).toThrow(STAYS_OUT);
    await survivor.stop();
    for (const node of old) await expect(node.ready({ timeoutMs: 1_200 })).rejects.toThrow(STAYS_OUT);

    await old[0].stop();
    await start(1);
    await old[1].stop();
    expect(await (await start(2)).client.get('key', PATIENT)).toBe('old');
  },
);

it('a mistaken recovery does not keep a member of a working cluster from restarting', async () => {
  const { nodes, start, recover } = await startCluster();
  await nodes[0].stop();
  await recover('mistaken');
  await start(0);
  const startedAtMs = Date.now();
  await eventually('the old nodes have greeted each other since', () => Date.now() > startedAtMs + 2_500 || undefined);

  await nodes[1].stop();
  await eventually('the last one has no leader', () => nodes[2].status().leaderId === null || undefined);
  const restarted = await start(1);

  expect(restarted.status().id).toBe('2');
  await restarted.ready(PATIENT);
});

it('a node that has run without a quorum does not draw in another', async () => {
  const { nodes, start, recover } = await startCluster();
  await Promise.all([nodes[0].stop(), nodes[1].stop()]);
  await eventually('the last one has no leader', () => nodes[2].status().leaderId === null || undefined);
  await recover('new');
  await start(0);

  const returned = await start(1);

  expect(() => returned.status()).toThrow(STAYS_OUT);
});
