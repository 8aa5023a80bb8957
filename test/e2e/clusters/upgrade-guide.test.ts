import { expect, it, vi } from 'vitest';
import { readDocument } from '../../docs/markdown.ts';
import { type ConsoleExample, expectShown, findConsoleExamples } from '../../docs/shown-output.ts';
import { loadLastRelease, requireReleaseHistory } from '../../support/old-release.ts';
import { RealCluster, type RealNode, STEADY_LEADER } from '../../support/real-cluster.ts';
import { raft } from '../commands/runner.ts';
import { reservePortsOf, unpack } from '../releases/stored-data.ts';

/** The guide's nodes are called `node-1`, and the test's `node1`. */
const GUIDE = readDocument('docs/guides/upgrade.md').replaceAll(/node-(?=\d)/g, 'node');
const [mayStop, mixedStatus, unfinishedStatus, finish, ...others] = findConsoleExamples(GUIDE);

type Servers = { readonly nodes: readonly { readonly url: string }[] };

async function runExample(cluster: Servers, example: ConsoleExample | undefined): Promise<void> {
  expect.assert(example !== undefined);
  const env = { RAFT_SERVER: cluster.nodes.map(({ url }) => url).join(',') };
  const { code, stdout, stderr } = await raft(example.command.split(' ').slice(1), { env });
  expectShown(stdout + stderr, example);
  expect(code).toBe(0);
}

/** Asks again, as a reader would: on a busy machine, a healthy node may be too slow for one check. */
function repeatExample(cluster: Servers, example: ConsoleExample | undefined): Promise<void> {
  return vi.waitFor(() => runExample(cluster, example), { timeout: 60_000 });
}

async function upgradeNode(cluster: RealCluster, node: RealNode | undefined): Promise<void> {
  expect.assert(node !== undefined);
  await cluster.stop(node);
  cluster.restart(node);
}

it('a rolling upgrade prints what the guide shows', async (context) => {
  requireReleaseHistory(context);
  const { program } = await loadLastRelease();
  const cluster = await RealCluster.start(3, undefined, { ...STEADY_LEADER, program });
  await repeatExample(cluster, mayStop);
  await upgradeNode(cluster, cluster.nodes[0]);
  await repeatExample(cluster, mixedStatus);
});

it('an upgrade to a higher level ends as the guide shows', async () => {
  using _ports = await reservePortsOf('0.6.0-single');
  await using cluster = await unpack('0.6.0-single');
  await cluster.do('cluster up --detach');
  await repeatExample(await cluster.read(), unfinishedStatus);
  await runExample(await cluster.read(), finish);
  expect(others).toEqual([]);
});
