import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { RaftError, toRaftError } from '../../../src/lib/errors.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { LEVEL_MAX } from '../../../src/raft/model/level.ts';
import { eventually } from '../../support/eventually.ts';
import { nextRelease } from '../../support/next-release.ts';
import { RealCluster, type RealNode, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { unpackSavedFiles } from '../releases/saved-files.ts';

it('what a release adds is used when all nodes have it and the upgrade is finished, and then no older one votes', async () => {
  const old = THIS_PROGRAM;
  const next = await nextRelease();
  const cluster = await RealCluster.start(3, undefined, { program: old, flags: ['--machine', 'echo'] });
  const [first, second, third] = cluster.nodes;
  if (first === undefined || second === undefined || third === undefined) throw new Error('There are three');
  const { client } = cluster;
  const shout = () => client.command('shout hello').then(({ response }) => decodeUtf8(response), toRaftError);
  const upgrade = async (node: RealNode) => {
    await cluster.stop(node);
    cluster.restart(node, [], next);
    await cluster.settle();
  };

  await upgrade(first);
  await eventually('the new release leads', () => client.transferLeadership(nodeId(first.id)));
  expect(await shout()).toMatchObject({
    code: 'unsupported',
    message: expect.stringContaining(`${second.name}, ${third.name} must be upgraded first`),
  });
  await expect(client.finishUpgrade()).rejects.toMatchObject({ code: 'unsupported' });

  await upgrade(second);
  await upgrade(third);
  // The last one introduces itself to the leader soon.
  const unfinished = await eventually('only the end of the upgrade is missing', async () => {
    const answer = await shout();
    return answer instanceof RaftError && /is not enabled in this cluster/.test(answer.message) ? answer : undefined;
  });
  expect(unfinished.suggestions).toEqual([expect.stringContaining('raft upgrade finish')]);

  expect(await client.finishUpgrade()).toEqual({ level: LEVEL_MAX + 1, isRaised: true });
  expect(await shout()).toBe('HELLO');

  // The data of a member cannot be used by the old release, which must not vote with it.
  await cluster.stop(third);
  cluster.restart(third, [], old);
  expect(await once(third.process, 'exit')).toEqual([78, null]);
  cluster.restart(third, [], next);
  await cluster.settle();
  expect((await client.status(first.url)).members.map(({ part }) => part)).toEqual(Array(3).fill('voter'));

  // Nor can a new node of the old release join.
  const { code, stderr } = await runOnce(old, ['--id', '9', '--machine', 'echo', '--join', first.url]);
  expect(stderr).toContain('is too old for this cluster');
  expect(code).toBe(78);
  expect((await client.status(first.url)).members).toHaveLength(3);
});

it('cluster up keeps the level of a snapshot file of 0.1.0', async () => {
  await using cluster = await TestCluster.create();
  const { snapshot } = unpackSavedFiles('d840308');
  await cluster.do(`cluster up -n 1 --base-port ${cluster.basePort} --detach --restore ${snapshot}`);
  await cluster.put({ color: 'blue' });
  expect(await cluster.leader()).toMatchObject({ level: 0, levelMax: LEVEL_MAX });
});

/** Runs a node of another version until it ends by itself. */
async function runOnce(program: string, flags: readonly string[]) {
  const dataDir = join(temporaryDirectory(), 'node');
  const [port] = await reservePorts(1);
  const args = [program, 'node', 'run', '--data-dir', dataDir, '--listen', `127.0.0.1:${port}`, ...flags];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 60_000 });
  const [stderr, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
  return { code, stderr };
}
