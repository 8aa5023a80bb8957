import { describe, expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/lib/bytes.ts';
import { TEXT_CONTENT_TYPE } from '../../../src/net/http/route.ts';
import { eventually } from '../../support/eventually.ts';
import { latch } from '../../support/latch.ts';
import { bodyLength, postServers } from '../../support/post-servers.ts';

/** What a client hears, and what is done, are the same, however it sends its requests and ends its connection. */
describe.each([
  { name: 'one connection', frequent: {} },
  { name: 'one connection, to a path that clients call often', frequent: { isFrequent: true } },
] as const)('$name', ({ frequent }) => {
  const { start, connect, post } = postServers(frequent);

  /** A client whose first request is processed until `waiting` is opened. */
  async function whileOneIsProcessed() {
    const waiting = latch();
    const begun = latch();
    const { port, url } = await start(async (request) => {
      if (request.body.length === 4) {
        begun.open();
        await waiting.opened;
      }
      return bodyLength(request);
    });
    const client = connect(port);
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nslow');
    await begun.opened;
    return { client, url, waiting };
  }

  it('answers one connection in order, whatever mix of requests it sends', async () => {
    const { port } = await start();
    const client = connect(port);
    const request = (body: string, more = '') =>
      `POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n${more}\r\n${body}`;
    client.send(request('a'));
    client.send(`${request('bb')}${request('ccc')}`);
    client.send(request('dddd').slice(0, -2));
    client.send('dd');
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n5\r\neeeee\r\n0\r\n\r\n');
    client.send(request('ffffff', 'Connection: close\r\n'));
    const answers = (await client.untilClosed()).split(/HTTP\/1\.1 200 OK\r\n/).slice(1);
    expect(answers.map((answer) => answer.split('\r\n\r\n')[1])).toEqual(['1', '2', '3', '4', '5', '6']);
  });

  it('answers a request that arrives while another one is processed after that one', async () => {
    const { client, url, waiting } = await whileOneIsProcessed();
    await client.sendAll('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nquick');
    // When this has its answer, the server has read the second request too.
    await post(url, 'a');
    waiting.open();
    expect(await client.until('\r\n\r\n5')).toMatch(/\r\n\r\n4HTTP.*\r\n\r\n5$/s);
  });

  it.each([
    ['a byte more than was announced', 'x'],
    ['a malformed request', 'GET /get HTTP/1.1\r\nHost : a\r\n\r\n'],
    ['a request with a malformed body', 'POST /post HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n'],
    ['a request that is cut short', 'POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nx'],
  ])('answers a request before it refuses %s behind it', async (_, rest) => {
    const served: string[] = [];
    const begun = latch();
    const waiting = latch();
    const { port, url } = await start(async (request) => {
      served.push(decodeUtf8(request.body));
      if (request.body.length === 4) {
        begun.open();
        await waiting.opened;
      }
      return bodyLength(request);
    });
    const request = (body: string) => `POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
    const refused = /^HTTP\/1\.1 200 .*?\r\n\r\n\dHTTP\/1\.1 400 .*"bad-request"/s;
    const atOnce = connect(port);
    atOnce.end(`${request('one')}${rest}`);
    expect(await atOnce.untilClosed()).toMatch(refused);
    const later = connect(port);
    later.send(request('slow'));
    await begun.opened;
    later.end(rest);
    await post(url, 'a');
    waiting.open();
    expect(await later.untilClosed()).toMatch(refused);
    expect(served).toEqual(['one', 'slow', 'a']);
  });

  it('ends a connection with the answer after which the client wants no other, whatever else it sends', async () => {
    const { port } = await start();
    const client = connect(port);
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 1\r\n\r\nxx');
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 200 .*\r\n\r\n1$/s);
  });

  it('lets a client that goes on after its last request read the answer', async () => {
    const { port } = await start();
    const client = connect(port);
    client.pause();
    const more = 'x'.repeat(8 * 1024 * 1024);
    await client.sendAll(`POST /post HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: 1\r\n\r\nx${more}`);
    client.resume();
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 200 .*\r\n\r\n1$/s);
  });

  it('lets nothing follow an answer that has begun when the rest of its request is malformed', async () => {
    const { port } = await start();
    const client = connect(port);
    client.send('POST /nowhere HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n');
    await client.until('not-found');
    client.send('zz\r\n');
    expect((await client.untilClosed()).match(/HTTP\/1\.1 \d+/g)).toEqual(['HTTP/1.1 404']);
  });

  it.each([
    ['at once', (request: string) => ['', request]],
    ['in pieces', (request: string) => [request.slice(0, 30), request.slice(30, -1), request.slice(-1)]],
  ])('answers a client that ends its side behind its requests, sent %s', async (_, cut) => {
    const { port, url } = await start(async (request) => {
      if (decodeUtf8(request.body) !== 'quick') await ended.opened;
      return bodyLength(request);
    });
    let ended = latch();
    const length = 'Content-Length: 1\r\n';
    const requests = [
      `POST /post HTTP/1.1\r\nHost: a\r\n${length}\r\nx`,
      `POST /post HTTP/1.1\r\nHost: a\r\n${length}Connection: close\r\n\r\nx`,
      `POST /post HTTP/1.0\r\n${length}\r\nx`,
      `POST /post?a=1 HTTP/1.1\r\nHost: a\r\n${length}\r\nx`,
      'POST /post HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n',
      'GET /get HTTP/1.1\r\nHost: a\r\n\r\n',
      `POST /post HTTP/1.1\r\nHost: a\r\n${length}\r\nx`.repeat(3),
    ];
    for (const request of requests) {
      ended = latch();
      const client = connect(port);
      const pieces = cut(request);
      for (const piece of pieces.slice(0, -1)) {
        await client.sendAll(piece);
        await post(url, 'quick');
      }
      client.end(pieces.at(-1));
      // When this has its answer, the server has read all that the client says.
      await post(url, 'quick');
      ended.open();
      const answers = (await client.untilClosed()).match(/HTTP\/1\.1 200 OK/g);
      expect(answers, request).toHaveLength(request.split('HTTP/1').length - 1);
    }
  });

  it('begins a request only when the one before it is answered, however they arrive', async () => {
    const served: string[] = [];
    const { port } = await start(async (request) => {
      const body = decodeUtf8(request.body);
      served.push(`begin ${body}`);
      await new Promise((resolve) => setImmediate(resolve));
      served.push(`end ${body}`);
      return bodyLength(request);
    });
    const simple = (body: string, more = '') =>
      `POST /post HTTP/1.1\r\nHost: a\r\n${more}Content-Length: ${body.length}\r\n\r\n${body}`;
    const chunked = 'POST /post HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\nd\r\n0\r\n\r\n';
    const client = connect(port);
    client.send(simple('a'));
    client.send(`${simple('b')}${simple('c')}${chunked}`);
    client.send(simple('e', 'Connection: close\r\n'));
    expect((await client.untilClosed()).match(/200 OK/g)).toHaveLength(5);
    expect(served).toEqual(['a', 'b', 'c', 'd', 'e'].flatMap((body) => [`begin ${body}`, `end ${body}`]));
  });

  it('asks for the body of a request only after the answer to the one before it', async () => {
    const { port } = await start();
    const client = connect(port);
    const request = (more: string) => `POST /post HTTP/1.1\r\nHost: a\r\n${more}Content-Length: 1\r\n\r\nx`;
    client.send(request('') + request('Expect: 100-continue\r\nConnection: close\r\n'));
    expect(await client.untilClosed()).toMatch(
      /^HTTP\/1\.1 200 OK\r\n.*?\r\n\r\n1HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 200 OK\r\n.*?\r\n\r\n1$/s,
    );
  });

  it('reads no more than a little of what a client sends before it has its answer', async () => {
    const { client, url, waiting } = await whileOneIsProcessed();
    let isRead = false;
    // More than the system takes for a connection that nobody reads.
    const next = `GET /get HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(4_000)}\r\n\r\n`;
    void client.sendAll(next.repeat(8_000)).then(() => {
      isRead = true;
    });
    for (let i = 0; i < 100; i++) await post(url, 'a');
    expect(isRead).toBe(false);
    client.destroy();
    waiting.open();
  });

  it('serves no request that waits behind another one when the server closes', async () => {
    const waiting = latch();
    const begun = latch();
    const served: string[] = [];
    const { port, url, server } = await start(async (request) => {
      served.push(decodeUtf8(request.body));
      if (request.body.length === 4) {
        begun.open();
        await waiting.opened;
      }
      return bodyLength(request);
    });
    const client = connect(port);
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nslow');
    await begun.opened;
    await client.sendAll('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 5\r\n\r\nquick');
    // When this has its answer, the server has read the second request too.
    await post(url, 'a');
    const closed = server.close(60_000);
    waiting.open();
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 200 .*\r\nconnection: close\r\n.*\r\n\r\n4$/is);
    await closed;
    expect(served).toEqual(['slow', 'a']);
  });

  it('does not serve a request that crosses the end of its connection: the client sends it again', async () => {
    const served: string[] = [];
    const { port } = await start(
      (request) => {
        served.push(decodeUtf8(request.body));
        return bodyLength(request);
      },
      { idleTimeoutMs: 50, headersTimeoutMs: 50 },
    );
    const request = (body: string) => `POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
    const idle = connect(port, { allowHalfOpen: true });
    idle.send(request('before'));
    await idle.until('200 OK');
    const late = connect(port, { allowHalfOpen: true });
    for (const client of [idle, late]) {
      await client.untilEnded();
      client.end(request('crossing'));
      await client.closed;
    }
    expect(served).toEqual(['before']);
  });

  it('serves no more requests while their client reads no answers', async () => {
    let served = 0;
    const { port, url } = await start((request) => {
      if (request.body.length === 1) served++;
      return {
        status: 200,
        contentType: TEXT_CONTENT_TYPE,
        body: Buffer.alloc(1024 * 1024 * request.body.length),
      };
    });
    const client = connect(port);
    client.pause();
    const count = 100;
    for (let i = 0; i < count; i++) {
      await client.sendAll('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx');
      // When these have their answers, the server has read the request before them.
      await post(url, '');
      await post(url, '');
    }
    // The system takes some megabytes of what nobody reads.
    expect(served).toBeLessThan(count / 2);
    client.resume();
    await eventually('all are served', () => served === count || undefined);
  });
});
