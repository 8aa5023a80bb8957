import { cpSync, existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { type RunningCommand, startInTest, unusedUrl } from '../commands/runner.ts';

it('a node that moves while another one is off names the command with which the cluster goes on', async () => {
  const cluster = await RealCluster.start(3);
  const leader = await cluster.leader();
  const [mover, off] = cluster.nodes.filter((node) => node !== leader);
  if (mover === undefined || off === undefined) throw new Error('There are three');
  await cluster.client.command('put k before');
  await cluster.kill(off);
  await cluster.stop(mover);
  const url = await unusedUrl();

  const lost = startInTest(['node', 'run', '--data-dir', mover.dataDir, '--listen', new URL(url).host]);
  const advice = await lost.line(/Other nodes cannot reach this node/);
  lost.child.kill('SIGTERM');
  await lost.ended;
  const [, command] = requirePresent(/: raft (node run .*--moved .*)$/.exec(advice), 'a command with --moved');
  startInTest(requirePresent(command, 'its arguments').split(' '));

  await cluster.client.command('put k after');
  await eventually('the configuration has the new address', async () => {
    const { members } = await cluster.client.status(leader.url);
    return members.some((member) => member.url === url) || undefined;
  });

  // The node that was off knows only the old address, and the moved one may lead.
  cluster.restart(off);
  await eventually('the node that was off has found the others', async () => {
    const status = await cluster.client.status(off.url).catch(() => undefined);
    return status?.members.some((member) => member.url === url) || undefined;
  });
  await cluster.kill(leader);
  await cluster.client.command('put k last');
  expect(cluster.outputOf(off)).not.toContain('warn');
});

it('a moved node that still has its first --peers rejoins at its new address', async () => {
  const cluster = await RealCluster.start(3);
  const leader = await cluster.leader();
  const node = requirePresent(
    cluster.nodes.find((each) => each !== leader),
    'a follower',
  );
  await cluster.client.command('put k before');
  await cluster.stop(node);
  const url = await unusedUrl();
  const start = ['node', 'run', '--data-dir', node.dataDir, '--listen', new URL(url).host, '--peers', cluster.peers];
  const stop = async ({ child, ended }: RunningCommand) => child.kill('SIGTERM') && (await ended);
  const waitUntilRejoined = (oldDirectory: string) =>
    eventually(`it is a voter at its new address, with ${oldDirectory}`, async () => {
      if (!existsSync(join(node.dataDir, oldDirectory))) return undefined;
      const { members, configuration } = await cluster.client.status(url);
      const isVoter = members.some((each) => each.id === node.id && each.url === url && each.part === 'voter');
      return (isVoter && configuration.phase === 'stable') || undefined;
    });

  const moved = startInTest(start);
  await moved.line(/listens on/);
  expect(await startInTest(['config', 'add', `${node.id}=${url}`, '--server', leader.url]).ended).toMatchObject({
    code: 0,
  });
  await stop(moved);

  const rejoining = startInTest(['node', 'rejoin', '--data-dir', node.dataDir, '--server', leader.url]);
  await waitUntilRejoined('before-rejoin-1');
  await stop(rejoining);

  cluster.damageLog(node);
  startInTest(start);
  await waitUntilRejoined('before-rejoin-2');
});

it('a node whose log is gone finds the members that joined later in its snapshot', async () => {
  const cluster = await RealCluster.start(1);
  const first = requirePresent(cluster.nodes[0], 'a node');
  const others = [await cluster.join(), await cluster.join()];
  while (
    !existsSync(join(first.dataDir, 'snapshots')) ||
    !readdirSync(join(first.dataDir, 'snapshots')).some((name) => name.endsWith('.snapshot'))
  )
    await cluster.client.command(`put k ${'x'.repeat(900_000)}`);
  await cluster.stop(first);
  rmSync(join(first.dataDir, 'log'), { recursive: true });

  cluster.restart(first);
  await eventually('it is a voter again', () => /is now a voter/.test(cluster.outputOf(first)) || undefined);
  expect(cluster.running()).toEqual([first, ...others]);
});

it("a rejoin finds a peer that has moved, and ignores another cluster at a former member's address", async () => {
  const cluster = await RealCluster.start(2);
  const [node, mover] = cluster.nodes;
  if (node === undefined || mover === undefined) throw new Error('There are two');
  const [former] = [await cluster.join(), await cluster.join(), await cluster.join()];
  const url = await unusedUrl();
  const startAt = (address: string, dataDir: string, ...flags: readonly string[]) =>
    startInTest(['node', 'run', '--data-dir', dataDir, '--listen', new URL(address).host, ...flags]);
  await cluster.stop(mover);
  await startAt(url, mover.dataDir).line(/listens on/);
  expect(await startInTest(['config', 'add', `${mover.id}=${url}`, '--server', node.url]).ended).toMatchObject({
    code: 0,
  });
  const hasNewAddress = async () => (await cluster.client.status(node.url)).members.some((each) => each.url === url);
  await eventually('its log has the new address', async () => (await hasNewAddress()) || undefined);
  await cluster.stop(node);
  await cluster.stop(former);
  expect(await startInTest(['config', 'remove', former.id, '--server', url]).ended).toMatchObject({ code: 0 });
  await startAt(former.url, temporaryDirectory(), '--id', '9').line(/is the leader/);

  const copy = temporaryDirectory();
  cpSync(node.dataDir, copy, { recursive: true });

  const rejoining = startInTest(['node', 'rejoin', '--data-dir', node.dataDir]);
  await rejoining.line(/this node is now a voter/);
  rejoining.child.kill('SIGTERM');
  await rejoining.ended;

  // An automatic rejoin finds the same addresses in the copy's log.
  writeFileSync(join(copy, 'state'), 'damaged');
  await startInTest(['node', 'run', '--data-dir', copy]).line(/this node is now a voter/);
});
