import { request } from 'node:http';
import { expect, it } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { RealCluster, type RealNode } from '../../support/real-cluster.ts';
import { Writers } from '../../support/writers.ts';
import { raft } from '../commands/runner.ts';

const CLIENTS = 4;

it('five nodes keep every acknowledged write when all are killed at once, and when their leader stands still', async () => {
  const cluster = await RealCluster.start(5);
  const writers = Writers.start(cluster, CLIENTS);
  for (let round = 0; round < 2; round++) {
    await writers.more(200);
    await Promise.all(cluster.nodes.map((node) => cluster.kill(node)));
    for (const node of cluster.nodes) cluster.restart(node);
    await writers.more(1);
  }
  await put(cluster, 'before');
  const paused = await cluster.leader();
  paused.process.kill('SIGSTOP');
  const successor = await leaderAmong(cluster, paused);
  await put(cluster, 'after', successor.url);
  // The reads are in the paused leader's sockets when it wakes up, before it can hear from its successor.
  const reads = await Promise.all(Array.from({ length: 20 }, () => sendRead(paused)));
  paused.process.kill('SIGCONT');
  for (const { answer } of reads) expect(['after', 'error']).toContain(await answer);
  await writers.more(200);
  await writers.stop();
  await cluster.settle();

  const leaders = (await cluster.statuses()).filter((status) => status.role === 'leader');
  expect(leaders).toHaveLength(1);
  expect(await writers.missing()).toEqual([]);
  await cluster.expectEqualLogs();
});

it('three nodes write on with one dead, say why they cannot with two, and go on when one is back', async () => {
  const cluster = await RealCluster.start(3);
  const leader = await cluster.leader();
  const [second] = cluster.nodes.filter((node) => node !== leader);
  if (second === undefined) throw new Error('There are three');
  await cluster.kill(leader);
  expect((await command(cluster, 'one dead')).code).toBe(0);
  await cluster.kill(second);
  const refused = await command(cluster, 'two dead', 1);
  expect([69, 75]).toContain(refused.code);
  expect(refused.stderr).toMatch(/2 are needed|majority|may have been applied/);
  cluster.restart(second);
  expect((await command(cluster, 'one is back')).code).toBe(0);
});

/** The leader that the nodes which are not paused have elected. */
function leaderAmong(cluster: RealCluster, paused: RealNode): Promise<RealNode> {
  const others = cluster.nodes.filter((node) => node !== paused);
  return eventually('another node leads', async () => {
    const statuses = await Promise.all(others.map((node) => cluster.client.status(node.url)));
    const leader = statuses.find((status) => status.role === 'leader');
    return others.find((node) => node.id === leader?.id);
  });
}

/** Runs the command as its user would, in a process of its own. */
function command(cluster: RealCluster, value: string, timeoutSeconds = 60) {
  const servers = cluster.nodes.map((node) => node.url).join(',');
  return raft(['command', `put who ${value}`, '--server', servers, '--timeout', String(timeoutSeconds)]);
}

async function put(cluster: RealCluster, value: string, url?: string): Promise<void> {
  const body = JSON.stringify({ op: 'put', key: 'read-me', value });
  await eventually(`${value} is acknowledged`, async () => {
    if (url === undefined) return await cluster.client.command(Buffer.from(body));
    const response = await fetch(`${url}/raft/command`, { method: 'POST', body });
    expect([200, 421, 502, 503, 504]).toContain(response.status);
    return response.ok ? true : undefined;
  });
}

/** Resolves once the whole request has left, with what will be the answer. */
function sendRead(node: RealNode): Promise<{ readonly answer: Promise<string> }> {
  return new Promise((resolve) => {
    const read = request(`${node.url}/raft/query`, { method: 'POST', agent: false });
    const answer = new Promise<string>((answered) => {
      read.on('error', () => answered('error'));
      read.on('response', async (response) => {
        const text = Buffer.concat(await response.toArray()).toString();
        answered(response.statusCode === 200 ? (JSON.parse(text).value ?? 'nothing') : 'error');
      });
    });
    read.end('get read-me', () => resolve({ answer }));
  });
}
