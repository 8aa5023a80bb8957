import { execFile } from 'node:child_process';
import { readdir, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { createClient } from '../../../src/client/client.ts';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import {
  answerTo,
  DATA_SETS,
  expectedIn,
  fetchItems,
  fetchMembers,
  logsIn,
  RELEASES,
  type SessionRequest,
} from './stored-data.ts';

/** Writes data with a running cluster. One of the commands is in a session, to be sent again later. */
type Scenario = (cluster: TestCluster, up: readonly string[]) => Promise<SessionRequest>;

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  /** Three nodes that began with a snapshot. A member came and left, and node2 was killed and lacks an entry. */
  async three(cluster, up) {
    await using first = await TestCluster.up(1);
    await write(first, keys('before', 40));
    const snapshot = `${first.dir}.snapshot`;
    await first.do(`snapshot save ${snapshot}`);
    await succeed(cluster, [...up, '-n', '3', '--restore', snapshot]);
    await write(cluster, [
      ...keys('item', 300),
      { op: 'put', key: 'text', value: 'Zwölf Boxkämpfer\n日本語 🚀 "quoted" \\' },
      { op: 'put', key: 'empty', value: '' },
      { op: 'put', key: 'key with spaces', value: ' value ' },
      { op: 'put', key: 'long', value: 'x'.repeat(20_000) },
      { op: 'put', key: 'changed', value: '1' },
      { op: 'cas', key: 'changed', expect: '1', value: '2' },
    ]);
    await cluster.do('cluster add', 'kv put with-four yes', 'config remove node4', 'cluster remove node4');
    await rm(join(cluster.dir, 'node4'), { recursive: true, force: true });
    const request = await writeInSession(cluster);
    await cluster.do('leader transfer node1', 'cluster kill node2', 'kv put without-node2 yes');
    return request;
  },

  async single(cluster, up) {
    await succeed(cluster, [...up, '-n', '1']);
    await write(cluster, keys('one', 50));
    return writeInSession(cluster);
  },

  /** One node that saved snapshots by itself, and deleted the log before them. */
  async snapshots(cluster, up) {
    await succeed(cluster, [...up, '-n', '1']);
    await write(cluster, keys('one', 50));
    const request = await writeInSession(cluster);
    const large = Array.from({ length: 40 }, (_, i) => String(i).padStart(1_000_000, 'x'));
    await write(
      cluster,
      [...large, 'small again'].map((value) => ({ op: 'put', key: 'large', value })),
    );
    await eventually('the first entries are deleted', async () => {
      const { node1 } = await logsIn(cluster, ['node1']);
      return node1 !== undefined && Number(node1.first?.index) > 1;
    });
    return request;
  },
};

/** Adds a data set for each scenario to the fixtures, and returns their names. */
export function recordData(release: string): Promise<readonly string[]> {
  const ports = DATA_SETS.flatMap(({ name }) => expectedIn(name).members.map(({ url }) => Number(new URL(url).port)));
  // With ports of its own, a data set does not have to wait for the tests of others.
  const free = Math.max(...ports) + 1;
  return Promise.all(
    Object.entries(SCENARIOS).map(([kind, scenario], i) => record(`${release}-${kind}`, scenario, free + 10 * i)),
  );
}

async function record(name: string, scenario: Scenario, port: number): Promise<string> {
  await using cluster = await TestCluster.create(name);
  const request = await scenario(cluster, ['cluster', 'up', '--detach', '--base-port', String(port)]);
  using client = await cluster.connect();
  const [items, members] = await Promise.all([fetchItems(client), fetchMembers(cluster)]);
  await cluster.do('cluster down');
  const nodes = (await cluster.read()).nodes.map((node) => node.name);
  const logs = await logsIn(cluster, nodes);
  const outputs = (await readdir(cluster.dir)).filter((file) => file.endsWith('.out'));
  await Promise.all(outputs.map((file) => rm(join(cluster.dir, file))));
  await writeFile(join(RELEASES, `${name}.json`), `${JSON.stringify({ members, logs, items, request })}\n`);
  const archive = join(RELEASES, `${name}.tar.gz`);
  // The package `tar` never finishes the directory of a killed node, which has the socket of its lock.
  await promisify(execFile)('tar', [
    '-czf',
    archive,
    '--numeric-owner',
    '-C',
    dirname(cluster.dir),
    basename(cluster.dir),
  ]);
  return name;
}

/** Puts `count` keys, and deletes every tenth again. */
function keys(prefix: string, count: number): readonly object[] {
  const names = Array.from({ length: count }, (_, i) => `${prefix}/${String(i).padStart(3, '0')}`);
  return [
    ...names.map((key, i) => ({ op: 'put', key, value: `value ${i}` })),
    ...names.filter((_, i) => i % 10 === 0).map((key) => ({ op: 'delete', key })),
  ];
}

async function write(cluster: TestCluster, commands: readonly object[]): Promise<void> {
  const client = createClient({ servers: [(await cluster.node('node1')).url], timeoutMs: 60_000 });
  try {
    for (const command of commands) await client.command(JSON.stringify(command));
  } finally {
    client.close();
  }
}

async function writeInSession(cluster: TestCluster): Promise<SessionRequest> {
  const { lastApplied } = await cluster.leader();
  const request = {
    path: '/raft/sessioncommand',
    headers: {
      'raft-session': 'c3f4ba0bfd18abb06824c8bd9d842fa7',
      'raft-sequence': '1',
      'raft-acknowledged': '1',
      'raft-session-opened': String(lastApplied),
    },
    body: 'put once yes',
  };
  return { ...request, answer: await answerTo(request, cluster) };
}

async function succeed(cluster: TestCluster, args: readonly string[]): Promise<void> {
  const { code, stderr } = await cluster.run(...args);
  if (code !== 0) throw new Error(`raft ${args.join(' ')} ended with ${code}: ${stderr}`);
}
