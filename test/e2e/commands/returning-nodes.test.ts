import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { setLinkFaults } from '../../../src/operate/local/link-faults.ts';
import { eventually } from '../../support/eventually.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { pressControlC, TestCluster } from './cluster-runner.ts';
import { type Ended, type RunOptions, raft } from './runner.ts';

const FIVE = 'node1 node2 node3 node4 node5';

async function listMembers(cluster: TestCluster, part = 'voter'): Promise<string> {
  const { members }: { members: { name: string; part: string }[] } = JSON.parse(
    (await cluster.run('config', 'get', '--json')).stdout,
  );
  return members.flatMap((member) => (member.part === part ? member.name : [])).join(' ');
}

/** Repeats a command that an unplanned election has interrupted (75). Any other failure rejects. */
async function change(cluster: TestCluster, command: string, options: RunOptions = STEADY_LEADER): Promise<void> {
  let ended: Ended | undefined;
  await eventually(`raft ${command} has an outcome`, async () => {
    ended = await raft([...command.split(' '), '--dir', cluster.dir], options);
    return ended.code !== 75;
  });
  expect(ended?.code, ended?.stderr).toBe(0);
}

/** Runs the first suggestion of a command that fails. */
async function followAdvice(cluster: TestCluster, command: string, code: number): Promise<void> {
  const ended = await cluster.run(...command.split(' '));
  expect(ended.code, ended.stderr).toBe(code);
  const [, advice = ended.stderr] = /^ {2}To [^:]+:\n {4}raft (.*)$/m.exec(ended.stderr) ?? [];
  for (const each of advice.split(' && raft ')) {
    expect(each).toContain(` --dir ${cluster.dir}`);
    await change(cluster, each.replace(` --dir ${cluster.dir}`, ''));
  }
}

it('config set goes from five nodes to three and back, later or at once, with TLS, removing the leader', async () => {
  await using cluster = await TestCluster.create(undefined, STEADY_LEADER);
  await cluster.do(`cluster up -n 5 --tls --base-port ${cluster.basePort} --detach`, 'kv put color blue');
  const identityFile = join(cluster.dir, 'node5/node.json');
  const identity = await readFile(identityFile, 'utf8');

  for (let round = 0; round < 3; round++) {
    await cluster.run('leader', 'transfer', 'node5');
    await change(cluster, 'config set node1 node2 node3');
    if (round === 0) await eventually('the removed nodes have exited', async () => (await cluster.pids()).length === 3);
    // Identical commands at once all succeed.
    await Promise.all(Array.from({ length: round === 0 ? 3 : 1 }, () => change(cluster, `config set ${FIVE}`)));
  }

  expect((await cluster.run('status')).stdout).not.toContain('has restarted');
  expect(await listMembers(cluster)).toBe(FIVE);
  expect(await readFile(identityFile, 'utf8')).toBe(identity);
  await cluster.do('cluster kill node1 node2');
  expect(await cluster.get('color')).toBe('blue');
});

it('a change that removes the leader returns only once its successor can accept the next one', async () => {
  await using cluster = await TestCluster.up(3, STEADY_LEADER);
  const leader = await cluster.leader();
  const others = ['node1', 'node2', 'node3'].filter((name) => name !== leader.name);
  await setLinkFaults(await cluster.read(), { cuts: [], delayMs: 300 });

  await change(cluster, `config set ${others.join(' ')}`);

  const statuses = await Promise.all(others.map((name) => cluster.status(name)));
  expect(statuses.some((status) => status?.configuration.phase === 'stable' && status.term > leader.term)).toBe(true);
});

it('a dry run or a refused change does not start a removed node, which then counts toward the majority', async () => {
  await using cluster = await TestCluster.up(5, STEADY_LEADER);
  await change(cluster, 'config set node1 node2 node3');
  await cluster.do('cluster stop node3 node4 node5');
  await eventually('the leader misses node3', async () =>
    (await cluster.leader()).members.some(({ isHeard }) => isHeard === false),
  );
  const output = await cluster.output('node4');

  const dryRun = await cluster.run('config', 'set', 'node3', 'node4', 'node5', '--dry-run', '--json');
  const stale = await cluster.run('config', 'add', 'node4', '--expect', '1');
  // A new leader refuses only once it has had time to hear from every node.
  await expect
    .poll(async () => (await cluster.run('config', 'set', 'node3', 'node4', '--dry-run')).stderr, { timeout: 60_000 })
    .toContain('The 2 new voters would have no majority: the leader cannot reach node3.');

  expect(JSON.parse(dryRun.stdout)).toMatchObject({ needed: 2, alive: 2, stopped: 2 });
  expect(stale.code).toBe(3);
  expect(await cluster.output('node4')).toBe(output);
  await change(cluster, `config set node1 node3 node4 --learner ${(await cluster.node('node5')).url}`);
  expect([await listMembers(cluster), await listMembers(cluster, 'learner')]).toEqual(['node1 node3 node4', 'node5']);
});

it('every other attempt to add a node works, or prints a command that does', async () => {
  await using cluster = await TestCluster.up(1, STEADY_LEADER);
  const removeNode3 = async () => {
    await change(cluster, 'config set node1 node2');
    await cluster.do('cluster stop node3');
    await eventually('node3 is shown as removed', async () =>
      (await cluster.run('cluster', 'status')).stdout.includes('node3 was removed'),
    );
  };

  await followAdvice(cluster, 'config set node1 node2 node3', 2);
  await removeNode3();
  await followAdvice(cluster, 'cluster start node3', 78);
  await removeNode3();
  await followAdvice(cluster, 'cluster add node3', 2);
  await removeNode3();
  const { id, dataDir } = await cluster.node('node3');
  await writeFile(join(dataDir, 'log/00000000000000000001.log'), 'damage', { flag: 'r+' });
  await followAdvice(cluster, 'config add node3', 65);
  await cluster.do('cluster stop node3', 'cluster remove node3', 'cluster add node3');

  expect(await listMembers(cluster)).toBe('node1 node2 node3');
  expect(await readdir(`${dataDir}-removed-${id}`)).toContain('log');
});

it('a foreground cluster gets its nodes back, even if one exits again before the other has started', async () => {
  await using cluster = await TestCluster.create();
  const up = cluster.start('cluster', 'up', '-n', '3', '--base-port', cluster.basePort);
  await up.line(/^Ctrl-C stops/);
  await change(cluster, 'config set node1 --yes', {});
  await eventually('the removed nodes have exited', async () => (await cluster.pids()).length === 1);
  const waitForNode2 = `
    import { readFileSync } from 'node:fs';
    const countExits = () => readFileSync(${JSON.stringify(join(cluster.dir, 'node2.out'))}, 'utf8').match(/has stopped/g)?.length;
    while (process.argv.includes('--name=node3') && countExits() < 2) await new Promise((resolve) => setTimeout(resolve, 50));`;

  const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(waitForNode2)}` };
  await change(cluster, 'config set node1 node2 node3', { env });

  expect(await listMembers(cluster)).toBe('node1 node2 node3');
  pressControlC(up);
  const { code, stderr } = await up.ended;
  expect([code, stderr.match(/was removed from the cluster/g)?.length], stderr).toEqual([0, 2]);
  expect(await cluster.pids()).toEqual([]);
});

it('a foreground cluster reports a removal even if no leader answers', async () => {
  await using cluster = await TestCluster.create();
  const up = cluster.start('cluster', 'up', '-n', '2', '--base-port', cluster.basePort);
  await up.line(/^Ctrl-C stops/);
  await cluster.do('kv put color blue');
  // Keep the supervisor from noticing the exit until the leader is paused.
  up.child.kill('SIGSTOP');
  await change(cluster, 'config set node1 --yes', {});
  await eventually('node2 has exited', async () => (await cluster.output('node2')).includes('node2 has stopped'));
  await cluster.do('cluster pause node1');
  up.child.kill('SIGCONT');

  expect(await up.line(/^node2 (was|exited)/)).toBe('node2 was removed from the cluster, and has stopped.');
});

it.each(['config', 'cluster'])('%s remove prints a command that undoes it', async (topic) => {
  await using cluster = await TestCluster.up(3, STEADY_LEADER);
  const { stderr } = await cluster.run(topic, 'remove', 'node3');
  const [, undo = stderr] = /No node can fail now.*\nTo undo this:\n {2}raft (.*) --dir /.exec(stderr) ?? [];
  const repeated = await cluster.run('config', 'remove', 'node3', '--if-needed', '--json');
  expect([repeated.code, JSON.parse(repeated.stdout).changed]).toEqual([0, false]);

  expect((await cluster.run(...undo.split(' '))).stderr).toContain('can fail now: a majority is 2 of 3 voters');
  expect(await listMembers(cluster)).toBe('node1 node2 node3');
});
