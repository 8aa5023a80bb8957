import { describe, expect, it } from 'vitest';
import { RaftError } from '../../../src/lib/errors.ts';
import { CONNECTIONS_MAX, DESCRIPTORS_RESERVED } from '../../../src/lib/limits.ts';
import { computeConnectionLimit, computeWatchLimit } from '../../../src/net/http/connection-limiter.ts';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { type Route, TEXT_CONTENT_TYPE } from '../../../src/net/http/route.ts';
import { latch } from '../../support/latch.ts';
import { BODY_BYTES_MAX, bodyLength, postServers } from '../../support/post-servers.ts';

describe.each([
  { name: 'the HTTP server of a node', frequent: {} },
  { name: 'the HTTP server of a node, on a path that clients call often', frequent: { isFrequent: true } },
] as const)('$name', ({ frequent }) => {
  /** Quick requests have short bodies, fixed headers, and are not cancelled. */
  const itWithNode = 'isFrequent' in frequent ? () => {} : it;
  const { start, connect, post, servers, clients } = postServers(frequent);

  it('listens on loopback alone unless it is told otherwise', async () => {
    const server = new HttpServer({ routes: [], headers: {} });
    servers.push(server);
    expect(await server.listen({ port: 0 })).toMatchObject({ host: '127.0.0.1' });
  });

  it('says in one sentence that a port is in use', async () => {
    const { port } = await start();
    const second = new HttpServer({ routes: [], headers: {} });
    await expect(second.listen({ port })).rejects.toMatchObject({
      code: 'address-in-use',
      message: `Another process is already listening on 127.0.0.1:${port}.`,
      suggestions: [expect.stringContaining(`:${port}`), expect.any(String)],
    });
  });

  it('says that an address is none of this machine', async () => {
    const server = new HttpServer({ routes: [], headers: {} });
    await expect(server.listen({ host: '192.0.2.1', port: 0 })).rejects.toMatchObject({
      code: 'cannot-create',
    });
  });

  it('hands whole bodies to its routes, up to the limit and in pieces', async () => {
    const { port, url } = await start();
    expect(await (await post(url, 'x'.repeat(BODY_BYTES_MAX))).text()).toBe('1000');
    const client = connect(port);
    client.send(
      'POST /post HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nConnection: close\r\n\r\n3\r\nabc\r\n',
    );
    client.send('4\r\ndefg\r\n0\r\n\r\n');
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 200 OK\r\n.*\r\n\r\n7$/s);
  });

  it('sends its own headers with every response but those to POST, which are many', async () => {
    const { url } = await start();
    expect((await fetch(`${url}/nowhere`)).headers.get('x-node')).toBe('one');
    expect((await post(url, 'a')).headers.get('x-node')).toBe(null);
  });

  it.each([
    ['a tunnel', 'CONNECT a:1 HTTP/1.1\r\nHost: a\r\n\r\n', 405, 'not supported'],
    ['an expectation that it cannot meet', 'GET /get HTTP/1.1\r\nHost: a\r\nExpect: luck\r\n', 417, '100-continue'],
    ['a request without a host', 'GET /get HTTP/1.1\r\n', 400, 'Host header'],
    ['a request for two hosts', 'POST /post HTTP/1.1\r\nHost: a\r\nHost: b\r\n', 400, 'Host header'],
  ])('says what is wrong with %s', async (_, head, status, words) => {
    const { port } = await start();
    const client = connect(port);
    client.send(`${head.trimEnd()}\r\nConnection: close\r\n\r\n`);
    const said = await client.untilClosed();
    expect(said).toMatch(new RegExp(`^HTTP/1.1 ${status} `));
    expect(said).toContain(words);
  });

  it('refuses a body in a coding that it does not know', async () => {
    const { port } = await start();
    const client = connect(port);
    client.end('POST /post HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: gzip, chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n');
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 501 .*"unsupported"/s);
  });

  it('refuses a body that is announced to be too long before it comes', async () => {
    const { port } = await start();
    const client = connect(port);
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 1001\r\n\r\n');
    expect(await client.until('too-large')).toMatch(/^HTTP\/1\.1 413 /);
  });

  it('does not ask for a body that is too long of a client that waits to be asked', async () => {
    const { port } = await start();
    const head = 'POST /post HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\n';
    const tooLong = connect(port);
    tooLong.send(`${head}Content-Length: 1001\r\n\r\n`);
    expect(await tooLong.until('too-large')).toMatch(/^HTTP\/1\.1 413 /);
    const fitting = connect(port);
    fitting.send(`${head}Content-Length: 3\r\nConnection: close\r\n\r\n`);
    await fitting.until('HTTP/1.1 100 Continue');
    fitting.send('abc');
    expect(await fitting.untilClosed()).toContain('HTTP/1.1 200 OK');
  });

  it('refuses a body that turns out to be too long, and the client still reads the answer', async () => {
    const { url } = await start();
    const body = new ReadableStream({
      start(stream) {
        for (let i = 0; i < 50; i++) stream.enqueue(new Uint8Array(BODY_BYTES_MAX));
        stream.close();
      },
    });
    const response = await fetch(`${url}/post`, { method: 'POST', body, duplex: 'half' });
    expect(response.status).toBe(413);
    expect(await response.json()).toMatchObject({
      error: { code: 'too-large', message: expect.any(String) },
    });
  });

  it('lets a client that closes after one request send all of a refused body, so that the answer is not lost', async () => {
    const { port } = await start();
    const client = connect(port);
    const body = 'x'.repeat(8 * 1024 * 1024);
    client.pause();
    await client.sendAll(
      `POST /post HTTP/1.1\r\nHost: a\r\nConnection: close\r\nContent-Length: ${body.length}\r\n\r\n${body}`,
    );
    client.resume();
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 413 .*too-large/s);
  });

  it('answers unknown paths and wrong methods in JSON', async () => {
    const { url } = await start();
    const nowhere = await fetch(`${url}/nowhere?x=1`);
    expect(nowhere.status).toBe(404);
    expect(await nowhere.json()).toMatchObject({ error: { code: 'not-found' } });
    const wrong = await fetch(`${url}/post`, { method: 'DELETE' });
    expect(wrong.status).toBe(405);
    expect(wrong.headers.get('allow')).toBe('POST');
    expect(await wrong.json()).toMatchObject({ error: { code: 'method-not-allowed' } });
  });

  it('answers 503 to what it does not serve yet, because a 404 would mean another protocol', async () => {
    const server = new HttpServer({ routes: [], headers: {} });
    servers.push(server);
    const { port } = await server.listen({ port: 0 });
    expect((await fetch(`http://127.0.0.1:${port}/raft/prevote`)).status).toBe(503);
  });

  it('answers HEAD like GET, without the body', async () => {
    const { url } = await start(() => ({ status: 200, contentType: TEXT_CONTENT_TYPE, body: 'hello' }));
    const response = await fetch(`${url}/get`, { method: 'HEAD' });
    expect(response.status).toBe(200);
    expect(response.headers.get('content-length')).toBe('5');
    expect(await response.text()).toBe('');
  });

  it('refuses what a web page sends, on every path', async () => {
    const { url } = await start();
    for (const path of ['/post', '/get', '/nowhere']) {
      const response = await fetch(`${url}${path}`, {
        method: 'POST',
        headers: { origin: 'http://evil.example' },
      });
      expect(response.status).toBe(403);
      expect(await response.json()).toMatchObject({ error: { code: 'not-permitted' } });
    }
  });

  it('turns an error that a route throws into its status and its body', async () => {
    const { url } = await start(async () => {
      throw new RaftError('no-leader', 'Nobody leads.', {
        suggestions: ['wait'],
        leader: { id: '7', url: 'http://x' },
      });
    });
    const response = await post(url, '');
    expect(response.status).toBe(503);
    expect(await response.json()).toEqual({
      error: {
        code: 'no-leader',
        message: 'Nobody leads.',
        suggestions: ['wait'],
        leader: { id: '7', url: 'http://x' },
      },
    });
  });

  it('answers 500 for what nobody foresaw, keeps its insides to its own log, and lives on', async () => {
    const warnings: string[] = [];
    const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
    const { url } = await start(
      () => {
        throw new TypeError('the inside');
      },
      { logger },
    );
    for (let i = 0; i < 2; i++) {
      const response = await post(url, '');
      expect(response.status).toBe(500);
      expect(await response.text()).not.toContain('the inside');
    }
    expect(warnings).toEqual([expect.stringContaining('the inside'), expect.stringContaining('the inside')]);
  });

  it('ends a connection whose client sends its headers too slowly', async () => {
    const { port } = await start(bodyLength, { headersTimeoutMs: 100, bodyTimeoutMs: 100 });
    const client = connect(port);
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nX-Slow');
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 408 /);
  });

  it('ends a connection whose client sends its body too slowly', async () => {
    const { port } = await start(bodyLength, { headersTimeoutMs: 100, bodyTimeoutMs: 100 });
    const client = connect(port);
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 10\r\n\r\nabc');
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 408 /);
  });

  it('ends a connection that has had no request for long, but not one that waits for its answer', async () => {
    const idle: { closed?: Promise<void> } = {};
    const { port } = await start(
      async (request) => {
        if (request.body.length === 4) await idle.closed;
        return bodyLength(request);
      },
      { idleTimeoutMs: 100 },
    );
    const client = connect(port);
    idle.closed = client.closed;
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc');
    const waiting = connect(port);
    waiting.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 4\r\n\r\nwait');
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 200 .*\r\n\r\n3$/s);
    expect(await waiting.until('\r\n\r\n4')).toMatch(/^HTTP\/1\.1 200 /);
  });

  it('ends a connection whose client takes nothing of its answer', async () => {
    const length = 64 * 1024 * 1024;
    let cutOff = latch();
    const { port } = await start(() => ({ status: 200, contentType: TEXT_CONTENT_TYPE, body: Buffer.alloc(length) }), {
      logger: {
        info: (message) => message.includes('did not read its response') && cutOff.open(),
        warn: () => {},
      },
      headersTimeoutMs: 100,
      bodyTimeoutMs: 100,
    });
    for (const request of ['GET /get HTTP/1.1\r\n', 'POST /post HTTP/1.1\r\nContent-Length: 0\r\n']) {
      cutOff = latch();
      const client = connect(port);
      client.pause();
      client.send(`${request}Host: a\r\n\r\n`);
      await cutOff.opened;
      client.resume();
      expect((await client.untilClosed()).length).toBeLessThan(length);
    }
  });

  itWithNode('refuses bodies that are too long together, and takes them again once there is room', async () => {
    let release: () => void = () => {};
    let begun: () => void = () => {};
    const handling = new Promise<void>((resolve) => {
      begun = resolve;
    });
    const { port, url } = await start(
      async (request) => {
        if (request.body.length === 800) {
          begun();
          await new Promise<void>((resolve) => {
            release = resolve;
          });
        }
        return bodyLength(request);
      },
      { bodiesBytesMax: 1_000 },
    );
    const client = connect(port);
    client.send(`POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 800\r\n\r\n${'x'.repeat(800)}`);
    await handling;
    const refused = await post(url, 'x'.repeat(201));
    expect(refused.status).toBe(503);
    expect(await refused.json()).toMatchObject({ error: { code: 'too-many' } });
    expect(await (await post(url, 'x'.repeat(200))).text()).toBe('200');
    release();
    await client.until('800');
    expect(await (await post(url, 'x'.repeat(1_000))).text()).toBe('1000');
  });

  itWithNode('cuts the upload off that has stalled the longest for one that comes in', async () => {
    const { port, url } = await start(bodyLength, { bodiesBytesMax: 1_000 });
    const head = 'POST /post HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 500\r\n\r\n';
    const uploads = [connect(port), connect(port)];
    for (const upload of uploads) {
      upload.send(head);
      await upload.until('100 Continue');
      upload.send('x'.repeat(499));
    }
    expect(await (await post(url, 'x'.repeat(500))).text()).toBe('500');
    const [first, second] = uploads;
    expect(await first?.until('too-many')).toContain('HTTP/1.1 503 ');
    second?.send('x');
    expect(await second?.until('HTTP/1.1 200 OK')).not.toContain('too-many');
  });

  it('gives each path room of its own for bodies', async () => {
    const server = new HttpServer({ routes: [], headers: {}, bodiesBytesMax: 1_000 });
    servers.push(server);
    let handling: () => void = () => {};
    const isHandling = new Promise<void>((resolve) => {
      handling = resolve;
    });
    const hang = () => {
      handling();
      return new Promise<never>(() => {});
    };
    server.serve(
      [
        { method: 'POST', path: '/clients', role: null, cost: { kind: 'control' }, bodyBytesMax: 1_000, handle: hang },
        {
          method: 'POST',
          path: '/peers',
          role: null,
          cost: { kind: 'control' },
          bodyBytesMax: 1_000,
          handle: bodyLength,
        },
      ],
      {},
    );
    const { port } = await server.listen({ port: 0 });
    connect(port).send(`POST /clients HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n${'x'.repeat(1_000)}`);
    await isHandling;
    const send = (path: string) => fetch(`http://127.0.0.1:${port}${path}`, { method: 'POST', body: 'x' });
    expect((await send('/clients')).status).toBe(503);
    expect((await send('/peers')).status).toBe(200);
  });

  it('closes the connection that has been idle the longest for a new one, and logs that once', async () => {
    const warnings: string[] = [];
    const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
    let answer: () => void = () => {};
    const handle: Route['handle'] = (request) =>
      request.query.has('wait')
        ? new Promise((resolve) => {
            answer = () => resolve(bodyLength(request));
          })
        : bodyLength(request);
    const { port } = await start(handle, { connectionsMax: 4, logger });
    const get = (target: string) => `GET ${target} HTTP/1.1\r\nHost: a\r\n\r\n`;
    const busy = connect(port);
    busy.send(get('/get?wait'));
    const first = connect(port);
    const halfSent = connect(port);
    halfSent.send('GET /get HTTP/1.1\r\nHost: a\r\nX-Slow');
    const second = connect(port);
    for (const each of [first, second]) {
      each.send(get('/get'));
      await each.until('200 OK');
    }
    for (const closed of [halfSent, first, second]) {
      const next = connect(port);
      next.send(get('/get'));
      await next.until('200 OK');
      await closed.closed;
    }
    answer();
    await busy.until('200 OK');
    expect(warnings).toEqual([expect.stringContaining('limit reached: 4 connections')]);
  });

  it('keeps the connections of peers, however many clients come', async () => {
    const server = new HttpServer({ routes: [], headers: {}, connectionsMax: 3 });
    servers.push(server);
    const route = {
      method: 'GET',
      role: null,
      cost: { kind: 'control' },
      bodyBytesMax: 0,
      handle: bodyLength,
    } as const;
    server.serve(
      [
        { ...route, path: '/peer', isForPeers: true },
        { ...route, path: '/client' },
      ],
      {},
    );
    const { port } = await server.listen({ port: 0 });
    const get = (path: string) => `GET ${path} HTTP/1.1\r\nHost: a\r\n\r\n`;
    const peer = connect(port);
    peer.send(get('/peer'));
    await peer.until('200 OK');
    for (let round = 0; round < 5; round++) {
      const client = connect(port);
      client.send(get('/client'));
      await client.until('200 OK');
    }
    peer.send(get('/nothing'));
    await peer.until('404 Not Found');
  });

  itWithNode('lives on where an answer cannot be sent, and where not even the error can', async () => {
    const answer = { status: 200, contentType: TEXT_CONTENT_TYPE, body: '', headers: { 'x-bad': 'a\nb' } };
    const { url, server } = await start(() => answer);
    expect((await post(url, '')).status).toBe(500);
    server.serve([], { 'x-bad': '\u2603' });
    await expect(fetch(url)).rejects.toThrow();
    server.serve([], {});
    expect((await post(url, '')).status).toBe(404);
  });

  it('takes a target that is a whole URL, as proxies write it', async () => {
    const { port } = await start((request) => ({
      status: 200,
      contentType: TEXT_CONTENT_TYPE,
      body: String(request.query),
    }));
    const client = connect(port);
    client.send('GET http://a:1/get?x=1 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n');
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 200 .*\r\n\r\nx=1$/s);
  });

  it('ends a connection on which no HTTP is spoken, and one with endless headers', async () => {
    const { port } = await start();
    const garbage = connect(port);
    garbage.send('\x16\x03\x01 not HTTP\r\n\r\n');
    expect(await garbage.untilClosed()).toMatch(/^HTTP\/1\.1 400 .*"bad-request"/s);
    const endless = connect(port);
    endless.send(`GET /get HTTP/1.1\r\nX: ${'x'.repeat(100_000)}`);
    expect(await endless.untilClosed()).toMatch(/^HTTP\/1\.1 431 /);
  });

  it.each(['A: b\r', 'A: \r', 'A\r: b', 'A: b\nB: c'])('names the likely fault of the header %j', async (header) => {
    const client = connect((await start()).port);
    client.send(`GET /get HTTP/1.1\r\nHost: a\r\n${header}\r\n\r\n`);
    expect(await client.untilClosed()).toMatch(/^HTTP\/1\.1 400 .*carriage return in a header/s);
  });

  itWithNode('tells a route that the connection is broken', async () => {
    let aborted: Promise<void> | undefined;
    const handled = new Promise<void>((resolve) => {
      void start((request) => {
        aborted = new Promise((gone) => request.signal.addEventListener('abort', () => gone()));
        resolve();
        return new Promise(() => {});
      }).then(({ port }) => connect(port).send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n'));
    });
    await handled;
    for (const client of clients) client.reset();
    await aborted;
  });

  it('keeps a connection open from one request to the next, without end', async () => {
    const { port } = await start();
    const client = connect(port);
    for (let i = 1; i <= 200; i++) {
      client.send(`POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nX-Count: ${i}\r\n\r\nabc`);
    }
    client.send('POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\nConnection: close\r\n\r\n');
    const answers = (await client.untilClosed()).match(/HTTP\/1\.1 200 OK/g);
    expect(answers).toHaveLength(201);
  });

  it('closes at once where connections are idle, and after its grace where one waits', async () => {
    const idle = await start();
    await post(idle.url, 'a');
    await idle.server.close(60_000);
    let begun: () => void = () => {};
    const waiting = await start(() => {
      begun();
      return new Promise(() => {});
    });
    const started = new Promise<void>((resolve) => {
      begun = resolve;
    });
    const response = post(waiting.url, 'a');
    await started;
    await Promise.all([expect(response).rejects.toThrow(), waiting.server.close(50)]);
  });
});

describe('the number of connections', () => {
  it('leaves descriptors to the log, whatever the process may open', () => {
    expect(computeConnectionLimit(1_024)).toBe(1_024 - DESCRIPTORS_RESERVED);
    expect(computeConnectionLimit(1_000_000)).toBe(CONNECTIONS_MAX);
    expect(computeConnectionLimit(Number.POSITIVE_INFINITY)).toBe(CONNECTIONS_MAX);
    expect(computeConnectionLimit(64)).toBe(1);
  });

  it('is limited by what this process may open', () => {
    expect(computeConnectionLimit()).toBeGreaterThan(0);
    expect(computeConnectionLimit()).toBeLessThanOrEqual(CONNECTIONS_MAX);
  });
});

it('watches leave connections for other requests', () => {
  expect([1, 128, 384, 896, 5_000, CONNECTIONS_MAX].map(computeWatchLimit)).toEqual([0, 112, 256, 448, 3_000, 4_096]);
});
