import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { requireCanRejoin } from '../../../src/node/membership/rejoin.ts';
import { eventually } from '../../support/eventually.ts';
import { createInitialMember } from '../../support/initial-member.ts';
import { RealCluster, type RealNode, withElectionTimeout } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { patient, raft, startInTest, unusedUrl } from '../commands/runner.ts';

it('a rejoin waits for a voter that runs but is not heard yet, and refuses without that voter', async () => {
  const cluster = await RealCluster.start(3, undefined, withElectionTimeout(3_000));
  const leader = await cluster.leader();
  const followers = cluster.nodes.filter((node) => node !== leader);
  const [returning, late] = [requirePresent(followers[0], 'a follower'), requirePresent(followers[1], 'another one')];
  const found = {
    servers: cluster.nodes.map(({ url }) => url),
    localCluster: undefined,
    credentials: undefined,
  };
  const check = () => requireCanRejoin(found, { id: returning.id, machine: null, certificate: undefined });
  const untilMissed = () =>
    eventually('the leader does not hear the voter', async () => {
      const { members } = await cluster.client.status(leader.url);
      return members.find(({ id, isHeard }) => id === late.id && isHeard === false);
    });

  late.process.kill('SIGSTOP');
  await untilMissed();
  const checked = check();
  // The leader answers the check while the voter stands still, and the voter answers afterwards.
  for (let round = 0; round < 10; round++) await untilMissed();
  late.process.kill('SIGCONT');
  await expect(checked).resolves.toBeUndefined();

  await cluster.kill(late);
  await untilMissed();
  await expect(check()).rejects.toMatchObject({
    code: 'no-leader',
    message: expect.stringContaining('the leader can reach 1 of 3 voters'),
  });
});

describe("a node with another cluster's data and the ID of a member", () => {
  it('replaces that member only if it is down and --server names the cluster', async () => {
    const cluster = await RealCluster.start(3, undefined, withElectionTimeout(3_000));
    const [leader, member] = await findLeaderAndFollower(cluster);
    const url = await unusedUrl();
    const dataDir = await bootstrapWithOtherPeers({ ...member, url }, leader);
    const rejoin = (...flags: readonly string[]) => startInTest(['node', 'rejoin', '--data-dir', dataDir, ...flags]);
    const stderr = expect.stringContaining(`has a node ${member.id} at ${member.url}`);

    expect(await rejoin('--server', leader.url).ended).toMatchObject({ code: 73, stderr });
    await cluster.stop(member);
    expect(await rejoin().ended).toMatchObject({ code: 78, stderr });

    // Without its identity, the node cannot compare cluster IDs.
    writeFileSync(join(dataDir, 'node.json'), 'damaged');
    const peers = `${member.id}=${url},${leader.id}=${leader.url}`;
    const healing = startInTest(['node', 'run', '--data-dir', dataDir, '--peers', peers]);
    await healing.line(/it cannot join yet.* has a node/);
    healing.child.kill('SIGTERM');
    await healing.ended;
    expect(readdirSync(dataDir)).not.toContain('before-rejoin-1');
    expect((await cluster.client.status(leader.url)).members.map((each) => each.url)).toContain(member.url);

    await rejoin('--server', leader.url).line(/this node is now a voter/);
  });

  it("rejoins without --server if it has that member's address, even just after that member stopped", async () => {
    const cluster = await RealCluster.start(3, undefined, withElectionTimeout(3_000));
    const [leader, member] = await findLeaderAndFollower(cluster);
    await cluster.stop(member);
    const dataDir = await bootstrapWithOtherPeers(member, leader);

    await startInTest(['node', 'rejoin', '--data-dir', dataDir]).line(/this node is now a voter/);
  });
});

it('a node with a damaged identity heals at a new address if --join names its cluster', async () => {
  const cluster = await RealCluster.start(3);
  const [leader, node] = await findLeaderAndFollower(cluster);
  await cluster.stop(node);
  writeFileSync(join(node.dataDir, 'node.json'), 'damaged');
  const flags = ['--data-dir', node.dataDir, '--listen', new URL(await unusedUrl()).host, '--join', leader.url];

  await startInTest(['node', 'run', ...flags]).line(/this node is now a voter/);
  expect(readdirSync(node.dataDir)).toContain('before-rejoin-1');
});

it('a node with a damaged identity does not heal if its snapshot is from another cluster', async () => {
  const cluster = await RealCluster.start(3);
  const [leader, node] = await findLeaderAndFollower(cluster);
  const [snapshot, restored] = [join(temporaryDirectory(), 'saved'), temporaryDirectory()];
  expect(await raft(patient(['snapshot', 'save', snapshot, '--server', leader.url]))).toMatchObject({ code: 0 });
  expect(await raft(['snapshot', 'restore', snapshot, '--peers', cluster.peers, '-o', restored])).toMatchObject({
    code: 0,
  });
  await cluster.stop(node);
  const dataDir = join(restored, `node-${node.id}`);
  writeFileSync(join(dataDir, 'node.json'), 'damaged');

  const healing = startInTest(['node', 'run', '--data-dir', dataDir, '--id', node.id, '--peers', cluster.peers]);
  expect(await healing.line(/belong to another cluster|the old data is in/)).toContain('another cluster');
});

it('a node rejoins without --server after a recovery has changed the cluster ID', async () => {
  const cluster = await RealCluster.start(2);
  const [survivor, other] = await findLeaderAndFollower(cluster);
  await cluster.client.command('put k before');
  for (const node of cluster.nodes) await cluster.stop(node);
  expect(await raft(['recover', 'apply', survivor.dataDir, '--force'])).toMatchObject({ code: 0 });
  cluster.restart(survivor);
  await eventually(
    'the survivor leads',
    async () => (await raft(['status', '--server', survivor.url])).code === 0 || undefined,
  );

  const rejoining = startInTest(['node', 'rejoin', '--data-dir', other.dataDir]);
  await Promise.all([/Joining cluster .* is from cluster/, /this node is now a voter/].map(rejoining.line));
  expect(await raft(patient(['kv', 'get', 'k', '--server', other.url]))).toMatchObject({ stdout: 'before' });
});

async function findLeaderAndFollower(cluster: RealCluster): Promise<[RealNode, RealNode]> {
  const leader = await cluster.leader();
  const follower = cluster.nodes.find((node) => node !== leader);
  return [leader, requirePresent(follower, 'a follower')];
}

/** Returns a data directory of a two-node cluster, whose ID differs from that of `peer`'s cluster. */
async function bootstrapWithOtherPeers(node: RealNode, peer: RealNode): Promise<string> {
  const dataDir = temporaryDirectory();
  const peers = `${node.id}=${node.url},${peer.id}=${peer.url}`;
  await createInitialMember(dataDir, node.id, peers);
  // A start saves the settings that `rejoin` reads.
  const started = startInTest(['node', 'run', '--data-dir', dataDir, '--id', node.id, '--peers', peers]);
  await started.line(/listens on/);
  started.child.kill('SIGTERM');
  await started.ended;
  return dataDir;
}
