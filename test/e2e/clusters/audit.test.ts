import { join } from 'node:path';
import { expect, it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { RealCluster, type RealNode, STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/runner.ts';

it("the nodes' output names who administered the cluster", async () => {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const cluster = await RealCluster.start(2, authority, STEADY_LEADER);
  const leader = await cluster.leader();
  const follower = requirePresent(
    cluster.nodes.find((node) => node !== leader),
    'a follower',
  );
  const runAs = async (name: string, ...args: string[]) => {
    const tls = await authority.issueFile(name, { name, role: 'admin', hosts: [], days: 1 });
    expect(await raft([...args, '--server', follower.url, '--tls', tls])).toMatchObject({ code: 0 });
  };
  const format = ({ id, name }: RealNode) => `${id} (${name})`;

  await runAs('backup', 'snapshot', 'save', join(temporaryDirectory(), 'saved'));
  await runAs('deploy', 'upgrade', 'finish');
  await runAs('ops', 'leader', 'transfer', follower.id);
  await runAs('planner', 'config', 'remove', leader.id, '--dry-run');
  // A joining node builds its request on the members that it knows, which may be outdated.
  const tls = await authority.issueFile('joiner', { name: 'joiner', role: 'admin', hosts: [], days: 1 });
  await raft(['config', 'set', leader.id, '--expect', '999', '--server', leader.url, '--tls', tls]);
  await runAs('scaler', 'config', 'remove', leader.id);

  const output = cluster.nodes.map((node) => cluster.outputOf(node)).join('');
  expect(output.match(/(?<=audit: )".*: ok/g)?.sort()).toEqual([
    '"backup" at 127.0.0.1 asked to download a snapshot: ok',
    '"deploy" at 127.0.0.1 asked to finish the upgrade: ok',
    `"ops" at 127.0.0.1 asked to transfer leadership to ${format(follower)}: ok`,
    `"scaler" at 127.0.0.1 asked to change the members to voters ${format(follower)}; removing ${format(leader)}: ok`,
  ]);
  expect(output).toContain(`asked to change the members to voters ${format(leader)}: answered-no`);
  expect(output).toContain(`voters changing from ${cluster.nodes.map(format).join(', ')} to ${format(follower)}`);
});
