import { mkdir, readdir, readFile, rm, rmdir, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { eventually } from '../../support/eventually.ts';
import { TestCluster } from './cluster-runner.ts';

it('the error for a missing cluster names only flags that the command has', async () => {
  await using cluster = await TestCluster.create();

  const kill = await cluster.run('cluster', 'kill', 'node1');
  const get = await cluster.run('kv', 'get', 'key');

  expect([kill.code, get.code]).toEqual([66, 66]);
  expect(kill.stderr).toContain('Or choose another directory: --dir DIR\n');
  expect(get.stderr).toContain('Or choose another one: --dir DIR, or --server URL');
});

it('raft cluster up creates nothing if a port is in use, or if the directory contains other files', async () => {
  await using cluster = await TestCluster.create();
  const server = createServer();
  await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening));
  const address = server.address();
  const port = typeof address === 'object' && address !== null ? address.port : 0;

  const busy = await cluster.run('cluster', 'up', '-n', '1', '--base-port', String(port));
  server.close();
  expect(busy.code).toBe(73);
  expect(busy.stderr).toContain(`Port ${port} on 127.0.0.1 is in use`);

  await mkdir(cluster.dir);
  await writeFile(join(cluster.dir, 'thesis.txt'), 'my only copy');
  const theirs = await cluster.run('cluster', 'up', '-n', '1', '--base-port', '0');
  expect(theirs.code).toBe(78);
  expect(theirs.stderr).toMatch(/is not a cluster directory: it contains thesis\.txt/);
  expect(await readFile(join(cluster.dir, 'thesis.txt'), 'utf8')).toBe('my only copy');
});

describe('a cluster of three', () => {
  let cluster: TestCluster;

  /** One stopped cluster for these tests, which depend on their order. */
  beforeAll(async () => {
    cluster = await TestCluster.up(3);
    await cluster.put({ a: '1', b: '2' });
    await cluster.do('cluster down');
  });

  afterAll(() => cluster[Symbol.asyncDispose]());

  it('starts its other nodes if the port of one is in use, and names that one', async () => {
    const blocked = await cluster.node('node2');
    const server = createServer();
    const port = Number(new URL(blocked.url).port);
    await new Promise<void>((listening) => server.listen(port, '127.0.0.1', listening));

    const { code, stderr } = await cluster.run('cluster', 'start', 'node1', 'node2', 'node3');
    server.close();

    expect({ code, stderr }).toEqual({
      code: 73,
      stderr: expect.stringContaining(`Port ${port} on 127.0.0.1 is in use: node2 was not started.`),
    });
    await cluster.do('kv put color blue', 'cluster down');
  });

  it('starts with the nodes that it has, and says so to who asks for others', async () => {
    const { dir } = cluster;
    const { code, stderr, stdout } = await cluster.run('cluster', 'up', '-n', '5', '--detach');
    const same = await cluster.run('cluster', 'up', '-n', '3', '--detach');
    await cluster.do('cluster down');
    const less = await cluster.run('cluster', 'up', '-n', '1', '--base-port', '1', '--detach', '--json');
    await cluster.do('cluster down');

    expect({ code, stderr }).toEqual({
      code: 0,
      stderr: [
        `-n 5 was ignored: ${dir} already has a cluster with 3 nodes.`,
        `  raft cluster add -n 2 --dir ${dir}`,
        '    # adds 2 nodes',
        `  raft cluster up -n 5 --base-port 0 --dir ${dir}-2`,
        '    # starts another cluster',
        '',
      ].join('\n'),
    });
    expect(stdout.match(/^node\d /gm)).toHaveLength(3);
    expect(same.stderr).not.toContain('ignored');
    expect(less.stderr).toMatch(
      /^-n 1 and --base-port 1 were ignored: .* already has a cluster with 3 nodes, from port \d+\.$/m,
    );
    expect(less.stderr).toContain('  raft cluster remove node2 node3 --yes --dir');
    expect(JSON.parse(less.stdout).nodes).toHaveLength(3);
  });

  it('refuses another state machine, encryption that it does not have, and a snapshot', async () => {
    await cluster.do('cluster up --detach');
    const file = `${cluster.dir}.snapshot`;
    await cluster.do(`snapshot save ${file}`, 'cluster down');
    const refused = [['--machine', 'echo'], ['--tls'], ['--restore', file]];
    for (const flags of refused) {
      const { code, stdout } = await cluster.run('cluster', 'up', ...flags, '--detach');
      expect({ flags, code, stdout }).toEqual({ flags, code: 78, stdout: '' });
    }
    expect(await cluster.pids()).toEqual([]);
  });

  it('starts all of its nodes or none if one cannot write its output', async () => {
    const { outputPath } = await cluster.node('node3');
    await rm(outputPath);
    await mkdir(outputPath);
    for (const command of [['up', '--detach'], ['start']]) {
      const { code, stdout, stderr } = await cluster.run('cluster', ...command);
      expect({ code, stdout }).toEqual({ code: 73, stdout: '' });
      expect(stderr).toMatch(
        /^Error: No node was started: node3 cannot write its output to .*node3\.out \(illegal operation on a directory, EISDIR\)/,
      );
    }
    expect(await cluster.pids()).toEqual([]);
    await rmdir(outputPath);
  });

  it('is started by at most one of two concurrent commands', async () => {
    const together = await Promise.all([0, 1].map(() => cluster.run('cluster', 'up', '--detach')));
    const codes = together.map(({ code }) => code);
    // If each started some of the nodes, both give up.
    expect(codes).toContain(73);
    expect(codes.every((code) => code === 0 || code === 73)).toBe(true);
    expect(await cluster.pids()).toHaveLength(codes.includes(0) ? 3 : 0);
    await cluster.do('cluster down');
  });

  it('copies everything again to a node whose data is damaged', async () => {
    await damage('node2');
    await cluster.do('cluster up --detach');

    using node2 = createClient({ servers: (await cluster.node('node2')).url });
    await eventually('node2 has everything', async () => {
      const value = await node2.get('b', { consistency: 'stale' }).catch(() => undefined);
      return value === '2';
    });
    expect(await cluster.pids()).toHaveLength(3);
    expect(await readdir((await cluster.node('node2')).dataDir)).toContain('before-rejoin-1');
  });

  it('repairs a damaged log from another node, but not the log of a running one', async () => {
    await cluster.do('cluster stop node2');
    await damage('node2');
    const alone = await cluster.run('log', 'repair', 'node2');
    const running = await cluster.run('log', 'repair', 'node1', '--apply');
    const repair = await cluster.run('log', 'repair', 'node2', '--from', 'node1', '--apply');

    expect(alone.code).toBe(65);
    expect(alone.stdout).toMatch(
      /node2: no safe repair was found\. .* must not be truncated\.\n {2}raft log repair \S+node2 --from \S+node[13]\n {4}#/,
    );
    expect(running.code).toBe(73);
    expect(repair).toMatchObject({ code: 0, stdout: expect.stringContaining('from the other log') });
    await cluster.do('cluster start node2');
  });

  it('keeps every key and member if most logs are damaged, with the repairs that diff suggests', async () => {
    await cluster.do('cluster down');
    // Either damaged log may be chosen to repair the other, so the damage is in different entries.
    const fourth = await cluster.run('log', 'inspect', 'node2', '--from', '4', '--to', '4', '--json');
    await Promise.all([damage('node1'), damage('node2', JSON.parse(fourth.stdout).offset)]);

    const { stdout } = await cluster.run('log', 'diff');
    const repairs = [...stdout.matchAll(/^ {2}raft (log repair .*)/gm)].map(([, command]) => command);

    expect(stdout).toMatch(/repair \S+node1 --from \S+\n.*repair \S+node2 --from \S+\n\nIf quorum is permanently lost/);
    for (const repair of repairs) await cluster.do(`${repair} --apply`);
    await cluster.do('cluster up --detach');
    expect(await cluster.run('kv', 'get', 'b')).toMatchObject({ code: 0, stdout: expect.stringContaining('2') });
    expect(await cluster.pids()).toHaveLength(3);
  });

  /** Damages the frame at `offset`. Frames follow it, so it is not mistaken for a torn tail. */
  async function damage(name: string, offset = 0): Promise<void> {
    const segment = join((await cluster.node(name)).dataDir, 'log', '00000000000000000001.log');
    const bytes = await readFile(segment);
    bytes[offset + 25] = 0xff;
    await writeFile(segment, bytes);
  }

  it('reports in bounded time that it has no leader while most nodes are paused, and recovers', async () => {
    await cluster.do('cluster pause node1 node2');
    const states = JSON.parse((await cluster.run('cluster', 'status', '--json')).stdout).nodes;
    await eventually('nobody leads', async () => (await cluster.status('node3'))?.leaderId === null);

    const status = await cluster.run('status');
    const write = await cluster.run('kv', 'put', 'lost', 'cause', '--timeout', '1');
    const leader = await cluster.run('leader', 'show', '--timeout', '1');

    expect(states).toMatchObject([{ state: 'paused' }, { state: 'paused' }, { state: 'running' }]);
    expect(status).toMatchObject({
      code: 69,
      stdout: expect.stringContaining(
        `node1 and node2 are paused. A quorum needs 2 of 3 voters.\n  raft cluster resume node1 node2 --dir ${cluster.dir}`,
      ),
    });
    expect([69, 75]).toContain(write.code);
    expect(leader.code).toBe(69);
    await cluster.do('cluster kill node3', 'cluster resume', 'kv put found again');
  });
});

it('a node that lost its data does not start, even if the first up was interrupted', async () => {
  await using cluster = await TestCluster.create();
  const up = cluster.start('cluster', 'up', '-n', '3', '--base-port', '0', '--detach');
  await eventually('a node runs', async () => (await cluster.pids().catch(() => [])).length > 0);
  up.child.kill('SIGINT');
  await up.ended;
  await cluster.run('cluster', 'start');
  await cluster.do('cluster stop node2');
  await rm((await cluster.node('node2')).dataDir, { recursive: true });

  const start = await cluster.run('cluster', 'start', 'node2');

  expect(start.code).toBe(65);
  expect(start.stderr).toMatch(/^Error: node2 exited with code 65 while it was starting\.\n/);
});
