// Runs the stores of examples/express under express-session and express-rate-limit, against a real node.

import { spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import express, { type Express, type Request, type RequestHandler } from 'express';
import { type AugmentedRequest, type Options, rateLimit } from 'express-rate-limit';
import session, { type CookieOptions } from 'express-session';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { RaftRateLimitStore } from '../../../examples/express/rate-limit-store.ts';
import { RaftSessionStore } from '../../../examples/express/session-store.ts';
import { createClient, type RaftClient, startNode } from '../../../src/index.ts';
import { eventually } from '../../support/eventually.ts';
import { latch } from '../../support/latch.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from '../commands/runner.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

const dataDir = temporaryDirectory(afterAll);
let node: Awaited<ReturnType<typeof startNode>>;
let client: RaftClient;

beforeAll(async () => {
  node = await startNode({ dataDir, listen: '127.0.0.1:0' });
  await node.ready({ timeoutMs: 60_000 });
  client = createClient({ servers: node.url, timeoutMs: 60_000 });
});

afterAll(async () => {
  client.close();
  await node.stop();
});

const repeat = <T>(length: number, run: (position: number) => Promise<T>) =>
  Promise.all(Array.from({ length }, (_, position) => run(position)));

/** Reads the entire response, because express-session holds back its last byte until the store has answered. */
async function send(url: string, cookie = '', init: RequestInit = {}) {
  const response = await fetch(url, { ...init, headers: { cookie } });
  const newCookie = response.headers.getSetCookie()[0]?.split(';')[0];
  return { status: response.status, text: await response.text(), cookie: newCookie };
}

async function listen(app: Express): Promise<string> {
  const server = app.listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Runs `action`, and lists the entries that it has added to the log. */
async function listNewEntries(action: () => Promise<unknown>) {
  const { index: before } = await client.put('mark', '');
  await action();
  const { index: after } = await client.put('mark', '');
  const { stdout, stderr, code } = await raft(['log', 'export', dataDir, '--format', 'ndjson']);
  expect(code, stderr).toBe(0);
  const rows = stdout.trim().split('\n');
  const entries = rows.map((row): { index: string; op: string; key: string; offset: number } => JSON.parse(row));
  // The column `size` leaves out the entry's frame.
  return entries
    .map((entry, position) => ({ ...entry, bytes: Number(entries[position + 1]?.offset) - entry.offset }))
    .filter(({ index }) => Number(index) > before && Number(index) < after);
}

describe('the session store', () => {
  /** A request to `/together/…` reads its session, and then waits until another one has read the same session. */
  async function startSessions(prefix: string, cookie: CookieOptions = { maxAge: HOUR_MS }) {
    const store = new RaftSessionStore(client, prefix);
    const waiting = new Map<string, () => void>();
    const meet: RequestHandler = ({ sessionID }, _response, next) => {
      const resumeOther = waiting.get(sessionID);
      if (resumeOther === undefined) return void waiting.set(sessionID, next);
      resumeOther();
      next();
    };
    const routes = express.Router();
    routes.get('/read', (request, response) => void response.send(request.session.user ?? 'nobody'));
    routes.get('/write/:user', (request, response) => {
      request.session.user = request.params.user;
      response.send(request.sessionID);
    });
    routes.get('/expire/:atMs', (request, response) => {
      request.session.cookie.expires = new Date(Number(request.params.atMs));
      if ('save' in request.query) request.session.save((error) => response.sendStatus(error ? 500 : 200));
      else response.sendStatus(200);
    });
    routes.get('/save', (request, response) => {
      // Before the response ends, which would store the session again.
      request.session.save(() => store.get(request.sessionID, (_, data) => response.send(data?.user ?? 'nobody')));
    });
    routes.get('/sign-out', (request, response) => {
      request.session.destroy((error) => response.sendStatus(error ? 500 : 200));
    });
    const middleware = session({ store, secret: 'test', resave: false, saveUninitialized: false, cookie });
    const url = await listen(express().use(middleware).use('/together', meet, routes).use(routes));
    const signIn = async (user = 'ann') => {
      const { cookie, text: id } = await send(`${url}/write/${user}`);
      const visit = (path: string) => send(url + path, cookie);
      return {
        id,
        key: prefix + hash('sha256', id, 'base64url'),
        visit,
        read: async () => (await visit('/read')).text,
      };
    };
    return { store, signIn };
  }

  it('keeps 30 sign-outs beside 30 requests', async () => {
    const { signIn } = await startSessions('sign-outs/');
    const users = await repeat(30, async () => {
      const { visit, read } = await signIn();
      const [request, signOut] = await Promise.all([visit('/together/read'), visit('/together/sign-out')]);
      expect([request.text, signOut.status]).toEqual(['ann', 200]);
      return read();
    });
    expect(users).toEqual(Array(30).fill('nobody'));
    expect((await client.list('sign-outs/')).size).toBe(0);
  });

  it('loses none of 30 writes beside requests that change nothing', async () => {
    const { signIn } = await startSessions('writes/');
    const users = await repeat(30, async () => {
      const { visit, read } = await signIn();
      const [request] = await Promise.all([visit('/together/read'), visit('/together/write/bob')]);
      expect(request.text).toBe('ann');
      return read();
    });
    expect(users).toEqual(Array(30).fill('bob'));
  });

  it('extends a session of 1 KB with one log entry of under 300 bytes', async () => {
    const { key, read } = await (await startSessions('sessions/')).signIn('a'.repeat(1_024));
    await client.touch(key, { ttlMs: HOUR_MS / 2 });
    const startMs = Date.now();

    const entries = await listNewEntries(async () => expect(await read()).toHaveLength(1_024));

    expect(entries).toMatchObject([{ op: 'touch', key }]);
    expect(entries[0]?.bytes).toBeLessThan(300);
    // express-session measures `maxAge` against the clock once more, and so may lose a moment.
    expect((await client.getItem(key))?.expiresAtMs).toBeGreaterThan(startMs + 0.75 * HOUR_MS);
  });

  it.for([
    { name: 'no expiry', cookie: {}, lifetimeMs: DAY_MS },
    { name: 'an expiry beyond the longest TTL', cookie: { maxAge: 400 * DAY_MS }, lifetimeMs: 400 * DAY_MS },
  ])('gives a deadline to a session whose cookie has $name', async ({ cookie, lifetimeMs }) => {
    const { key, read } = await (await startSessions('lifetimes/', cookie)).signIn();
    const readHoursLeft = async () => (Number((await client.getItem(key))?.expiresAtMs) - Date.now()) / HOUR_MS;
    expect(await readHoursLeft()).toBeCloseTo(lifetimeMs / HOUR_MS, 0);
    await client.touch(key, { ttlMs: HOUR_MS });
    expect(await read()).toBe('ann');
    expect(await readHoursLeft()).toBeCloseTo(lifetimeMs / HOUR_MS, 0);
  });

  it.for(['', '?save'])('expires a session whose cookie has expired, at /expire%s', async (query) => {
    const { signIn } = await startSessions('expired/');
    for (const atMs of [Date.now() - 1, 0]) {
      const { key, visit, read } = await signIn();
      expect((await visit(`/expire/${atMs}${query}`)).status).toBe(200);
      await eventually('the session expires', async () => (await client.get(key)) === undefined);
      expect(await read()).toBe('nobody');
    }
  });

  it('keeps a session that a handler saves after its stored expiry', async () => {
    const { key, visit, read } = await (await startSessions('saved/')).signIn();
    // This is what remains after hours of requests that only call `touch`.
    const { cookie, user } = JSON.parse((await client.get(key)) ?? '');
    await client.put(key, JSON.stringify({ user, cookie: { ...cookie, expires: new Date(0) } }), { keepTtl: true });

    expect([(await visit('/save')).text, await read()]).toEqual(['ann', 'ann']);
    expect((await client.getItem(key))?.expiresAtMs).toBeGreaterThan(Date.now() + 0.75 * HOUR_MS);
  });

  it("does not store a session's ID", async () => {
    const { id } = await (await startSessions('secret/')).signIn();
    const items = [...(await client.list('secret/'))];
    expect(items).toHaveLength(1);
    expect(JSON.stringify(items)).not.toContain(id);
  });

  it('fails a request, rather than signing the user out, if the session cannot be read', async () => {
    const { key, visit } = await (await startSessions('unreadable/')).signIn();
    await client.put(key, '{');
    expect((await visit('/read')).status).toBe(500);
  });

  it('counts, lists and clears more than 10,000 sessions, and nothing else', async () => {
    const { store, signIn } = await startSessions('many/');
    const { read } = await signIn();
    await repeat(3, (batch) => {
      const keys = Array.from({ length: 3_400 }, (_, position) => `many/${batch}-${position}`);
      return client.transaction({ changes: keys.map((key) => ({ op: 'put', key, value: '{}' })) });
    });
    await client.put('many-others', '');
    expect(await promisify(store.length.bind(store))()).toBe(10_201);
    expect(await promisify(store.all.bind(store))()).toHaveLength(10_201);

    await promisify(store.clear.bind(store))();

    expect([...(await client.list('many')).keys()]).toEqual(['many-others']);
    expect(await read()).toBe('nobody');
  });
});

describe('the rate-limit store', () => {
  /** express-rate-limit only logs what its validations find, so any message fails the test. */
  function createLimiter(prefix: string, options: Partial<Options>) {
    const logger = { error: vi.fn(), warn: vi.fn() };
    onTestFinished(() => expect([...logger.error.mock.calls, ...logger.warn.mock.calls]).toEqual([]));
    const store = new RaftRateLimitStore(client, prefix);
    const limiter = rateLimit({ store, logger, standardHeaders: 'draft-8', handler: report, ...options });
    return { store, limiter, key: `${prefix}127.0.0.1` };
  }

  function report(request: Request, response: express.Response) {
    const { used, limit, resetTime } = (request as AugmentedRequest).rateLimit ?? expect.unreachable();
    response.status(used > limit ? 429 : 200).json({ used, resetMs: resetTime?.getTime() });
  }

  async function hit(url: string): Promise<{ status: number; used: number; resetMs: number }> {
    const { status, text } = await send(url);
    return { status, ...JSON.parse(text) };
  }

  it('counts exactly in windows of 50 ms, in one call a request', async () => {
    const { limiter } = createLimiter('exact/', { windowMs: 50, limit: 1 });
    const url = await listen(express().use(limiter, report));
    // Every call of the store is one of these two.
    const [command, query] = [vi.spyOn(client, 'command'), vi.spyOn(client, 'query')];
    onTestFinished(() => void vi.restoreAllMocks());
    const hits: Awaited<ReturnType<typeof hit>>[] = [];
    const groupWindows = () => Map.groupBy(hits, ({ resetMs }) => resetMs);

    await eventually('five windows have passed their limit', async () => {
      hits.push(...(await repeat(20, () => hit(url))));
      return [...groupWindows().values()].filter(({ length }) => length > 1).length >= 5;
    });

    let previousResetMs = 0;
    for (const [resetMs, window] of [...groupWindows()].toSorted(([a], [b]) => a - b)) {
      const expected = window.map((_, position) => ({ status: position < 1 ? 200 : 429, used: position + 1, resetMs }));
      expect(window.toSorted((a, b) => a.used - b.used)).toEqual(expected);
      expect(resetMs - previousResetMs).toBeGreaterThanOrEqual(50);
      previousResetMs = resetMs;
    }
    expect([command.mock.calls.length, query.mock.calls.length]).toEqual([hits.length, 0]);
  });

  it('refunds a request within its window, and keeps the deadline', async () => {
    const { limiter, key } = createLimiter('refund/', { windowMs: HOUR_MS, skipSuccessfulRequests: true });
    const url = await listen(express().use(limiter, report));
    const { resetMs } = await hit(url);
    await eventually('the refund arrives', async () => (await client.get(key)) === '0');
    expect(await limiter.getKey('127.0.0.1')).toEqual({ totalHits: 0, resetTime: new Date(resetMs) });
  });

  it('creates no counter for a refund that arrives after its window', async () => {
    const { store, limiter, key } = createLimiter('late/', { windowMs: HOUR_MS, skipSuccessfulRequests: true });
    const url = await listen(express().use(limiter, report));
    // The middleware drops a refund that it knows to be late, so the window has to end while this one is under way.
    const refunded = latch();
    const decrement = store.decrement.bind(store);
    vi.spyOn(store, 'decrement').mockImplementationOnce(async (id) => {
      await client.touch(key, { ttlMs: 1 });
      await eventually('the window ends', async () => (await client.get(key)) === undefined);
      await decrement(id).finally(refunded.open);
    });

    await hit(url);
    await refunded.opened;

    expect(await client.getItem(key)).toBeUndefined();
    expect(await store.increment('127.0.0.1')).toEqual({ totalHits: 1, resetTime: expect.any(Date) });
  });

  it('takes no refund from the next window for a response that outlasts its own', async () => {
    const { store, limiter, key } = createLimiter('slow/', { windowMs: 50, skipSuccessfulRequests: true });
    const finished = latch();
    const outlastWindow: RequestHandler = async (_request, response, next) => {
      await eventually('the window ends', async () => (await client.get(key)) === undefined);
      await client.increment(key, 1, { ttlMs: HOUR_MS });
      response.once('close', finished.open);
      next();
    };
    const decrement = vi.spyOn(store, 'decrement');

    await hit(await listen(express().use(limiter, outlastWindow, report)));
    await finished.opened;

    expect(await client.get(key)).toBe('1');
    expect(decrement).not.toHaveBeenCalled();
  });

  it('keeps two limiters of one request apart, and resets one', async () => {
    const first = createLimiter('first/', { windowMs: HOUR_MS });
    const second = createLimiter('second/', { windowMs: HOUR_MS });
    await hit(await listen(express().use(first.limiter, second.limiter, report)));
    await first.store.resetKey('127.0.0.1');
    expect(await first.limiter.getKey('127.0.0.1')).toBeUndefined();
    expect(await second.limiter.getKey('127.0.0.1')).toMatchObject({ totalHits: 1 });
  });
});

it('examples/express/server.ts signs a user in and out, limits requests, and exits on SIGTERM', async () => {
  const child = spawn(process.execPath, [join(import.meta.dirname, '../../../examples/express/server.ts')], {
    env: { ...process.env, RAFT_SERVER: node.url, RAFT_TLS: undefined, SESSION_SECRET: 'test', PORT: '0', LIMIT: '4' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const [line] = await once(createInterface(child.stdout), 'line');
  const url = line.replace('Listening on ', '');

  const { cookie } = await send(`${url}/sign-in`, '', { method: 'POST', body: new URLSearchParams({ user: 'ann' }) });
  expect(await send(url, cookie)).toMatchObject({ status: 200, text: '{"user":"ann"}' });
  expect((await send(`${url}/sign-out`, cookie, { method: 'POST' })).status).toBe(204);
  expect((await send(url, cookie)).status).toBe(401);
  expect((await send(url, cookie)).status).toBe(429);

  child.kill('SIGTERM');
  expect(await once(child, 'exit')).toEqual([0, null]);
});
