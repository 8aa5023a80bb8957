import { type OutgoingHttpHeaders, request } from 'node:http';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { LargeWrites } from '../../../src/net/http/large-writes.ts';
import { HEADERS } from '../../../src/net/http/paths.ts';
import { buildJsonResponse, type Route } from '../../../src/net/http/route.ts';

/** Two of these fill the budget. */
const BODY = Buffer.alloc(1024 * 1024, 'abcdefg');
const CHUNKED = { 'transfer-encoding': 'chunked' };

async function waitUntil(isDone: () => boolean): Promise<void> {
  while (!isDone()) await nextTurn();
}

/** Starts a server that answers a write only when the test says so. */
async function start(connectionsMax = 100) {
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
  const server = new HttpServer({ routes, headers: {}, bodyTimeoutMs: 1_000, connectionsMax });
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
  return { handled, send, enqueue, waitForHandled };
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

  it('pass stalled uploads', async () => {
    const { handled, enqueue, waitForHandled } = await start();
    for (let i = 0; i < 2; i++) await enqueue('/write/stalled', { 'content-length': BODY.length }, 'x');
    await enqueue('/write/whole');
    vi.advanceTimersByTime(250);
    await waitForHandled(1);
    expect(handled[0]?.name).toBe('whole');
  });

  it('pass stuck writes, and are neither timed out nor evicted while they wait', async () => {
    const { handled, send, enqueue, waitForHandled } = await start(3);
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
