import { createServer } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { TestCluster } from './cluster-runner.ts';
import { patient, raft, startNode, startRaft, unusedUrl } from './runner.ts';

let cluster: TestCluster;

/** One cluster for these tests, which depend on their order. It starts with three voters and a learner. */
beforeAll(async () => {
  cluster = await TestCluster.up(3, STEADY_LEADER);
  await cluster.do('cluster add reader --learner');
});

afterAll(() => cluster[Symbol.asyncDispose]());

/** The names of the voters, the leader first. */
async function voters(): Promise<readonly [leader: string, ...others: string[]]> {
  const { id, members } = await cluster.leader();
  const { nodes } = await cluster.read();
  const names = nodes.filter((node) => node.id !== id && isVoter(node.id)).map(({ name }) => name);
  return [nodes.find((node) => node.id === id)?.name ?? '', ...names];

  function isVoter(node: string): boolean {
    return members.some((member) => member.id === node && member.part === 'voter');
  }
}

describe('the members of a cluster', () => {
  it('can be replaced at once, by URL, name and id, and a removed node stops by itself', async () => {
    const [one, two, reader] = await Promise.all(['node1', 'node2', 'reader'].map((name) => cluster.node(name)));
    const { index } = (await cluster.leader()).configuration;

    const set = await cluster.run(
      ...['config', 'set', one?.url ?? '', `node2=${two?.url}`],
      ...['--learner', `${reader?.id}=${reader?.url}`, '--expect', String(index)],
    );

    expect(set).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^Configuration \d+: voters node1, node2; learners reader\.\nRemoved node3\.\n$/),
    });
    await eventually('node3 has stopped', async () =>
      / This node was removed from the cluster by .*\n[\s\S]* has stopped\n$/.test(await cluster.output('node3')),
    );
    const status = await cluster.run('status');
    expect(status.stdout).toMatch(/^node3 +removed +removed /m);
    expect(status.stdout).toMatch(/\nConfiguration \d+, stable: 2 voters, 1 learner\.\n/);
    await cluster.do('cluster remove node3', 'cluster add');
    expect(await voters()).toHaveLength(3);
  });

  it('are unchanged if a change is invalid', async () => {
    const foreign = await startNode(join(cluster.dir, '..', 'foreign'));
    const web = createServer((_request, response) => response.end('<h1>Welcome</h1>'));
    await new Promise<void>((listening) => web.listen(0, '127.0.0.1', listening));
    onTestFinished(() => {
      web.close();
      foreign.running.child.kill('SIGKILL');
    });
    const address = web.address();
    const website = `http://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`;
    const { index } = (await cluster.leader()).configuration;
    const cases: readonly (readonly [args: readonly string[], code: number, RegExp])[] = [
      [['add', await unusedUrl()], 69, /^Error: No node answers at http:\/\/127\.0\.0\.1:\d+: .*ECONNREFUSED/],
      [['add', website], 78, /is not a Raft node\.\n/],
      [['add', foreign.url], 78, /belongs to another cluster \(.*, not /],
      [['add', `stranger=${foreign.url}`], 2, /^Error: No node named "stranger" answers at /],
      [['remove', 'node99'], 2, /^Error: The cluster has no node "node99"\. Its nodes are /],
      [['set', 'node1', 'raeder'], 2, /\n {2}Did you mean reader\?\n/],
      [['promote', 'raeder'], 2, /\n {2}Did you mean reader\?\n/],
      [['set'], 2, /\n {2}Usage: raft config set MEMBER\.\.\.\n/],
      [['set', 'reader', 'reader'], 2, /^Error: reader is listed twice\. Nothing was changed\./],
      [['set', 'reader', '--expect', '1', '--yes'], 3, /^Error: The configuration has changed: its index is now \d+/],
    ];

    for (const [args, code, sentence] of cases) {
      const refused = await cluster.run('config', ...args);
      expect(refused, args.join(' ')).toMatchObject({
        code,
        stdout: '',
        stderr: expect.stringMatching(sentence),
      });
    }
    const json = await cluster.run('config', 'add', foreign.url, '--json');
    expect(JSON.parse(json.stdout)).toMatchObject({ error: { code: 'configuration' } });
    expect((await cluster.leader()).configuration).toMatchObject({ index, phase: 'stable' });
  });

  it('are unchanged if too few of the new voters are alive, which a dry run also reports', async () => {
    const [leader, dead = ''] = await voters();
    const { index } = (await cluster.leader()).configuration;
    await cluster.kill(dead);
    await eventually('the leader misses it', async () =>
      (await cluster.leader()).members.some(({ isHeard }) => !isHeard),
    );

    const refused = await cluster.run('config', 'set', leader, dead);
    const preview = await cluster.run('config', 'set', leader, dead, '--dry-run', '--json');
    const forced = await cluster.run('config', 'set', leader, dead, '--dry-run', '--force');
    const transfer = await cluster.run('leader', 'transfer', dead);

    const message = `The 2 new voters would have no majority: the leader cannot reach ${dead}. Nothing was changed.`;
    expect(refused).toMatchObject({ code: 3, stderr: expect.stringContaining(message) });
    expect(preview.code).toBe(3);
    expect(JSON.parse(preview.stdout)).toMatchObject({ error: { code: 'quorum-at-risk', message } });
    expect(forced).toMatchObject({ code: 0, stdout: expect.stringContaining('would not be a majority.') });
    expect(transfer.code).toBe(69);
    expect(transfer.stderr).toContain(`${dead} cannot become the leader: it does not answer.`);
    expect(transfer.stderr).toContain('raft status --dir');
    expect((await cluster.leader()).configuration).toMatchObject({ index, phase: 'stable' });
    await cluster.do(`cluster start ${dead}`);
  });

  it('keep their names under --server while they are down, unless a replacement has the name', async () => {
    const [leader, dead = ''] = await voters();
    const [{ url: server }, { id }, url] = await Promise.all([cluster.node(leader), cluster.node(dead), unusedUrl()]);
    const run = (...args: string[]) => raft([...patient(args), '--server', server]);
    await cluster.kill(dead);
    const replacement = startRaft([
      ...['node', 'run', '--data-dir', join(cluster.dir, '..', 'replacement'), '--listen', new URL(url).host],
      ...['--id', '99', '--name', dead, '--join', server, '--standby'],
    ]);
    onTestFinished(() => void replacement.child.kill('SIGKILL'));
    await replacement.line(/ listens on /);

    const add = await run('config', 'add', `${dead}=${url}`, '--dry-run', '--json');
    const remove = await run('config', 'remove', dead, '--dry-run', '--json');
    await cluster.do(`cluster start ${dead}`);

    expect(JSON.parse(add.stdout).voters).toEqual(
      expect.arrayContaining([
        { id: '99', name: dead, url },
        { id, name: null, url: (await cluster.node(dead)).url },
      ]),
    );
    expect(remove.code).toBe(0);
    expect(JSON.parse(remove.stdout).voters).not.toContainEqual(expect.objectContaining({ id }));
  });

  it('keep changing when the command is interrupted', async () => {
    const { id } = await cluster.node('reader');
    const names = await voters();
    const { id: leaderId, url } = await cluster.node((await cluster.leader()).name);
    const post = (path: string, body: string) => fetch(`${url}/raft/${path}`, { method: 'POST', body });
    const reader = await cluster.process('reader');
    const pid = reader.state === 'running' ? reader.identity.pid : 0;
    process.kill(pid, 'SIGSTOP');
    // The paused node cannot copy this entry.
    expect((await post('command', 'put missing entry')).status).toBe(200);

    const change = cluster.start('config', 'promote', 'reader');
    // No other command runs now: after a few seconds the leader gives up on a voter without progress.
    await eventually('it catches up', async () => {
      const { phase } = (await cluster.leader()).configuration;
      return phase === 'catching-up';
    });
    const other = await post('configuration', JSON.stringify({ voters: [{ id: leaderId, url }], force: true }));
    change.child.kill('SIGINT');
    const { configuration } = await cluster.leader();
    const ended = await change.ended;
    process.kill(pid, 'SIGCONT');

    expect(other.status).toBe(409);
    expect(JSON.parse(await other.text()).error.pending.voters).toContainEqual({
      id,
      url: (await cluster.node('reader')).url,
    });
    expect(configuration).toMatchObject({ phase: 'catching-up', waitsFor: [id] });
    expect(ended).toMatchObject({
      code: 130,
      stdout: '',
      stderr: expect.stringContaining(`To see its progress:\n  raft config get --dir ${cluster.dir}\n`),
    });
    await eventually('it votes', async () => (await voters()).includes('reader'));
    await eventually('the change is done', async () => {
      const { phase } = (await cluster.leader()).configuration;
      return phase === 'stable';
    });
    await cluster.do(`config set --learner reader ${names.join(' ')}`);
  });
});

describe('raft config set', () => {
  it('reports a move in its dry run, its result, the audit line, the events and the log', async () => {
    const [leader, follower = '', ...others] = await voters();
    const { id, url } = await cluster.node(follower);
    const moved = url.replace('127.0.0.1', 'localhost');
    const set = (to: string, ...flags: string[]) =>
      cluster.run('config', 'set', leader, `${follower}=${to}`, ...others, '--learner', 'reader', ...flags);

    expect((await set(moved, '--dry-run')).stdout.split('\n')).toEqual([
      `Would move ${follower} from ${url} to ${moved}.`,
      expect.stringMatching(/^New configuration: voters /),
      'Nodes that can fail: 1 before the change, 1 after it.',
      'The leader would accept the change. Nothing was changed.',
      '',
    ]);
    const { changes, index } = JSON.parse((await set(moved, '--json')).stdout);
    expect(changes).toEqual([{ type: 'moved', id, name: follower, role: 'voter', url: moved, previousUrl: url }]);
    const repeated = await set(moved, '--json', '--expect', String(index));
    expect(JSON.parse(repeated.stdout)).toMatchObject({ changed: false, changes: [] });
    expect((await set(url)).stdout).toContain(`\nMoved ${follower} from ${moved} to ${url}.\n`);

    expect(await cluster.output(leader)).toContain(`; moving ${id} (${follower}) to ${moved}: ok\n`);
    const { stats } = JSON.parse(await (await fetch(`${(await cluster.node(leader)).url}/raft/stats`)).text());
    expect(stats.moves).toContainEqual({ index, id, url: moved });
    expect((await cluster.run('log', 'inspect', leader)).stdout).toContain(`move ${follower} to ${moved};`);
  });

  it('says in a dry run that a change needs --yes', async () => {
    const [leader = ''] = await voters();
    const ended = await cluster.run('config', 'set', leader, '--dry-run');
    expect(ended).toMatchObject({ code: 0, stderr: expect.stringContaining('needs --yes') });
  });

  it.for(['', '--json', '--force'])('does not let one name replace the voters, with "%s"', async (flag) => {
    const before = await voters();

    const { code, stdout, stderr } = await cluster.run('config', 'set', 'reader', ...(flag ? [flag] : []));

    expect([code, stdout + stderr]).toEqual([2, expect.stringMatching(/would remove .* add --yes/s)]);
    expect(await voters()).toEqual(before);
  });
});

describe('leadership', () => {
  it('is transferred to the named voter, or to the one with the most complete log', async () => {
    const { term } = await cluster.leader();
    const [, heir = ''] = await voters();

    const named = await cluster.run('leader', 'transfer', heir, '--json');
    const same = await cluster.run('leader', 'transfer', heir);
    const fittest = await cluster.run('leader', 'transfer');
    const learner = await cluster.run('leader', 'transfer', 'reader');
    const nobody = await cluster.run('leader', 'transfer', 'node99', '--json');

    expect(named.code).toBe(0);
    expect(JSON.parse(named.stdout)).toMatchObject({ name: heir, term: term + 1 });
    expect(same.stdout).toMatch(new RegExp(`^${heir} is the leader in term ${term + 1} at http://`));
    expect(fittest.stdout).toMatch(new RegExp(`is the leader in term ${term + 2} at http://`));
    expect((await voters())[0]).not.toBe(heir);
    expect(learner).toMatchObject({ code: 2, stderr: expect.stringContaining('raft config promote reader') });
    expect(nobody.code).toBe(2);
    expect(JSON.parse(nobody.stdout)).toMatchObject({ error: { code: 'usage' } });
  });

  it('is transferred when the leader is stopped', async () => {
    const { term } = await cluster.leader();
    const [leader] = await voters();

    await cluster.do(`cluster stop ${leader}`);

    const after = await cluster.leader();
    expect(after.term).toBe(term + 1);
    expect(await cluster.output(after.name)).toContain(
      `candidate in term ${after.term}: the leader is transferring leadership to it`,
    );
  });
});

describe('a cluster without a leader', () => {
  it('shows its members as the other nodes know them, and refuses changes', async () => {
    // One of three voters is down since the previous test.
    const [leader, follower = ''] = await voters();
    await cluster.kill(leader);
    await eventually('the others have given up on the leader', async () => {
      const statuses = await Promise.all((await cluster.read()).nodes.map(({ name }) => cluster.status(name)));
      return statuses.every((status) => status === undefined || status.leaderId === null);
    });

    const get = await cluster.run('config', 'get');
    const remove = await cluster.run('config', 'remove', follower, '--timeout', '1');

    expect(get.code).toBe(69);
    expect(get.stdout).toMatch(/\nNo leader\. \w+ reported this configuration;/);
    expect(remove).toMatchObject({ code: 69, stderr: expect.stringContaining('Nothing was changed') });
    // Suggested commands find the same cluster.
    expect(remove.stderr).toContain(`raft status --dir ${cluster.dir}\n    # shows what is wrong\n`);
  });

  it('can be started with a suggested command only if it has a directory', async () => {
    await cluster.do('cluster down');
    const { nodes } = await cluster.read();
    const server = nodes[0]?.url ?? '';

    const none = await cluster.run('config', 'get', '--json');
    const one = await raft(['config', 'get', '--server', server]);
    const byDirectory = await cluster.run('kv', 'get', 'key', '--timeout', '1');
    const byAddress = await raft(['kv', 'get', 'key', '--server', server, '--timeout', '1']);

    expect([none.code, one.code, byDirectory.code, byAddress.code]).toEqual([69, 69, 69, 69]);
    const message = `None of the ${nodes.length} nodes answered.`;
    expect(JSON.parse(none.stdout)).toMatchObject({ error: { code: 'unreachable', message } });
    expect(one.stderr).toBe(byAddress.stderr);
    expect(byDirectory.stderr).toContain(`raft cluster start --dir ${cluster.dir}\n`);
    expect(byAddress.stderr).toContain('Check the address, and that the node is running.');
    expect(byAddress.stderr).not.toContain('raft cluster');
  });
});
