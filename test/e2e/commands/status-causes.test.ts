import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { selectBlockedLinks, setLinkFaults } from '../../../src/operate/local/link-faults.ts';
import { eventually } from '../../support/eventually.ts';
import { requireProgram } from '../../support/programs.ts';
import { STEADY_LEADER } from '../../support/real-cluster.ts';
import { TestCluster } from './cluster-runner.ts';
import { raft } from './runner.ts';

/** Waits until `raft status` prints a sentence. */
async function printed(cluster: TestCluster, sentence: RegExp): Promise<void> {
  await eventually(String(sentence), async () => sentence.test((await cluster.run('status')).stdout));
}

it('raft status names the node whose clock is wrong', async () => {
  await using cluster = await TestCluster.up(3);
  const shift = join(cluster.dir, 'shift-clock.cjs');
  await writeFile(shift, 'const now = Date.now; Date.now = () => now() + 300_000;');
  await cluster.do('cluster stop node3');

  await raft(['cluster', 'start', 'node3', '--dir', cluster.dir], {
    env: { NODE_OPTIONS: `--require ${shift}` },
  });

  await printed(cluster, /^The clock of node3 is 5 minutes ahead of those of the other nodes\./m);
});

it('raft status names a node that restarts again and again, by what the others have seen', async () => {
  await using cluster = await TestCluster.up(3);
  const leader = (await cluster.leader()).name;
  const name = leader === 'node3' ? 'node2' : 'node3';
  for (let restarts = 0; restarts < 3; restarts++) {
    await cluster.kill(name);
    await cluster.do(`cluster start ${name}`);
  }

  await printed(cluster, new RegExp(`^${name} has restarted 3 times in the last \\d+ s\\.`, 'm'));
});

it.for([['cluster kill node3', 'cluster start node3'], ['cluster restart node3'], ['node rejoin node3']])(
  'raft status does not count the restarts from raft %s',
  async (commands) => {
    await using cluster = await TestCluster.up(3, STEADY_LEADER);
    for (let restarts = 0; restarts < 4; restarts++) await cluster.do(...commands);

    expect((await cluster.run('status')).stdout).not.toContain('has restarted');
  },
);

it('raft status names two followers that do not reach each other, and promises nothing that needs them to', async () => {
  await using cluster = await TestCluster.up(3);
  const leader = (await cluster.leader()).name;
  await printed(cluster, /^Writes are accepted\. 1 of 3 nodes can fail\.$/m);
  const { nodes } = await cluster.read();
  const cuts = selectBlockedLinks(nodes, (from, to) => from.name !== leader && to.name !== leader);
  await setLinkFaults(cluster, { cuts, delayMs: 0 });

  await printed(cluster, /^node\d and node\d cannot reach each other within a second\. If node\d, the leader, fails,/m);
  const { stdout } = await cluster.run('status');
  expect(stdout).toMatch(/^Writes are accepted\. The next failure may stop writes\.$/m);
  expect(stdout).toContain('raft cluster heal');

  await cluster.do('cluster heal');
  await printed(cluster, /^Writes are accepted\. 1 of 3 nodes can fail\.$/m);
});

it('raft status knows that a leader which takes no new connections still leads', async (context) => {
  const prlimit = requireProgram('prlimit', context);
  await using cluster = await TestCluster.up(3, STEADY_LEADER);
  const { name, pid } = await cluster.leader();
  const limit = readdirSync(`/proc/${pid}/fd`).length + 3;
  execFileSync(prlimit, [`--nofile=${limit}:${limit}`, '--pid', String(pid)]);
  const { port, hostname } = new URL((await cluster.node(name)).url);
  const sockets = new Set<Socket>();
  let isOver = false;
  onTestFinished(() => {
    isOver = true;
  });
  // The node closes those that send nothing, and then the next ones take their place.
  const occupy = () => {
    if (isOver) return;
    const socket = connect(Number(port), hostname);
    sockets.add(socket);
    socket.on('error', () => {});
    socket.once('close', () => {
      sockets.delete(socket);
      setTimeout(occupy, 10);
    });
  };
  for (let i = 0; i < 8; i++) occupy();

  await printed(
    cluster,
    new RegExp(`^${name}, the leader, accepts connections, but does not answer\\. The others`, 'm'),
  );
  const { code, stdout } = await cluster.run('status');
  expect(stdout).not.toMatch(/electing|Writes are not possible/);
  expect(code).toBe(0);
  isOver = true;
  for (const socket of sockets) socket.destroy();
  await printed(cluster, /^Writes are accepted\. 1 of 3 nodes can fail\.$/m);
});

it('raft status names a node whose files cannot be read, and still answers for the others', async () => {
  await using cluster = await TestCluster.up(3);
  await cluster.kill('node2');
  const lock = join(cluster.dir, 'node2/lock');
  await rm(lock);
  // Reading it fails, as on a disk that is gone.
  await mkdir(lock);

  await printed(cluster, /^node2(, the previous leader,)? is down: Cannot read .*node2\/lock: /m);
  expect((await cluster.run('status')).stdout).toMatch(/^Writes are accepted\. The next failure may stop writes\.$/m);
  await rm(lock, { recursive: true });
});
