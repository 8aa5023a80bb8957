import { expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { RealCluster } from '../../support/real-cluster.ts';
import { type RunningCommand, startRaft, unusedUrl } from '../commands/runner.ts';

it('a node that moves while another one is off names the command with which the cluster goes on', async () => {
  const cluster = await RealCluster.start(3);
  const leader = await cluster.leader();
  const [mover, off] = cluster.nodes.filter((node) => node !== leader);
  if (mover === undefined || off === undefined) throw new Error('There are three');
  await cluster.client.command('put k before');
  await cluster.kill(off);
  await cluster.stop(mover);
  const url = await unusedUrl();

  const lost = run(['node', 'run', '--data-dir', mover.dataDir, '--listen', new URL(url).host]);
  const advice = await lost.line(/Other nodes cannot reach this node/);
  lost.child.kill('SIGTERM');
  await lost.ended;
  const [, command] = requirePresent(/: raft (node run .*--moved .*)$/.exec(advice), 'a command with --moved');
  run(requirePresent(command, 'its arguments').split(' '));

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

function run(args: readonly string[]): RunningCommand {
  const command = startRaft(args);
  onTestFinished(() => void command.child.kill('SIGKILL'));
  return command;
}
