import { readdirSync, renameSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { PtyTerminal } from '../../support/pty-terminal.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { jsonLines, raft } from './runner.ts';

const json = async (ended: ReturnType<typeof raft>) => JSON.parse((await ended).stdout);

it('a backup survives its own death and that of nodes, and restores keys and a cluster', async () => {
  await using cluster = await TestCluster.up(3);
  const dir = `${cluster.dir}-backup`;
  const first = cluster.start('backup', dir);
  await first.line(/Copying new entries/);
  await cluster.put({ 'c/limit': '100' });
  first.child.kill('SIGKILL');
  const good = await json(cluster.run('kv', 'put', 'c/mode', 'safe', '--json'));
  const at = new Date().toISOString();
  await cluster.start('backup', dir).line(/Copying new entries/);
  await cluster.kill((await cluster.leader()).name === 'node1' ? 'node2' : 'node1');
  await cluster.do('kv txn --put c/limit=0 --delete c/mode --put c/test=1 --put other=1');
  await cluster.do('kv put c/timed 1 --ttl 1h');
  using client = await cluster.connect();
  const last = await client.register('c/alive', '1', { ttlMs: 3_600_000 });
  await eventually(
    'it has everything',
    async () => (await json(raft(['backup', 'list', dir, '--json']))).lastIndex >= last.index,
  );
  expect(await json(raft(['backup', 'verify', dir, '--json']))).toMatchObject({ ok: true, ranges: [{}] });

  const restore = ['snapshot', 'restore', dir, '--at', at, '--prefix', 'c/', '--to', cluster.dir, '--timeout', '60'];
  expect(await json(raft([...restore, '--dry-run', '--json']))).toMatchObject({
    writtenAt: null,
    leased: ['c/alive'],
    expiring: ['c/timed'],
  });
  expect((await raft([...restore, '--include-expiring'])).stdout).toContain(
    '~ c/limit: "0" -> "100"\n+ c/mode: (none) -> "safe"\n- c/test',
  );
  expect((await cluster.run('kv', 'list')).stdout).toBe('c/alive\t1\nc/limit\t100\nc/mode\tsafe\nother\t1\n');

  await using restored = await TestCluster.create();
  await restored.do(`cluster up -n 1 --base-port 0 --detach --restore ${dir} --index ${good.index}`);
  expect((await restored.run('kv', 'list')).stdout).toBe('c/limit\t100\nc/mode\tsafe\n');
  expect((await json(restored.run('kv', 'txn', '--put', 'a=1', '--json'))).index).toBeGreaterThan(2 ** 32 + good.index);
  expect((await restored.run('backup', dir, '--once')).code).toBe(78);
});

it('a backup exits after an outage only with --max-outage, and keeps what it has saved', async () => {
  await using cluster = await TestCluster.up(1);
  await cluster.put({ a: '1' });
  const dir = `${cluster.dir}-backup`;
  const patient = cluster.start('backup', `${cluster.dir}-patient`);
  await patient.line(/Copying new entries/);
  const limited = cluster.start('backup', dir, '--max-outage', '15s');
  await limited.line(/Copying new entries/);

  await cluster.kill('node1');

  expect(await limited.ended).toMatchObject({ code: 69, stderr: expect.stringContaining('has saved nothing for 15') });
  expect(patient.child.exitCode).toBeNull();
  expect((await raft(['backup', 'verify', dir])).code).toBe(0);
  for (const flags of [['0'], ['soon'], ['5m', '--once']])
    expect((await cluster.run('backup', dir, '--max-outage', ...flags)).code).toBe(2);
});

it('a backup starts without a leader only without --max-outage', async () => {
  await using cluster = await TestCluster.up(2);
  await cluster.kill('node1');
  await eventually('no node leads', async () => !/ leader +voter/.test((await cluster.run('status')).stdout));
  const patient = cluster.start('backup', `${cluster.dir}-patient`);

  const limited = await cluster.run('backup', `${cluster.dir}-backup`, '--max-outage', '10s');

  expect(limited).toMatchObject({ code: 69, stderr: expect.not.stringContaining('has saved nothing') });
  await patient.line(/Waiting for the cluster/);
  expect(patient.child.exitCode).toBeNull();
});

it('a backup continues only with nodes that it has seen, and replaces a damaged snapshot', async () => {
  await using cluster = await TestCluster.up(1);
  const dir = `${cluster.dir}-backup`;
  await cluster.put({ a: '1' });
  await cluster.do(`backup ${dir} --once`);
  const file = (end: string) => join(dir, readdirSync(dir).find((name) => name.endsWith(end)) ?? end);
  const [seen, other] = [file('.incarnation'), join(dir, 'other.incarnation')];
  renameSync(seen, other);
  // Otherwise the entry at the snapshot proves the cluster.
  const anchor = file('.anchor');
  renameSync(anchor, `${anchor}.hidden`);
  expect(await cluster.run('backup', dir, '--once')).toMatchObject({
    code: 78,
    stderr: expect.stringContaining('none of these nodes'),
  });
  renameSync(other, seen);
  renameSync(`${anchor}.hidden`, anchor);
  await cluster.put({ a: '2' });
  await cluster.do(`backup ${dir} --once`);

  truncateSync(file('.snapshot'), 20);
  expect((await raft(['backup', 'list', dir])).code).toBe(65);
  // Now the last entry proves the cluster.
  renameSync(seen, other);
  await cluster.put({ a: '3' });
  await cluster.do(`backup ${dir} --once`);
  expect((await raft(['snapshot', 'inspect', dir])).code).toBe(0);
});

it('a backup whose next entry is gone takes a snapshot, and shows the gap', async () => {
  await using cluster = await TestCluster.up(1);
  const dir = `${cluster.dir}-backup`;
  await cluster.do('kv put a 1', `backup ${dir} --once`);
  const { url } = await cluster.node('node1');
  await eventually('the first entries are deleted', async () => {
    await fetch(`${url}/kv/large`, { method: 'PUT', body: 'x'.repeat(1_000_000) });
    return (await fetch(`${url}/raft/log?from=5`, { method: 'HEAD' })).status === 410;
  });

  const { code, stdout } = await cluster.run('backup', dir, '--once', '--json');
  expect(code).toBe(3);
  expect(jsonLines(stdout)).toMatchObject([
    { type: 'snapshot' },
    { type: 'gap' },
    { type: 'stopped' },
    { error: { code: 'compacted' } },
  ]);
  expect(await cluster.run('backup', dir, '--once')).toMatchObject({
    code: 0,
    stdout: expect.not.stringContaining('missing'),
  });
  expect((await raft(['backup', 'list', dir])).stdout).toMatch(/restorable.*\nMISSING.*\nrestorable/);
  expect((await raft(['backup', 'verify', dir])).code).toBe(0);
  expect((await raft(['snapshot', 'inspect', dir, '--index', '6'])).code).toBe(3);
});

it('a node may stop only if the others are a majority, and a cluster restarts in turn', async () => {
  await using cluster = await TestCluster.up(3);
  await cluster.do('upgrade finish', 'node may-stop node1 --reserve 10m --wait 1m');
  expect(await cluster.run('node', 'may-stop', 'node2')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('node1 is reserved for a restart'),
  });
  await cluster.do('node may-stop node1 --release', 'cluster stop node3');
  expect(await cluster.run('node', 'may-stop', 'node2')).toMatchObject({
    code: 3,
    stderr: expect.stringContaining('node3 does not answer'),
  });
  const before = await cluster.pids();

  expect(await cluster.run('cluster', 'restart', '--timeout', '60')).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^node3 was restarted/),
  });
  expect((await cluster.pids()).filter((pid) => !before.includes(pid))).toHaveLength(3);
});

it('says in a terminal that it runs until Ctrl-C', async () => {
  await using cluster = await TestCluster.up(1);
  const terminal = new PtyTerminal(['backup', `${cluster.dir}-backup`, '--dir', cluster.dir], {
    columns: 120,
    rows: 24,
  });
  try {
    await terminal.shows(/runs until you press Ctrl-C.*Copying new entries/s);
    terminal.type('\x03');
    await terminal.shows(/The backup ends at index/);
  } finally {
    terminal.close();
  }
});

it('log state prints the keys of a backup, and suggests commands that do so for a snapshot', async () => {
  await using cluster = await TestCluster.up(1);
  const [backup, snapshot] = [`${cluster.dir}-backup`, `${cluster.dir}.snapshot`];
  await cluster.do('kv put color blue', `backup ${backup} --once`, `snapshot save ${snapshot}`);

  expect((await raft(['log', 'state', backup])).stdout).toContain('color = blue');
  const cwd = temporaryDirectory();
  const { stderr } = await raft(['log', 'state', snapshot], { cwd });
  let output = '';
  for (const command of stderr.match(/(?<=^ {2}raft ).*/gm) ?? [])
    output = (await raft(command.split(' '), { cwd })).stdout;
  expect(output).toContain('color = blue');
});
