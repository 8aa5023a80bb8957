import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/index.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import type { TestCluster } from './cluster-runner.ts';
import { RESTORED, SMALL, threeNodes, topOf } from './top-terminal.ts';

let cluster: TestCluster;

/** One cluster for all tests, which depend on their order. */
beforeAll(async () => {
  cluster = await threeNodes();
});

afterAll(() => cluster[Symbol.asyncDispose]());

/** The row of a node, from its first column on. */
const row = (node: string, role: string) => new RegExp(`^│ [ >] ${node} +${role} `, 'm');

describe('raft top on a terminal', () => {
  it('shows a healthy cluster, adapts to a new size, and restores the terminal at q', async () => {
    const terminal = topOf(cluster, SMALL);
    const text = await terminal.shows(/^│ Writes are accepted\. 1 of 3 nodes can fail\./m);
    expect(text).toMatch(/ Leader: node[123] for /m);
    expect(text.match(/^│ [ >] node[123] +(★ LEADER|follower) /gm)).toHaveLength(3);
    expect(text).toMatch(/╭ Writes\/s ─+ \S+ ╮$/m);

    terminal.resize(200, 60);
    await terminal.shows(/last contact/);
    terminal.resize(40, 10);
    await terminal.shows((shown) => !shown.includes('last contact') && row('node1', '\\S+').test(shown));

    terminal.resize(80, 24);
    await terminal.shows(/^│ Writes are accepted/m);
    terminal.paste('q');
    terminal.type('ij');
    await terminal.shows(/^╭ node1 .*entr/m);
    terminal.type('q');
    await terminal.shows(/^│ Writes are accepted/m);
    terminal.type('a');
    await terminal.shows(/index +node1 node2 node3 .*committed up to.*following/s);
    terminal.type('q');
    await terminal.shows(/^│ Writes are accepted/m);
    terminal.type('q');

    expect(await terminal.left()).toMatchObject({ code: 0, ...RESTORED });
  });

  it('transfers leadership with --server, and opens the log at the election', async () => {
    const { name, url } = JSON.parse((await cluster.run('leader', 'show', '--json')).stdout);
    const terminal = new PtyTerminal(['top', '--server', url], SMALL);
    onTestFinished(() => terminal.close());
    await terminal.shows(/1 of 3 nodes can fail/);
    const [key, target] = name === 'node1' ? ['G', 'node3'] : ['g', 'node1'];
    terminal.type(`${key}T`);
    await terminal.shows(new RegExp(`Transfer leadership to ${target}\\?`));
    terminal.type('y');
    await terminal.shows(row(target, '★ LEADER'));
    expect(JSON.parse((await cluster.run('leader', 'show', '--json')).stdout).name).toBe(target);

    terminal.type(`e/${target} became leader\r`);
    const selected = /^│ > \S+ +node\d became leader in term (\d+)/m;
    const [, term] = selected.exec(await terminal.shows(selected)) ?? [];
    terminal.type('\r');
    await terminal.shows(new RegExp(`^╭ ${target} .*> +\\d+ +${term} +\\S+ +noop`, 'ms'));
    terminal.type('q');
    await terminal.shows(selected);
  });

  it.each(['--dir', '--server'])('finds the largest prefix, its changes and a lock with %s', async (flag) => {
    const { url } = JSON.parse((await cluster.run('leader', 'show', '--json')).stdout);
    using client = createClient({ servers: [url] });
    await client.put('cart/ada', 'three apples '.repeat(20));
    await client.put('other', 'pear');
    await using _lock = await client.lock('deploy', { owner: 'ada' });
    const terminal = new PtyTerminal(['top', flag, flag === '--dir' ? cluster.dir : url], SMALL);
    onTestFinished(() => terminal.close());
    await terminal.shows(/1 of 3 nodes can fail/);

    terminal.type('d');
    await terminal.shows(/> cart\/ .*other/s);
    terminal.type('\r');
    expect(await terminal.shows(/> ada /)).not.toContain('apples');
    terminal.type('\r');
    await terminal.shows(/Value of "cart\/ada".*three apples/s);
    terminal.type('i');
    expect(await terminal.shows(/> +\d+ .*put "?cart\/ada/)).not.toContain('pear');
    terminal.type('q');
    await terminal.shows(/Value of/);
    terminal.type('qqqL');
    await terminal.shows(/> deploy +holds +ada /);
    terminal.type('qq');

    expect(await terminal.left()).toMatchObject({ code: 0, ...RESTORED });
  });

  it('reads the store after the node that --server names has stopped', async () => {
    const { name } = JSON.parse((await cluster.run('leader', 'show', '--json')).stdout);
    const follower = name === 'node1' ? 'node2' : 'node1';
    await cluster.put({ 'left/over': 'x' });
    const terminal = new PtyTerminal(['top', '--server', (await cluster.node(follower)).url], SMALL);
    onTestFinished(() => terminal.close());
    await terminal.shows(/1 of 3 nodes can fail/);
    await cluster.do(`cluster stop ${follower}`);
    onTestFinished(() => cluster.do(`cluster start ${follower}`).then(() => {}));
    await terminal.shows(/The next failure may stop writes/);

    terminal.type('d');

    expect(await terminal.shows(/left\/|try again/)).toContain('left/');
  });

  it('kills and restarts the leader, and names it as the cause', async () => {
    const { name } = JSON.parse((await cluster.run('leader', 'show', '--json')).stdout);
    const terminal = topOf(cluster, SMALL);
    await terminal.shows(row(name, '★ LEADER'));
    const presses = Number(name.slice('node'.length)) - 1;
    terminal.type('j'.repeat(presses));
    await terminal.shows(new RegExp(`^│ > ${name} `, 'm'));

    terminal.type('K');
    await terminal.shows(new RegExp(`Kill ${name}\\?`));
    terminal.type('y');
    await terminal.shows(new RegExp(`^│ ! ${name}, the previous leader, is down\\.`, 'm'));
    await terminal.shows(/^│ Writes are accepted\. The next failure may stop writes\./m);
    expect(terminal.text).toMatch(new RegExp(`^│  +raft cluster start ${name}`, 'm'));
    terminal.type('R');
    await terminal.shows(new RegExp(`Start ${name}\\?`));
    terminal.type('y');
    await terminal.shows(/^│ Writes are accepted\. 1 of 3 nodes can fail\./m);
    terminal.type('\u0003');

    expect(await terminal.left()).toMatchObject({ code: 130, ...RESTORED });
  });
});
