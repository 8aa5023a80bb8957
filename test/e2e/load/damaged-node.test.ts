import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { Dice } from '../../support/fuzz-dice.ts';
import { RealCluster, type RealNode } from '../../support/real-cluster.ts';
import { SEED, scaled } from '../../support/scale.ts';
import { Writers } from '../../support/writers.ts';

/** `LONG=1` damages 200 places, which takes about ten minutes. */
const ROUNDS = scaled(6, 200);
const TIMEOUT_MS = 1_500_000;

it(
  `a node is whole again after a byte was flipped, in ${ROUNDS} places, while the others serve`,
  async () => {
    const dice = new Dice(String(SEED));
    const cluster = await RealCluster.start(3);
    const writers = Writers.start(cluster, 2);
    await writers.more(500);
    for (let round = 0; round < ROUNDS; round++) {
      const node = cluster.nodes[dice.integer(0, 2)];
      if (node === undefined) throw new Error('There are three');
      await cluster.kill(node);
      const place = flipByte(node, dice);
      await writers.more(20);
      cluster.restart(node, ['--machine', 'kv', '--peers', cluster.peers]);
      await eventually(`${node.name} is a voter again, after damage to ${place} (SEED=${SEED})`, async () => {
        const { members, lastApplied } = await cluster.client.status(node.url);
        const leader = await cluster.client.status((await cluster.leader()).url);
        const isVoter = members.some(({ id, part }) => id === node.id && part === 'voter');
        return isVoter && lastApplied > 0 && leader.lastApplied - lastApplied < 100 ? true : undefined;
      });
      await writers.more(20);
    }
    await writers.stop();
    await cluster.settle();
    expect(await writers.missing()).toEqual([]);
  },
  TIMEOUT_MS,
);

it('a node notices that its log is damaged while it runs, and copies it again', async () => {
  const cluster = await RealCluster.start(3);
  await Writers.start(cluster, 1).more(10);
  const node = await cluster.leader();
  cluster.damageLog(node);

  await eventually('the node has joined again', () =>
    /is damaged.* listens on/s.test(cluster.outputOf(node)) ? true : undefined,
  );
  expect(cluster.running()).toHaveLength(3);
  expect(readdirSync(node.dataDir)).toContain('before-rejoin-1');
});

/** Changes one byte of a random file. Returns the place. */
function flipByte({ dataDir }: RealNode, dice: Dice): string {
  const files = readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
    .filter((path) => !/^(before-rejoin|lock)/.test(path))
    .filter((path) => statSync(join(dataDir, path)).size > 0 && statSync(join(dataDir, path)).isFile());
  const path = files[dice.integer(0, files.length - 1)];
  if (path === undefined) throw new Error('A node has files');
  const bytes = readFileSync(join(dataDir, path));
  const offset = dice.integer(0, bytes.length - 1);
  bytes[offset] = (bytes[offset] ?? 0) ^ (1 << dice.integer(0, 7));
  writeFileSync(join(dataDir, path), bytes);
  return `${path} at ${offset}`;
}
