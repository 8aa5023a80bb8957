import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { type OutgoingHttpHeaders, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectSecurely } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { PENDING_BODIES_BYTES_MAX } from '../../../src/lib/limits.ts';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { LargeWrites } from '../../../src/net/http/large-writes.ts';
import { HEADERS } from '../../../src/net/http/paths.ts';
import { buildJsonResponse, type Route } from '../../../src/net/http/route.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';

/** Two of these fill the budget. */
const BODY = Buffer.alloc(1024 * 1024, 'abcdefg');
const CHUNKED = { 'transfer-encoding': 'chunked' };

async function waitUntil(isDone: () => boolean): Promise<void> {
  while (!isDone()) await nextTurn();
}

async function createCertificate(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'raft-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const authority = await CertificateAuthority.create(directory);
  return authority.issueFile('peer', { name: '1', role: 'peer', hosts: [], days: 90 });
}

/** Starts a server that answers a write only when the test says so. */
async function start({ connectionsMax = 100, hasTls = false } = {}) {
  const file = hasTls ? await createCertificate() : undefined;
  const pem = file && (await readFile(file));
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  const add = vi.spyOn(LargeWrites.prototype, 'add');
  const handled: { name: string | undefined; answer(): void }[] = [];
  const route: Route = {
    method: 'PUT',
    path: '/write/',
    role: 'write',
    cost: { kind: 'write' },
    bodyBytesMax: BODY.length,
    handle: ({ rest, body }) =>
      new Promise((resolve) => {
        handled.push({ name: rest, answer: () => resolve(buildJsonResponse(BODY.equals(body) ? 200 : 400, {})) });
      }),
  };
  const routes: Route[] = [route, { ...route, path: '/peer/', cost: { kind: 'control' } }];
  const tls = file === undefined ? undefined : { credentials: new Credentials([file]), acceptsPlain: true };
  const onBodyError = vi.fn();
  const server = new HttpServer({ routes, headers: {}, bodyTimeoutMs: 1_000, connectionsMax, tls, onBodyError });
  const address = await server.listen({ port: 0 });
  onTestFinished(() => {
    vi.useRealTimers();
    add.mockRestore();
    return server.close(0);
  });
  const send = (path: string, headers: OutgoingHttpHeaders = {}, body: Buffer | string = BODY) =>
    new Promise((resolve) => {
      request({ ...address, method: 'PUT', path, headers, agent: false }, (response) =>
        resolve(response.resume().statusCode),
      )
        .on('error', resolve)
        .end(body);
    });
  const enqueue = async (...write: Parameters<typeof send>) => {
    const count = add.mock.calls.length;
    const status = send(...write);
    await waitUntil(() => add.mock.calls.length > count);
    return { status };
  };
  const waitForHandled = (count: number) => waitUntil(() => handled.length >= count);
  const open = async () => {
    const socket = pem
      ? connectSecurely({ ...address, key: pem, cert: pem, ca: pem, checkServerIdentity: () => undefined })
      : connect(address);
    onTestFinished(() => void socket.destroy());
    await once(socket, hasTls ? 'secureConnect' : 'connect');
    return socket.on('error', () => {});
  };
  const waitForAdded = (count: number) => waitUntil(() => add.mock.calls.length >= count);
  return { handled, send, enqueue, open, onBodyError, waitForAdded, waitForHandled };
}

describe('large writes', () => {
  it.each([{}, CHUNKED])('start as others finish, taking turns by client, with %o', async (headers) => {
    const { handled, enqueue, waitForHandled } = await start();
    for (const client of 'aaaaab') await enqueue(`/write/${client}`, { ...headers, [HEADERS.client]: client });
    for (let answered = 0; answered <= 4; answered++) {
      await waitForHandled(answered + 2);
      expect(handled).toHaveLength(answered + 2);
      handled[answered]?.answer();
    }
    expect(handled.map(({ name }) => name).join('')).toBe('aaabaa');
  });

  it('do not hold back small writes, forwarded writes or peers', async () => {
    const { handled, send, enqueue, waitForHandled } = await start();
    for (let i = 0; i < 4; i++) await enqueue('/write/large');
    void send('/write/small', CHUNKED, 'x');
    void send('/write/forwarded', { [HEADERS.forwarded]: '1' });
    void send('/peer/peer');
    await waitForHandled(5);
    expect(handled.map(({ name }) => name).sort()).toEqual(['forwarded', 'large', 'large', 'peer', 'small']);
  });

  it('do not all start while they share a slow link, but pass those that stall', async () => {
    vi.useFakeTimers();
    onTestFinished(() => void vi.useRealTimers());
    const gate = new LargeWrites({ markBusy: () => {}, markIdle: () => {} });
    const started: { bytesRead: number }[] = [];
    for (let i = 0; i < 200; i++) {
      const socket = { bytesRead: 0 } as Socket;
      gate.add({ socket, client: 'a', bytesMax: BODY.length, startReading: () => started.push(socket) });
    }
    for (let step = 0; step < 10; step++) {
      await vi.advanceTimersByTimeAsync(100);
      for (const socket of started) socket.bytesRead += 20_000;
    }
    expect(started.length * BODY.length).toBeLessThan(PENDING_BODIES_BYTES_MAX / 2);

    await vi.advanceTimersByTimeAsync(2_000);
    expect(started).toHaveLength(200);
  });

  it('pass stuck writes, and are neither timed out nor evicted while they wait', async () => {
    const { handled, send, enqueue, waitForHandled } = await start({ connectionsMax: 3 });
    for (let i = 0; i < 2; i++) await enqueue('/write/stuck');
    await waitForHandled(2);
    const { status } = await enqueue('/write/waiting');
    expect(await send('/excess', {}, '')).toBeInstanceOf(Error);
    vi.advanceTimersByTime(2_000);
    await waitForHandled(3);
    handled[2]?.answer();
    expect(await status).toBe(200);
  });
});

describe.each(
  [false, true].flatMap((hasTls) => ['length', 'chunked', 'expect'].map((framing) => ({ hasTls, framing }))),
)('a large write, with %o', ({ hasTls, framing }) => {
  function format(name: string, bytes = BODY.length): string {
    const head = `PUT /write/${name} HTTP/1.1\r\nhost: localhost\r\n`;
    const body = BODY.toString('latin1', 0, bytes);
    if (framing === 'chunked')
      return `${head}transfer-encoding: chunked\r\n\r\n${bytes.toString(16)}\r\n${body}\r\n0\r\n\r\n`;
    return `${head}${framing === 'expect' ? 'expect: 100-continue\r\n' : ''}content-length: ${bytes}\r\n\r\n${body}`;
  }

  it.each([70_000, BODY.length])('is refused if its caller closed while %i bytes waited', async (bytes) => {
    const { handled, enqueue, open, onBodyError, waitForAdded, waitForHandled } = await start({ hasTls });
    for (let i = 0; i < 2; i++) await enqueue('/write/busy');
    await waitForHandled(2);
    const response = text((await open()).end(format('abandoned', bytes)));
    await waitForAdded(3);
    handled[0]?.answer();
    await waitUntil(() => handled.length > 2 || onBodyError.mock.calls.length > 0);
    expect(handled).toHaveLength(2);
    expect(await response).toContain('too-many');
    await enqueue('/write/next');
    await waitForHandled(3);
  });

  it('is served after a half-close if it did not wait', async () => {
    const { handled, open, waitForHandled } = await start({ hasTls });
    const response = text((await open()).end(format('whole')));
    await waitForHandled(1);
    handled[0]?.answer();
    expect(await response).toContain('200 OK');
  });

  it.each([1_000, 70_000])('passes uploads that stall or trickle after %i bytes', async (bytes) => {
    const { handled, open } = await start({ hasTls });
    const sockets = await Promise.all(Array.from({ length: 10 }, open));
    for (const socket of sockets) socket.write(format('slow').slice(0, bytes));
    const whole = await open();
    whole.write(format('whole'));
    await waitUntil(() => {
      for (const socket of sockets.slice(5)) socket.write('x');
      return handled.length > 0;
    });
    expect(handled[0]?.name).toBe('whole');
  });

  it('waits again if slow uploads finish together', async () => {
    const { handled, open, waitForHandled } = await start({ hasTls });
    const sockets = await Promise.all(Array.from({ length: 5 }, open));
    const waitToHandle = vi.spyOn(LargeWrites.prototype, 'waitToHandle');
    onTestFinished(() => waitToHandle.mockRestore());
    const recordArrival = vi.spyOn(LargeWrites.prototype, 'recordArrival');
    onTestFinished(() => recordArrival.mockRestore());
    for (const socket of sockets) socket.write(format('slow').slice(0, 70_000));
    await waitUntil(() => new Set(recordArrival.mock.calls.map(([write]) => write)).size === 5);
    for (const socket of sockets) socket.write(format('slow').slice(70_000));
    await waitUntil(() => waitToHandle.mock.calls.length === 5);
    for (let answered = 0; answered <= 3; answered++) {
      await waitForHandled(answered + 2);
      expect(handled).toHaveLength(answered + 2);
      handled[answered]?.answer();
    }
  });
});
