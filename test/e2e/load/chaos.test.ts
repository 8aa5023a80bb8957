import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { fetchNodeStatuses } from '../../../src/client/fetch-statuses.ts';
import type { ClusterOverview } from '../../../src/operate/health/overview.ts';
import { requireCluster } from '../../../src/operate/local/cluster-file.ts';
import { CLUSTER_FILE } from '../../../src/operate/local/names.ts';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from '../commands/cluster-runner.ts';
import { raft } from '../commands/runner.ts';

let cluster: TestCluster;

/** One cluster for these tests, which depend on their order. */
beforeAll(async () => {
  cluster = await TestCluster.up(3);
});

afterAll(() => cluster[Symbol.asyncDispose]());

describe('a partition', () => {
  it('cuts the leader off, so that the others choose a new one', async () => {
    const old = await cluster.leader();

    const { code, stdout } = await cluster.run('cluster', 'partition', old.name);

    expect(code).toBe(0);
    expect(stdout).toMatch(new RegExp(`^${old.name} cannot reach node\\d, node\\d\\.$`, 'm'));
    await eventually('another node leads', async () => {
      const statuses = await Promise.all(['node1', 'node2', 'node3'].map((name) => cluster.status(name)));
      return statuses.some((status) => status?.role === 'leader' && status.term > old.term);
    });
    expect((await cluster.run('kv', 'put', 'during', 'the partition')).code).toBe(0);
    expect((await cluster.status(old.name))?.lastApplied).toBeLessThanOrEqual(old.lastApplied);
    expect((await cluster.run('cluster', 'status')).stdout).toContain('raft cluster heal');
  });

  it('is reported if it outlasts raft cluster heal', async () => {
    // The nodes do not read the network file of a copy, so their links stay down, as they would behind a firewall.
    const copy = join(cluster.dir, 'copy');
    mkdirSync(copy);
    copyFileSync(join(cluster.dir, CLUSTER_FILE), join(copy, CLUSTER_FILE));
    for (const name of ['node1', 'node2', 'node3']) symlinkSync(join(cluster.dir, name), join(copy, name));

    await eventually('the broken links are reported', async () =>
      (await raft(['cluster', 'heal', '--dir', copy])).stderr.includes('Some nodes have not reconnected yet.'),
    );
  });

  it('is healed, and the node catches up', async () => {
    const { code, stdout } = await cluster.run('cluster', 'heal');

    expect({ code, stdout }).toEqual({ code: 0, stdout: 'Removed all injected network faults.\n' });

    await eventually('all nodes have applied the same', async () => {
      const statuses = await Promise.all(['node1', 'node2', 'node3'].map((name) => cluster.status(name)));
      return new Set(statuses.map((status) => `${status?.leaderId} ${status?.lastApplied}`)).size === 1;
    });
    expect((await cluster.run('cluster', 'status')).stdout).not.toContain('heal');
  });

  it('and its heal are events afterwards, unlike a heal of nothing', async () => {
    await cluster.do('cluster heal');

    const { events }: ClusterOverview = JSON.parse((await cluster.run('top', '--json', '--once')).stdout);

    expect(events.filter(({ message }) => message.includes('raft cluster'))).toMatchObject([
      { type: 'other', message: 'the network was healed with raft cluster heal' },
      { type: 'fault', message: expect.stringMatching(/^node\d was cut off with raft cluster partition$/) },
    ]);
  });

  it('is refused if it names all nodes', async () => {
    const { code, stderr } = await cluster.run('cluster', 'partition', 'node1', 'node2', 'node3');

    expect(code).toBe(2);
    expect(stderr).toContain('Name only those on one side');
  });
});

it('a healthy cluster passes chaos, and is whole and clean afterwards', async () => {
  const history = `${cluster.dir}-history.ndjson`;

  const { code, stdout } = await cluster.run('chaos', '--duration', '6', '--json', '--history', history);

  const documents = stdout
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  const report = documents.at(-1);
  expect(report).toMatchObject({ linearizable: true, violation: null, writes: { lost: [] } });
  expect(code).toBe(0);
  expect(report.writes.acknowledged).toBeGreaterThan(0);
  expect(report.faults).toBeGreaterThan(0);
  expect(documents).toHaveLength(report.faults + 2);
  expect((await cluster.run('kv', 'list', 'chaos/', '--json')).stdout).not.toContain('chaos/');
  expect((await cluster.run('status')).code).toBe(0);
});

it('chaos exits with 3 if it ends before its first fault', async () => {
  const stdout = expect.stringContaining('INCONCLUSIVE: No fault');
  expect(await cluster.run('chaos', '--duration', '0.01')).toMatchObject({ code: 3, stdout });
});

it('chaos reports an acknowledged write that is gone, also after Ctrl-C', async () => {
  const chaos = cluster.start('chaos', '--duration', '600', '--json');
  await chaos.line(/"fault"/);
  using client = await cluster.connect();
  let key = '';
  await eventually('a client has written a key of its own', async () => {
    // A fault may keep the cluster from answering.
    const values = await client.list('chaos/').catch(() => new Map<string, string>());
    key = [...values.keys()].find((each) => /^chaos\/\w+\/own\/[\d.]+$/.test(each)) ?? '';
    return key !== '';
  });
  await cluster.do(`kv delete ${key}`);

  chaos.child.kill('SIGINT');

  const { code, stdout } = await chaos.ended;
  const report = JSON.parse(stdout.trimEnd().split('\n').at(-1) ?? '');
  expect(code).toBe(4);
  expect(report).toMatchObject({
    linearizable: false,
    writes: { lost: [key] },
    violation: { kind: 'safety' },
  });
});

it('chaos fails if a node exits that it did not stop, and still checks the writes', async () => {
  const chaos = cluster.start('chaos', '--duration', '600');
  // Chaos may itself be killing or starting nodes, so wait for a fault that leaves the processes alone.
  await chaos.line(/cut off|can only|delayed/);
  await cluster.kill('node2');

  const { code, stdout } = await chaos.ended;

  expect(stdout).toContain('none lost');
  expect(stdout.trimEnd().split('\n').at(-2)).toMatch(/^FAILED: node2 exited without being stopped by chaos/);
  expect(code).toBe(5);
});

it('chaos passes a defined machine, and catches a version of it that is not deterministic', async () => {
  await using own = await TestCluster.create();
  const file = resolve('test/fixtures/machines/queue.js');
  const randomFile = `${own.dir}-random.mjs`;
  writeFileSync(randomFile, readFileSync(file, 'utf8').replace('next, payload)', 'next, Math.random())'));
  await own.run('cluster', 'up', '-n', '3', '--base-port', '0', '--detach', '--machine', file);

  const readLastIndex = async () => (await own.leader()).lastIndex;
  const lastIndex = await readLastIndex();

  // The first fault comes within 1.5 s.
  const passed = await own.run('chaos', '--duration', '2');
  const failed = await own.run('chaos', '--duration', '1', '--machine', randomFile);
  const refused = await own.run('chaos', '--machine', 'kv');

  expect([passed.code, passed.stdout]).toEqual([0, expect.stringMatching(/add: [1-9].*Checked by replaying/s)]);
  expect([failed.code, failed.stdout]).toEqual([4, expect.stringMatching(/differ/)]);
  // Elections add an entry each, and a second of chaos hundreds.
  expect(await readLastIndex()).toBeLessThan(lastIndex + 10);
  const [passedDir = '', failedDir = ''] = [passed, failed].map(({ stderr }) => /cluster: (\S+)/.exec(stderr)?.[1]);
  expect([passedDir, failedDir].map(existsSync)).toEqual([false, true]);
  expect((await raft(['kv', 'get', 'any', '--dir', failedDir, '--timeout', '1'])).code).toBe(69);
  rmSync(failedDir, { recursive: true });
  expect(refused.stderr).toContain('runs the machine "queue", not the key-value store');
});

it('chaos fails its safety check if only the replay of a restarted node differs', async () => {
  await using own = await TestCluster.create();
  const file = `${own.dir}.mjs`;
  copyFileSync('test/fixtures/machines/queue.js', file);
  await own.run('cluster', 'up', '-n', '3', '--base-port', '0', '--detach', '--machine', file);
  const chaos = own.start('chaos', '--duration', '600');
  const [, dir = ''] = /cluster: (.+)/.exec(await chaos.line(/temporary cluster/)) ?? [];
  // Chaos cannot stop its nodes if a failing test kills it.
  onTestFinished(async () => {
    await raft(['cluster', 'down', '--dir', dir]);
    rmSync(dir, { recursive: true, force: true });
  });
  const scratch = await requireCluster(dir);
  const urls = scratch.nodes.map(({ url }) => url);
  await eventually('every node has results to compare a replay with', async () =>
    (await fetchNodeStatuses(urls, scratch)).every((status) => (status?.lastApplied ?? 0) > 200),
  );

  // The running nodes still agree. Only the next one that chaos kills loads this code.
  writeFileSync(file, readFileSync(file, 'utf8').replace('state.next++', '++state.next'));

  const { code, stdout } = await chaos.ended;
  expect([code, stdout]).toEqual([4, expect.stringMatching(/FAILED: node\d refused to restart\. A replay of entries/)]);
});
