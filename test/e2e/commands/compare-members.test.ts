import { readdirSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { requirePresent } from '../../../src/lib/assert.ts';
import { eventually } from '../../support/eventually.ts';
import { openOneAddress } from '../../support/one-address.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { RealCluster, STEADY_LEADER } from '../../support/real-cluster.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { inspect, RESTORED } from './inspect-terminal.ts';
import { raft } from './runner.ts';

it("shows a deposed leader's entry and its replacement, and a silent member as unknown", async () => {
  await using cluster = await TestCluster.up(3, { env: { RAFT_NODE_ELECTION_TIMEOUT_MS: '5000' } });
  await cluster.do('leader transfer node1');
  const server = ['--server', (await cluster.node('node2')).url];
  const TMPDIR = temporaryDirectory();
  const terminal = inspect('--all', ['--follow', ...server], { columns: 100, env: { TMPDIR } });
  await terminal.shows(/3 logs .*no conflict.*node1 +node2 +node3/s);
  const { url } = await cluster.node('node1');
  await cluster.do('cluster partition node1');
  await raft(['kv', 'put', 'color', 'ghost', '--server', url, '--timeout', '2']);
  await eventually('another node leads', async () => (await cluster.leader()).name !== 'node1' || undefined);
  await cluster.put({ color: 'real' });
  await terminal.shows(/first conflict.*!\d.*real/s);
  const diff = await raft(['log', 'diff', '--entries', ...server]);
  expect(diff.stdout).toMatch(/node1: .*ghost.*node1: matches up to .* from a deposed leader/s);
  expect(diff.stderr).toMatch(/Reading the members' logs \(\d/);
  expect(diff.code).toBe(0);
  expect((await raft(['log', 'inspect', '--all', ...server])).stdout).toMatch(/!\d.*\(term \d+: .*ghost/);

  await cluster.do('cluster pause node1');
  await terminal.shows(/unknown: node1 .*not all compared.*\[ - \]/s);
  await cluster.put({ color: 'later' });
  await terminal.shows(/\[ - \].*later/);
  expect(terminal.raw).not.toContain('replaced entry');
  await cluster.do('cluster resume node1');
  await terminal.shows(/3 logs .*first conflict/);

  await cluster.do('cluster heal');
  await terminal.shows(/no conflict.*\[ \d+ \].*later/s);
  terminal.type('q');
  expect(await terminal.left()).toMatchObject({ code: 0, ...RESTORED });
  expect(terminal.raw).not.toContain(TMPDIR);
  expect(readdirSync(TMPDIR).filter((name) => name.startsWith('raft-'))).toEqual([]);
});

it('top opens compacted logs, and the table follows the members and a new data directory', async () => {
  await using cluster = await TestCluster.up(3, STEADY_LEADER);
  await cluster.put({ early: 'bird' });
  const { url, dataDir } = await cluster.node('node1');
  while (readdirSync(`${dataDir}/log`).includes('00000000000000000001.log'))
    await cluster.put({ filler: 'x'.repeat(900_000) });
  await cluster.put({ filler: 'last' });
  const TMPDIR = temporaryDirectory();
  const listSnapshots = () => readdirSync(TMPDIR, { recursive: true }).filter((path) => path.includes('snapshots/'));
  const terminal = new PtyTerminal(['top', '--server', url], { columns: 100, rows: 30, env: { TMPDIR } });
  onTestFinished(() => terminal.close());
  const press = (keys: string, expected: RegExp) => {
    terminal.type(keys);
    return terminal.shows(expected);
  };
  await terminal.shows(/node3/);
  await press('a', /3 logs .*no conflict.*last/s);
  expect(listSnapshots()).toEqual([]);
  await press('\r', /no damage/);
  await press('s', /early.*bird/);
  expect(listSnapshots()).toHaveLength(1);
  await press('q', /3 logs/);

  await cluster.do('cluster add node4');
  await terminal.shows(/4 logs .*no conflict.*node3 +node4.*promote node4/s);
  await press('\r', /no damage.*promote node4/s);
  await press('q', /4 logs/);
  await cluster.do('cluster stop node3', 'node rejoin node3');
  await cluster.put({ after: 'rejoin' });
  await terminal.shows(/4 logs .*no conflict.*\]( +\d+){3} +put "after"/s);
  const diff = await raft(['log', 'diff', '--json', '--server', url]);
  expect(JSON.parse(diff.stdout)).toMatchObject({ logs: Array(4).fill({ problems: 0 }), unknownLogs: [] });
  await cluster.do('config set node1 node3 node4');
  await terminal.shows(/4 logs, removed: \(node2\)/);

  await press('\u001b', /Events/);
  expect(listSnapshots()).toEqual([]);
  await press('i', /node1.*no damage.*row (\d+) of \1 .*following/s);
});

it('compares through one address without a leader, and names each member that is unknown', async () => {
  const cluster = await RealCluster.start(4);
  const getNode = (number: number) => requirePresent(cluster.nodes[number - 1], 'a node');
  const { flags, env } = await openOneAddress(cluster, [getNode(1)]);
  const run = (...args: string[]) => raft(['log', ...args, ...flags], { env });
  await cluster.settle();
  expect(await run('diff', 'node1', 'node3')).toMatchObject({ code: 0 });
  expect(await run('diff', 'node1', 'node9')).toMatchObject({ code: 2 });

  for (const number of [3, 4]) await cluster.kill(getNode(number));
  const getAddress = (number: number) => new URL(getNode(number).url).host;
  for (const [args, code, text] of [
    [['stats', getNode(2).id], 0, 'of node2 via'],
    [['stats', getAddress(2)], 0, 'of node2 via'],
    [['stats', getNode(3).id], 69, 'does not answer'],
    [['diff', getAddress(1), getAddress(2)], 0, "members' logs"],
    [['diff', getNode(1).id, getAddress(3)], 69, 'does not answer'],
    [['diff', 'node1', getAddress(1)], 2, 'given twice'],
  ] as const)
    expect(await run(...args), args.join(' ')).toMatchObject({ code, stderr: expect.stringContaining(text) });
  expect(JSON.parse((await run('diff', '--json')).stdout)).toMatchObject({
    logs: [1, 2].map((number) => ({ log: `node${number}`, id: getNode(number).id })),
    unknownLogs: [3, 4].map((number) => ({ id: getNode(number).id, code: 'unreachable' })),
    continueWith: null,
  });
  expect((await run('inspect', '--all')).stdout).toMatch(/^ +1 +\d+ +\d+ +- +- .*- unknown$/ms);
  await cluster.kill(getNode(2));
  expect(await run('diff')).toMatchObject({ code: 69, stdout: '', stderr: expect.stringContaining('Too few logs') });
});

it.each(['--keys', '--alone'])('diff refuses %s with --server', async (flag) => {
  const { code, stderr } = await raft(['log', 'diff', flag, '--server', `127.0.0.1:${(await reservePorts(1))[0]}`]);
  expect(stderr).toContain(`${flag} reads files on this host`);
  expect(code).toBe(2);
});
