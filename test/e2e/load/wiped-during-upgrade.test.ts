import { rmSync } from 'node:fs';
import { it } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { loadLastRelease, requireReleaseHistory } from '../../support/old-release.ts';
import { RealCluster, type RealNode, THIS_PROGRAM } from '../../support/real-cluster.ts';
import { raft } from '../commands/runner.ts';

it.for(['--peers', '--auto-join'])(
  'with %s, the last release is upgraded and rolled back, and a volume is wiped each time while the versions are mixed',
  async (mode, test) => {
    requireReleaseHistory(test);
    const { program: old } = await loadLastRelease();
    const isAuto = mode === '--auto-join';
    const flags = ['--election-timeout-ms', '1000', ...(isAuto ? [mode] : [])];
    const cluster = await RealCluster.start(3, undefined, { program: old, flags });
    const { client, nodes } = cluster;
    const { clusterId } = await client.status(requirePresent(nodes[0], 'a node').url);
    const keys: string[] = [];

    const write = async () => {
      const key = `key-${keys.length}`;
      await eventually('a write succeeds', () => client.put(key, key).then(() => true));
      keys.push(key);
    };
    // The node before this one must have its vote back for the write to succeed.
    const replace = async (node: RealNode, program: string, isWiped: boolean) => {
      await cluster.stop(node);
      await write();
      if (isWiped) rmSync(node.dataDir, { recursive: true });
      const others = nodes.flatMap((each) => (each === node ? [] : each.url)).join();
      const needsOperator = isWiped && !isAuto;
      if (needsOperator)
        test.expect(await raft(['config', 'remove', node.id, '--server', others])).toMatchObject({ code: 0 });
      cluster.restart(
        node,
        [...flags, ...(needsOperator ? ['--join', others] : isAuto ? ['--peers', cluster.peers] : [])],
        program,
      );
      await eventually(`${node.name} is ready`, async () => (await fetch(`${node.url}/readyz`)).ok || undefined);
    };

    for (const program of [THIS_PROGRAM, old]) {
      for (const [position, node] of nodes.entries()) await replace(node, program, position === 1);
      await write();
      await cluster.settle();
      for (const status of await cluster.statuses()) {
        test.expect(status).toMatchObject({ clusterId, isOutdated: false });
        test.expect(status.members.map(({ part }) => part)).toEqual(['voter', 'voter', 'voter']);
      }
      test.expect([...(await client.list()).keys()]).toEqual(keys);
    }
  },
);
