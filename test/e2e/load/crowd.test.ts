import { connect } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createClient } from '../../../src/client/client.ts';
import { buildSessionHeaders } from '../../../src/client/protocol/command-headers.ts';
import { sendHttpRequest } from '../../../src/client/transport/http-request.ts';
import { COMMAND_BYTES_MAX, CONNECTIONS_MAX, SESSIONS_MAX } from '../../../src/lib/limits.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { sessionId } from '../../raft/sessions/sessions.ts';
import { RealCluster, type RealNode, shareCluster } from '../../support/real-cluster.ts';

/** Requests that are under way at a time. */
const AT_A_TIME = 64;

/** Rounds of writes and reads, each by a new client. */
const ROUNDS = 10;

/** Less than stalled uploads and idle connections are left alone, in milliseconds. */
const PATIENCE_MS = 20_000;

it('more short-lived clients than a cluster keeps sessions lock nobody out', async () => {
  const cluster = await RealCluster.start(3);
  // `fetch` takes several times as much CPU time for each request.
  const agents = new HttpAgents({ keepAlive: true }, undefined);
  onTestFinished(() => agents.destroy());
  const send = async (url: string, session: number, openedAt: number): Promise<number> => {
    const place = { session: sessionId(session), sequence: 1, acknowledgedBelow: 1, openedAt };
    const answer = await sendHttpRequest(agents, url, {
      method: 'POST',
      path: '/raft/sessioncommand',
      headers: buildSessionHeaders(place),
      body: Buffer.from(`put crowd ${session}`),
      timeoutMs: 60_000,
      responseBytesMax: 10_000,
    });
    if (answer.type !== 'answered') throw new Error(`Session ${session} got no answer: ${answer.reason}`);
    return answer.status;
  };
  // On a busy machine some requests fail, and open no session.
  for (let from = 1, opened = 0; opened <= SESSIONS_MAX; from += AT_A_TIME) {
    const { url } = await cluster.leader();
    const { lastApplied } = await cluster.client.status(url);
    const batch = Array.from({ length: AT_A_TIME }, (_, i) => send(url, from + i, lastApplied));
    opened += (await Promise.all(batch)).filter((status) => status === 200).length;
  }
  expect(await send((await cluster.leader()).url, 0, 0)).toBe(410);
  await expectService(cluster);
});

describe('nobody is locked out by', () => {
  const getCluster = shareCluster((atEnd) => RealCluster.start(3, undefined, { atEnd }));

  it('stalled uploads', async () => {
    const cluster = getCluster();
    const head =
      `POST /raft/command HTTP/1.1\r\nHost: a\r\nContent-Length: ${COMMAND_BYTES_MAX}\r\n` +
      'Expect: 100-continue\r\n\r\n';
    // Each takes half of the room that is left after the first 255, so that a limit of 256 MiB has none left.
    const uploads = Array.from({ length: 270 }, (_, i) => {
      const length = i < 255 ? COMMAND_BYTES_MAX - 1 : COMMAND_BYTES_MAX >> (i - 254);
      return Buffer.concat([Buffer.from(head), Buffer.alloc(length)]);
    });
    await Promise.all(cluster.nodes.map((node) => crowd(node, uploads)));
    await expectService(cluster);
  });

  it('idle connections', async () => {
    const cluster = getCluster();
    const request = Buffer.from('GET /livez HTTP/1.1\r\nHost: a\r\n\r\n');
    await crowd(await cluster.leader(), Array(CONNECTIONS_MAX + 100).fill(request));
    await expectService(cluster);
  });
});

/** Sends each of these over a connection of its own, which stays. Resolves when the node has answered or ended all. */
async function crowd(node: RealNode, requests: readonly Buffer[]): Promise<void> {
  const port = Number(new URL(node.url).port);
  const answered = requests.map((request) => {
    const socket = connect(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(request);
    return new Promise((resolve) => socket.once('data', resolve).once('close', resolve));
  });
  await Promise.all(answered);
}

/** New clients write, read, and see the status of each node. */
async function expectService({ nodes }: RealCluster): Promise<void> {
  const servers = nodes.map(({ url }) => url);
  for (let round = 0; round < ROUNDS; round++) {
    const client = createClient({ servers, timeoutMs: PATIENCE_MS });
    onTestFinished(() => client.close());
    const value = `${round}`.padStart(1_000);
    await client.command(JSON.stringify({ op: 'put', key: 'round', value }));
    expect(Buffer.from(await client.query('get round')).toString()).toContain(value);
    for (const url of servers) await client.status(url);
  }
}
