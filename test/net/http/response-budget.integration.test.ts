import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectSecurely } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { HEADERS, PATHS } from '../../../src/net/http/paths.ts';
import { createGetRoute, type Route } from '../../../src/net/http/route.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { LOG_PAGE_COST, SNAPSHOT_COST } from '../../../src/node/routes/backup-routes.ts';

const MIB = 1024 * 1024;
/** Far more than the kernel buffers. */
const BODY = new Uint8Array(48 * MIB);
const LARGE = `GET ${PATHS.items}large`;

async function createCertificate(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'raft-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const authority = await CertificateAuthority.create(directory);
  return authority.issueFile('peer', { name: '1', role: 'peer', hosts: [], days: 90 });
}

/** Reads at least `bytes`, and then stalls again. */
function read(socket: Socket, bytes: number): Promise<void> {
  return new Promise((resolve, reject) => {
    let remaining = bytes;
    const onData = (chunk: Buffer) => {
      remaining -= chunk.length;
      if (remaining > 0) return;
      socket.pause().off('data', onData).off('close', reject);
      resolve();
    };
    socket.on('data', onData).once('close', reject).resume();
  });
}

describe.each([
  { isFastPathEnabled: true, hasTls: false },
  { isFastPathEnabled: false, hasTls: false },
  { isFastPathEnabled: true, hasTls: true },
])('a full response budget, with %o', ({ isFastPathEnabled, hasTls }) => {
  /** Starts a server whose budget one response fills. */
  async function start({ unsentBytesMax = 20 * MIB, connectionsMax = 100 } = {}) {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => void vi.useRealTimers());
    const file = hasTls ? await createCertificate() : undefined;
    const warnings: string[] = [];
    /** The server's socket for each run of a handler. */
    const runs: (Socket | undefined)[] = [];
    const head = { status: 200, contentType: 'text/plain' };
    const handle: Route['handle'] = async ({ sender, rest, query }) => {
      runs.push(sender.socket);
      if (query.has('fail')) throw new Error('failed');
      return query.has('stream') ? { ...head, chunks: [BODY] } : { ...head, body: rest === 'small' ? 'ok' : BODY };
    };
    const item = { ...createGetRoute(PATHS.items, 'read', { kind: 'read' }, handle), isFrequent: true };
    const server = new HttpServer({
      routes: [],
      headers: {},
      isFastPathEnabled,
      unsentBytesMax,
      connectionsMax,
      tls: file === undefined ? undefined : { credentials: new Credentials([file]), acceptsPlain: false },
      logger: { info() {}, warn: (line) => warnings.push(line) },
    });
    const others = [
      createGetRoute(PATHS.log, 'read', LOG_PAGE_COST, handle),
      createGetRoute(PATHS.snapshot, 'read', SNAPSHOT_COST, handle),
      createGetRoute(PATHS.watch, 'read', { kind: 'read' }, handle),
    ];
    server.serve([item, { ...item, method: 'PUT', role: 'write', cost: { kind: 'write' } }, ...others], {});
    onTestFinished(() => server.close(0));
    const address = await server.listen({ port: 0 });
    const send = async (request: string, client = 'a') => {
      const pem = file && readFileSync(file);
      const socket = pem
        ? connectSecurely({ ...address, key: pem, cert: pem, ca: pem, checkServerIdentity: () => undefined })
        : connect(address);
      onTestFinished(() => void socket.destroy());
      await once(socket, hasTls ? 'secureConnect' : 'connect');
      socket
        .on('error', () => {})
        .write(`${request} HTTP/1.1\r\nhost: localhost\r\n${HEADERS.client}: ${client}\r\n\r\n`);
      return socket;
    };
    /** Resolves once the handler has run. */
    const ask = async (request: string, client?: string) => {
      const count = runs.length;
      const socket = await send(request, client);
      while (runs.length === count) await nextTurn();
      await nextTurn();
      return socket;
    };
    return { ask, send, runs, warnings };
  }

  it('postpones a large read until there is room, but no small read, write or other client', async () => {
    const { ask, runs } = await start();
    const [first, second] = [await ask(LARGE), await ask(LARGE)];
    await read(await ask(`GET ${PATHS.items}small`), 1);
    await read(await ask(`PUT ${PATHS.items}large`), BODY.length);
    await read(await ask(LARGE, 'bystander'), BODY.length);
    expect(runs[1]?.bytesWritten).toBe(0);
    await Promise.all([read(first, BODY.length), read(second, BODY.length)]);
  });

  it('lets the newest request pass a backlog, up to a ceiling', async () => {
    const { ask, runs } = await start();
    await ask(LARGE);
    await ask(LARGE);
    const newest = await ask(LARGE);
    vi.advanceTimersByTime(2_000);
    await read(newest, MIB);
    expect(runs[1]?.bytesWritten).toBe(0);
  });

  it.each([PATHS.log, `${PATHS.snapshot}?stream`])('does not build %s before there is room', async (path) => {
    const { ask, send, runs } = await start({ unsentBytesMax: 16 * MIB });
    await read(await ask(`GET ${PATHS.log}?fail`), 1);
    const first = await ask(`GET ${path}`);
    const second = await send(`GET ${path}`);
    await read(await ask(`GET ${PATHS.items}small`), 1);
    expect(runs).toHaveLength(3);
    first.destroy();
    await read(second, BODY.length);
  });

  it.each([LARGE, `GET ${PATHS.snapshot}?stream`, `GET ${PATHS.watch}?stream`])(
    'drops a stalled reader of %s, but not a slow reader or a writer, and warns once',
    async (request) => {
      const { ask, runs, warnings } = await start();
      const slow = await ask(request, 'slow');
      await ask(request);
      await ask(`PUT ${PATHS.items}large`);
      if (request.includes(PATHS.watch)) await ask(LARGE);
      // The stall begins only once the kernel's buffers are full.
      for (let step = 0; step < 3 || (step < 20 && runs[1]?.destroyed === false); step++) {
        const written = runs[0]?.bytesWritten;
        while (runs[0]?.bytesWritten === written) await read(slow, MIB);
        vi.advanceTimersByTime(6_000);
      }
      expect(runs.slice(0, 3).map((socket) => socket?.destroyed)).toEqual([false, true, false]);
      expect(warnings).toEqual([expect.stringContaining('limit reached: unsent responses')]);
    },
  );

  it('closes postponed requests to make room for new connections, and does not run them again', async () => {
    const { ask, runs } = await start({ connectionsMax: 2, unsentBytesMax: MIB });
    await ask(`GET ${PATHS.snapshot}?stream`);
    await ask(LARGE);
    await read(await ask(`GET ${PATHS.items}small`), 1);
    expect(runs.map((socket) => socket?.destroyed)).toEqual([false, true, false]);
  });
});
