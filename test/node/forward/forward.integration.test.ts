import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type RequestListener } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, describe, expect, it } from 'vitest';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { RESPONSE_BYTES_MAX } from '../../../src/lib/limits.ts';
import { HttpForwarder } from '../../../src/node/forward/forward.ts';
import { systemClock } from '../../../src/raft/clock.ts';
import { nodeId } from '../../../src/raft/model/brands.ts';
import { decodeSessionId } from '../../../src/raft/model/session-command.ts';
import { DEFAULT_TIMING, deriveTimeouts } from '../../../src/raft/model/timing.ts';

const LEADER = nodeId('13529762455909600464');
const COMMAND = { command: encodeUtf8('put a 1'), place: undefined };
const QUERY = encodeUtf8('get a');

describe('a request that a follower forwards to the leader', () => {
  const closing: (() => Promise<unknown>)[] = [];

  afterEach(async () => {
    for (const close of closing.splice(0)) await close();
  });

  /** A forward to a leader that answers as it is told, or to nobody. */
  async function forwardTo(listener?: RequestListener, clock = systemClock) {
    const server = createServer(listener);
    // Like a node, it suggests no idle timeout.
    server.keepAliveTimeout = 0;
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const stop = () => {
      server.closeAllConnections();
      return new Promise((resolve) => server.close(resolve));
    };
    if (listener === undefined) await stop();
    else closing.push(stop);
    const forward = new HttpForwarder({
      timeouts: deriveTimeouts(DEFAULT_TIMING),
      findMemberUrl: (id) => (id === LEADER ? `http://127.0.0.1:${port}` : undefined),
      clusterId: 'cluster-a',
      credentials: undefined,
      clock,
    });
    closing.push(() => forward.close());
    return forward;
  }

  const answer = (status: number, body: string, headers: Record<string, string> = {}): RequestListener => {
    return (request, response) => {
      request.resume();
      request.once('end', () => response.writeHead(status, headers).end(body));
    };
  };
  const signal = new AbortController().signal;

  it('carries the command, the mark that it was forwarded, and the cluster', async () => {
    let headers: IncomingHttpHeaders = {};
    let body = '';
    const forward = await forwardTo((request, response) => {
      headers = request.headers;
      request.setEncoding('utf8');
      request.on('data', (text: string) => {
        body += text;
      });
      request.once('end', () => response.writeHead(200, { 'raft-index': '7', 'raft-term': '3' }).end('answer'));
    });
    const { results } = await forward.commands(LEADER, [COMMAND], signal);
    expect(results).toEqual([{ index: 7, term: 3, response: Buffer.from('answer') }]);
    expect(headers).toMatchObject({ 'raft-forwarded': '1', 'raft-cluster-id': 'cluster-a' });
    expect(body).toBe('put a 1');
  });

  it('does not wait behind reads if it is a write or a renewal', async () => {
    const forward = await forwardTo((request, response) => {
      const isRead = request.headers['raft-client'] === 'busy' && request.headers['raft-timeout-ms'] === '5000';
      if (!isRead)
        answer(200, 'ok', { 'raft-index': '7', 'raft-term': '3', 'raft-cluster-id': 'cluster-a' })(request, response);
    });
    let settledReads = 0;
    const count = () => settledReads++;
    for (let i = 0; i < 100; i++)
      forward.query(LEADER, QUERY, signal, { client: 'busy', timeoutMs: 4_999.5 }).then(count, count);
    await forward.commands(LEADER, [COMMAND], signal);
    await forward.query(LEADER, QUERY, signal);
    expect(settledReads).toBe(0);
  });

  describe('after a pause', () => {
    const accept = answer(200, 'ok', { 'raft-index': '7', 'raft-term': '3' });

    it('uses the connection of the previous write, and keeps it on the fast path', async () => {
      const probes: unknown[] = [];
      const sockets = new Set<Socket>();
      const forward = await forwardTo((request, response) => {
        // A slow first response leaves the probe enough time on a busy host.
        setTimeout(() => accept(request, response), sockets.size === 0 ? 1_000 : 0);
        sockets.add(request.socket);
        if (request.method === 'GET') probes.push(request.url);
      });
      await forward.commands(LEADER, [COMMAND], signal);
      await sleep(4_500);
      await forward.commands(LEADER, [COMMAND], signal);
      expect(sockets.size).toBe(1);
      expect(probes).toEqual(['/raft/status']);
    });

    it('probes each connection of an earlier burst, instead of opening new ones', async () => {
      let nowMs = 0;
      const probed = new Set<Socket>();
      const listener: RequestListener = (request, response) => {
        if (request.method === 'GET') probed.add(request.socket);
        // The fastest response sets the timeout of a probe, which must suffice on a busy host.
        else nowMs += 500;
        accept(request, response);
      };
      const forward = await forwardTo(listener, { ...systemClock, nowMs: () => nowMs });
      const sendBurst = () => Promise.all([1, 2, 3].map(() => forward.commands(LEADER, [COMMAND], signal)));
      await sendBurst();
      nowMs += 4_000;
      await sendBurst();
      expect(probed.size).toBe(3);
    });

    it.each(['is silent', 'is reset'])('is sent once, on a new connection, if the old one %s', async (fate) => {
      let nowMs = 0;
      let writes = 0;
      const oldSockets = new Set<Socket>();
      const listener: RequestListener = (request, response) => {
        if (request.method === 'POST') writes++;
        if (nowMs === 0) oldSockets.add(request.socket);
        if (nowMs === 0 || !oldSockets.has(request.socket)) accept(request, response);
        else if (fate === 'is reset') request.socket.resetAndDestroy();
      };
      const forward = await forwardTo(listener, { ...systemClock, nowMs: () => nowMs });
      await forward.commands(LEADER, [COMMAND], signal);
      nowMs = 4_000;
      await Promise.all([1, 2, 3].map(() => forward.commands(LEADER, [COMMAND], signal)));
      expect(writes).toBe(4);
    });
  });

  it('closes a connection without probes after four seconds, although the leader offers to keep it', async () => {
    let ended: Promise<unknown> | undefined;
    const forward = await forwardTo((request, response) => {
      ended = once(request.socket, 'end');
      answer(200, 'ok', { 'keep-alive': 'timeout=600', 'raft-cluster-id': 'cluster-a' })(request, response);
    });
    await forward.query(LEADER, QUERY, signal);
    expect(await Promise.race([ended, sleep(20_000, 'still open', { ref: false })])).toEqual([]);
  });

  const IN_SESSION = {
    command: encodeUtf8('put a 1'),
    place: {
      session: decodeSessionId(new Uint8Array(16)),
      sequence: 7,
      acknowledgedBelow: 5,
      openedAt: 1_000,
    },
  };

  it('carries where the command stands in its session, to a path that only a node with sessions has', async () => {
    const seen: unknown[] = [];
    const forward = await forwardTo((request, response) => {
      const { headers, url } = request;
      seen.push([url, headers['raft-session'], headers['raft-sequence'], headers['raft-acknowledged']]);
      seen.push(headers['raft-session-opened']);
      request
        .resume()
        .once('end', () => response.writeHead(200, { 'raft-index': '7', 'raft-term': '3' }).end('answer'));
    });
    await forward.commands(LEADER, [IN_SESSION], signal);
    expect(seen).toEqual([['/raft/sessioncommand', '0'.repeat(32), '7', '5'], '1000']);
  });

  it('has an unknown outcome if the answer does not name its log entry', async () => {
    const forward = await forwardTo(answer(200, 'answer'));
    await expect(forward.commands(LEADER, [COMMAND], signal)).rejects.toMatchObject({
      code: 'outcome-unknown',
    });
  });

  describe('with many commands', () => {
    const series = ['put a 1', 'put b 2', 'put c 3', 'put d\n4', 'put e 5'].map((text) => ({
      command: encodeUtf8(text),
      place: undefined,
    }));
    const done = (index: number) => `${JSON.stringify({ index, term: 3, response: `done ${index}` })}\n`;
    const refused = (code: string) => `${JSON.stringify({ error: { code, message: 'No.', suggestions: [] } })}\n`;

    it('sends them together, up to one with a line feed', async () => {
      const bodies: string[] = [];
      const forward = await forwardTo(async (request, response) => {
        bodies.push(`${request.url} ${await text(request)}`);
        response.end(done(7) + done(8) + done(9));
      });
      const { results, failure } = await forward.commands(LEADER, series, signal);
      expect(bodies).toEqual(['/raft/commands put a 1\nput b 2\nput c 3\n']);
      expect(results.map(({ index, response }) => [index, decodeUtf8(response)])).toEqual([
        [7, 'done 7'],
        [8, 'done 8'],
        [9, 'done 9'],
      ]);
      expect(failure).toBeUndefined();
    });

    it('keeps the results that fit into its limit', async () => {
      const long = 'x'.repeat(RESPONSE_BYTES_MAX / 2);
      const line = `${JSON.stringify({ index: 7, term: 3, response: long })}\n`;
      const forward = await forwardTo(answer(200, line + line + line));
      const { results, failure } = await forward.commands(LEADER, series, signal);
      expect([results.length, failure?.code]).toEqual([1, 'outcome-unknown']);
    });

    it('says how far it came, and whether the rest may have been applied', async () => {
      for (const [last, code] of [
        [refused('not-leader'), 'not-leader'],
        [refused('unexpected'), 'outcome-unknown'],
        ['', 'outcome-unknown'],
      ] as const) {
        const forward = await forwardTo(answer(200, done(7) + last));
        const { results, failure } = await forward.commands(LEADER, series, signal);
        expect([results.length, failure?.code]).toEqual([1, code]);
        const none = await forwardTo(answer(200, last));
        await expect(none.commands(LEADER, series, signal)).rejects.toMatchObject({ code });
      }
    });
  });

  it('certainly was not done where nobody listens, or where the address is not known', async () => {
    const forward = await forwardTo();
    await expect(forward.commands(LEADER, [COMMAND], signal)).rejects.toMatchObject({ code: 'unreachable' });
    await expect(forward.query(LEADER, QUERY, signal)).rejects.toMatchObject({ code: 'unreachable' });
    await expect(forward.commands(nodeId('5'), [COMMAND], signal)).rejects.toMatchObject({
      code: 'unreachable',
    });
  });

  it('is for the next leader if this one has died, and it would change the members or the leader', async () => {
    const forward = await forwardTo();
    await expect(forward.transferLeadership(LEADER, null, signal)).rejects.toMatchObject({
      code: 'no-leader',
    });
  });

  it('has an outcome that is not known where the leader dies before it answers', async () => {
    const forward = await forwardTo((request) => request.socket.destroy());
    await expect(forward.commands(LEADER, [COMMAND], signal)).rejects.toMatchObject({
      code: 'outcome-unknown',
    });
    await expect(forward.query(LEADER, QUERY, signal)).rejects.toMatchObject({ code: 'unreachable' });
  });

  it('says in plain words that the leader died while it answered', async () => {
    const forward = await forwardTo((request, response) => {
      request.resume();
      response.writeHead(200, { connection: 'close' });
      response.write('begin', () => response.socket?.destroy());
    });
    await expect(forward.commands(LEADER, [COMMAND], signal)).rejects.toMatchObject({
      code: 'outcome-unknown',
      message: expect.stringContaining('did not answer: the connection was lost.'),
    });
  });

  it('has an outcome that is not known where the client gives up while the leader works', async () => {
    const controller = new AbortController();
    const forward = await forwardTo(() => controller.abort());
    const result = forward.commands(LEADER, [COMMAND], controller.signal);
    await expect(result).rejects.toMatchObject({ code: 'outcome-unknown' });
  });

  it('has an outcome that is not known where an original says 500 and no more', async () => {
    const forward = await forwardTo(answer(500, ''));
    await expect(forward.commands(LEADER, [COMMAND], signal)).rejects.toMatchObject({
      code: 'outcome-unknown',
    });
  });

  it('has an outcome that is not known where the leader failed in a way that was not foreseen', async () => {
    const error = { code: 'unexpected', message: 'It broke.', suggestions: [] };
    const forward = await forwardTo(answer(500, JSON.stringify({ error })));
    await expect(forward.commands(LEADER, [COMMAND], signal)).rejects.toMatchObject({
      code: 'outcome-unknown',
      message: expect.stringContaining('It broke.'),
    });
    await expect(forward.query(LEADER, QUERY, signal)).rejects.toMatchObject({ code: 'unexpected' });
  });

  it('fails as the leader says', async () => {
    const error = {
      code: 'too-many',
      message: 'Too many.',
      suggestions: ['wait'],
      leader: { id: '1', url: 'http://x' },
    };
    const forward = await forwardTo(answer(503, JSON.stringify({ error })));
    for (const result of [forward.commands(LEADER, [COMMAND], signal), forward.query(LEADER, QUERY, signal)]) {
      await expect(result).rejects.toMatchObject(error);
    }
  });

  it.each([200, 404, 504])('is not answered by another program that responds with %i', async (status) => {
    const forward = await forwardTo(answer(status, 'ok', { 'content-type': 'text/plain; charset=utf-8' }));
    await expect(forward.query(LEADER, QUERY, signal)).rejects.toMatchObject({ code: 'unreachable' });
    await expect(forward.transferLeadership(LEADER, null, signal)).rejects.toMatchObject({ code: 'outcome-unknown' });
  });
});
