import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectSecurely } from 'node:tls';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { readSendQueues } from '../../../src/lib/sys/platform/send-queues.ts';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import type { AnyRoute, RouteRequest } from '../../../src/net/http/route.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { createClientRoutes } from '../../../src/node/routes/routes.ts';
import { fakeService } from '../../raft/transport/nodes.ts';

/** Far more than the kernel buffers. */
const BODY = new Uint8Array(48 * 2 ** 20);
const HEAD = { status: 200, contentType: 'text/plain' };
const ROUTES = createClientRoutes({
  service: fakeService({}),
  node: { clusterId: 'c', incarnation: 'i', version: '0.0.0', pid: 1, machine: 'kv' },
});

async function createCertificate(): Promise<string> {
  const directory = await mkdtemp(join(tmpdir(), 'raft-test-'));
  onTestFinished(() => rm(directory, { recursive: true }));
  const authority = await CertificateAuthority.create(directory);
  return authority.issueFile('peer', { name: '1', role: 'peer', hosts: [], days: 90 });
}

const readQueue = async (socket: Socket) => (await readSendQueues())(socket);

/** Advances the server's checks, and lets them read the kernel's table. */
async function pass(seconds: number): Promise<void> {
  for (let passed = 0; passed < seconds; passed += 3) {
    vi.advanceTimersByTime(3_000);
    await readSendQueues();
  }
}

describe.runIf(process.platform === 'linux').each([
  { isFastPathEnabled: true, hasTls: false },
  { isFastPathEnabled: false, hasTls: false },
  { isFastPathEnabled: true, hasTls: true },
])('a server with %o', ({ isFastPathEnabled, hasTls }) => {
  /** Serves a node's routes with a huge response, as a stream wherever the route's type allows one. */
  async function start(connectionsMax = 100) {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => void vi.useRealTimers());
    const file = hasTls ? await createCertificate() : undefined;
    let onRequest = (_: Socket) => {};
    const respond = <Response>({ sender }: Pick<RouteRequest, 'sender'>, response: Response) => {
      if (sender.socket !== undefined) onRequest(sender.socket);
      return { ...HEAD, ...response };
    };
    const routes = ROUTES.map((route): AnyRoute => {
      const base = { ...route, role: null };
      if ('handleStream' in base) return { ...base, handleStream: (request) => respond(request, { chunks: [BODY] }) };
      const response = 'isFrequent' in base ? { body: BODY } : { chunks: [BODY] };
      return { ...base, handle: async (request: RouteRequest) => respond(request, response) };
    });
    const tls = file === undefined ? undefined : { credentials: new Credentials([file]), acceptsPlain: false };
    const options = { isFastPathEnabled, tls, connectionsMax, unsentBytesMax: 2 ** 40, idleTimeoutMs: 3_600_000 };
    const server = new HttpServer({ routes: [], headers: {}, ...options });
    server.serve(routes, {});
    onTestFinished(() => server.close(0));
    const address = await server.listen({ port: 0 });
    return async (request: string) => {
      const client = file
        ? connectSecurely({ ...address, ca: readFileSync(file), checkServerIdentity: () => undefined })
        : connect(address);
      onTestFinished(() => void client.destroy());
      client.on('error', () => {}).write(`${request} HTTP/1.1\r\nhost: localhost\r\n\r\n`);
      const socket = await new Promise<Socket>((resolve) => {
        onRequest = resolve;
      });
      // A closed socket forgets its ports.
      const ports = { localPort: socket.localPort, remotePort: socket.remotePort } as Socket;
      while (socket.writableLength === 0) await sleep(1);
      return { request, client, socket, ports };
    };
  }

  it('drops the stalled reader of every route after the timeout, and frees its kernel buffer', async () => {
    const ask = await start();
    const readers = [];
    for (const { method, path } of ROUTES) readers.push(await ask(`${method} ${path}`));
    let queues: (number | undefined)[] = [];
    // The stall begins only once the buffers of both sides are full.
    for (let seconds = 0, stalledAt = 0; seconds < stalledAt + 45; seconds += 3) {
      if (seconds < 30) expect(readers.some(({ socket }) => socket.destroyed)).toBe(false);
      await pass(3);
      const previous = queues;
      queues = readers.map(({ ports }) => ports).map(await readSendQueues());
      if (seconds === 0) expect(queues.some(Boolean)).toBe(true);
      if (queues.some((bytes, i) => bytes !== undefined && bytes !== previous[i])) stalledAt = seconds;
    }
    expect(readers.filter((_, i) => queues[i] !== undefined).map(({ request }) => request)).toEqual([]);
  });

  it('keeps a reader whose progress only the kernel sees, and an idle connection', async () => {
    const ask = await start();
    const idle = await ask(`GET ${PATHS.status}`);
    idle.client.resume();
    while (idle.socket.bytesWritten < BODY.length || idle.socket.writableLength > 0) await sleep(1);
    const { client, socket } = await ask(`GET ${PATHS.watch}`);
    for (let step = 0; step < 5; step++) {
      const queued = await readQueue(socket);
      while ((await readQueue(socket)) === queued)
        for (const goal = client.bytesRead + 32_768; client.bytesRead < goal; await sleep(1)) client.read();
      await pass(12);
      expect([socket.destroyed, idle.socket.destroyed]).toEqual([false, false]);
    }
  });

  it('frees the kernel buffer of a reader that makes room for a new connection', async () => {
    const ask = await start(1);
    const { ports } = await ask(`GET ${PATHS.status}`);
    await ask(`GET ${PATHS.status}`);
    expect(await readQueue(ports)).toBeUndefined();
  });
});
