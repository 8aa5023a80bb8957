import { readFile, rm, writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { FRAME_HEADER_BYTES } from '../../../src/logfmt/frame.ts';
import { writeNode } from '../../support/node-files.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { inspect } from './inspect-terminal.ts';

it('follows an entry to a follower, and moves the line when it is committed', async () => {
  const parent = { path: temporaryDirectory() };
  const entries = [
    [1, 'put a 1'],
    [1, 'put b 2'],
  ] as const;
  const follower = await writeNode(parent, 'node2', entries.slice(0, 1), { committed: 1 });
  const terminal = inspect(await writeNode(parent, 'node1', entries, { committed: 1 }), [follower, '--follow']);
  await terminal.shows(/committed up to 1 .*> +2 +\[ 1 \] +· /s);
  await writeNode(parent, 'node2', entries, { committed: 2 });
  await terminal.shows(/> +2 +\[ 1 \] +1 .*committed up to 2 /s);
});

it('goes on following if a log is deleted, and reports that', async () => {
  const parent = { path: temporaryDirectory() };
  const write = (name: string, length: number) =>
    writeNode(parent, name, Array(length).fill([1, 'put a 1']), { committed: length });
  const deleted = await write('node2', 1);
  const terminal = inspect(await write('node1', 1), [deleted, '--follow'], { columns: 240 });
  await terminal.shows(/committed up to 1 /);
  await rm(deleted, { recursive: true });
  await write('node1', 2);
  await terminal.shows(/> +2 +\[ 1 \] +· .*committed up to 2 .*\/node2/s);
});

it('searches every version of an entry, in both directions', async () => {
  const parent = { path: temporaryDirectory() };
  const shared = Array.from({ length: 2_500 }, (_, i) => [1, `put a ${i === 1_001 ? 'needle' : i}`] as const);
  const winner = await writeNode(parent, 'node1', [...shared, [2, 'put b won']], { committed: 2_501 });
  const terminal = inspect(winner, [
    await writeNode(parent, 'node2', [...shared, [1, 'put b needle']], { committed: 1 }),
  ]);
  await terminal.shows(/Entry 2501 /);
  for (const [keys, expected] of [
    ['g/needle\r', /Entry 1002 /],
    ['n', /Entry 2501 /],
    ['N', /Entry 1002 /],
    ['N', /Entry 2501 .*wrapped to the bottom/s],
    ['n', /Entry 1002 .*wrapped to the top/s],
    ['/absent\r', /Entry 1002 .*No match: \/absent/s],
    ['G/won\r', /Entry 2501 .*wrapped to the top/s],
  ] as const) {
    terminal.type(keys);
    await terminal.shows(expected);
  }
});

it('shows new damage in any of the logs', async () => {
  const parent = { path: temporaryDirectory() };
  const entries = ['first', 'second', 'third'].map((value) => [1, `put a ${value}`] as const);
  const [intact = '', other = ''] = await Promise.all(
    ['node1', 'node2'].map((name) => writeNode(parent, name, entries, { committed: 3 })),
  );
  const terminal = inspect(intact, [other, '--follow']);
  await terminal.shows(/no conflict.*third/s);
  const file = `${other}/log/00000000000000000001.log`;
  const bytes = await readFile(file);
  bytes.write('broken', bytes.indexOf('second'));
  await writeFile(file, bytes, { flag: 'r+' });
  await terminal.shows(/first damage at index 2/);
});

it('--all follows the members, and opens without a missing directory', async () => {
  await using cluster = await TestCluster.up(2, STEADY_LEADER);
  const open = () => inspect(cluster.dir, ['--all', '--follow'], { columns: 100 });
  const terminal = open();
  await terminal.shows(/2 logs/);
  const single = inspect((await cluster.node('node1')).dataDir, ['--follow']);
  await single.shows(/no damage/);
  await cluster.do('cluster add node3');
  await single.shows(/add node3/);
  await terminal.shows(/3 logs.*node2 +node3.*add node3/s);
  await cluster.do('config set node1 node3');
  await terminal.shows(/removed: \(node2\)/);
  await cluster.do('cluster down');
  await rm((await cluster.node('node2')).dataDir, { recursive: true });
  await open().shows(/2 logs, no log: node2/);
});

it('names a followed leader, and says when it is deposed, killed and restarted', async () => {
  await using cluster = await TestCluster.up(3, STEADY_LEADER);
  await cluster.do('leader transfer node1');
  const local = inspect('leader', ['--follow', '--dir', cluster.dir]);
  const remote = inspect('leader', ['--follow', '--server', (await cluster.node('node2')).url]);
  const bothShow = (title: RegExp) => Promise.all([local.shows(title), remote.shows(title)]);
  await bothShow(/╭ node1 .*\(leader\)/);
  await cluster.do('leader transfer node2');
  await bothShow(/╭ node1 .*\(no longer the leader\)/);
  await cluster.do('cluster kill node1');
  await Promise.all([local.shows(/\(not running\)/), remote.shows(/\(not answering\)/)]);
  await cluster.do('cluster start node1');
  await bothShow(/╭ node1 .*\(no longer the leader\)/);
});

it('one log shows a damaged size before a large entry, and still answers keys', async () => {
  const entries = ['first', 'x'.repeat(300_000), 'third', 'fourth'].map((value) => [1, `put a ${value}`] as const);
  const node = await writeNode({ path: temporaryDirectory() }, 'node1', entries, { committed: 4 });
  const terminal = inspect(node, ['--follow']);
  await terminal.shows(/no damage.*xxx.*fourth/s);
  const file = `${node}/log/00000000000000000001.log`;
  const bytes = await readFile(file);
  bytes[FRAME_HEADER_BYTES - 1] = 1;
  await writeFile(file, bytes, { flag: 'r+' });
  terminal.type('gGksGsg');
  await terminal.shows(/1 damaged range/);
  terminal.type('q');
  expect(await terminal.left()).toMatchObject({ code: 0 });
});

it('the cursor returns to its entry when a rejoined node has it again', async () => {
  const parent = { path: temporaryDirectory() };
  const write = (length: number) => writeNode(parent, 'node1', Array(length).fill([1, 'put a 1']), { committed: 1 });
  const terminal = inspect(await write(5), []);
  await terminal.shows(/5 entries/);
  terminal.type('4G');
  await terminal.shows(/Entry 4,/);
  await write(1);
  await terminal.shows(/Entry 4 is no longer/);
  await write(6);
  await terminal.shows(/6 entries.*Entry 4,/s);
});
