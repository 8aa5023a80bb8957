import { rmSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { createInitialMember } from '../../support/initial-member.ts';
import { RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';
import { raft, startRaft, unusedUrl } from '../commands/runner.ts';

it('a node that joined, lost its disk, and is started with the same flags ends, and names what brings it back', async () => {
  const cluster = await RealCluster.start(2);
  const node = await cluster.join();
  const [first] = cluster.nodes;
  await cluster.kill(node);
  rmSync(node.dataDir, { recursive: true });

  const { id, dataDir, url } = node;
  const place = ['--id', id, '--data-dir', dataDir, '--listen', new URL(url).host];
  const again = await raft(['node', 'run', ...place, '--join', requirePresent(first, 'a member').url]);
  expect(again).toMatchObject({ code: 78, stderr: expect.stringContaining('does not have its data') });

  const [, command] = requirePresent(/:\s+raft (node rejoin .*)/.exec(again.stderr), 'a command');
  const rejoined = startRaft(requirePresent(command, 'its arguments').split(' '));
  onTestFinished(() => void rejoined.child.kill('SIGKILL'));
  await rejoined.line(/is now a voter/);
});

it('an initial member that is started with --join says that it has no vote, and how it gets one', async () => {
  const cluster = await RealCluster.start(3);
  const [first, , last] = cluster.nodes;
  if (first === undefined || last === undefined) throw new Error('There are three');
  for (const node of cluster.nodes) await cluster.kill(node);
  for (const node of cluster.nodes.slice(0, 2)) {
    rmSync(node.dataDir, { recursive: true });
    await createInitialMember(node.dataDir, node.id, cluster.peers);
    cluster.restart(node, ['--peers', cluster.peers]);
  }
  await cluster.leader();
  cluster.restartBlank(last, ['--join', first.url]);
  const advice = /Stop it, then: raft (node rejoin .*)/;
  const [, command] = await eventually('it says so', () => advice.exec(cluster.outputOf(last)) ?? undefined);
  await cluster.stop(last);
  const rejoined = startRaft(requirePresent(command, 'its arguments').split(' '));
  onTestFinished(() => void rejoined.child.kill('SIGKILL'));
  await rejoined.line(/is now a voter/);
});

it('a new node with the id of one that runs is refused, and does not take its place', async () => {
  // The leader takes a node for stopped if it pauses for an election timeout.
  const cluster = await RealCluster.start(2, undefined, STEADY_LEADER);
  const node = await cluster.join();
  const listen = new URL(await unusedUrl()).host;
  const place = ['--id', node.id, '--data-dir', `${node.dataDir}-new`, '--listen', listen];
  const refused = await raft(['node', 'run', ...place, '--join', node.url]);
  expect(refused).toMatchObject({
    code: 73,
    stderr: expect.stringContaining('Another process is running as node'),
  });
});
