import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { Socket } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it, onTestFinished, vi } from 'vitest';
import { POOL_OPTIONS } from '../../src/client/transport/caller-connections.ts';
import { postToServer } from '../../src/client/transport/http-request.ts';
import { UndiciConnections } from '../../src/client/transport/undici-connections.ts';
import { HttpAgents } from '../../src/net/http/agents.ts';

// Without an address, a socket stays connecting, as it does to a host that drops packets.
vi.mock('../../src/net/http/dns-lookup.ts', () => ({ lookUpHost: () => {} }));

const SERVER = 'http://localhost:1';
const REQUEST = { path: '/', body: new Uint8Array(), timeoutMs: 60_000 };

it.each<[string, (agents: HttpAgents, signal: AbortSignal) => Promise<unknown>]>([
  ['node:http', (agents, signal) => postToServer(agents, SERVER, REQUEST, { signal })],
  ['undici', (agents, signal) => new UndiciConnections(agents, undefined).post(SERVER, REQUEST, signal)],
])('a request with %s that is cancelled at once leaves no socket connecting', async (_, post) => {
  const sockets: Socket[] = [];
  const collect = (message: unknown) => void sockets.push(Object(message).socket);
  subscribe('net.client.socket', collect);
  onTestFinished(() => {
    unsubscribe('net.client.socket', collect);
    for (const socket of sockets) socket.destroy();
  });
  const stop = new AbortController();
  const result = post(new HttpAgents(POOL_OPTIONS, undefined), stop.signal);
  stop.abort();

  expect(await result).toMatchObject({ cause: 'cancelled', sent: false });
  await nextTurn();
  expect(sockets.map(({ destroyed }) => destroyed)).toEqual([true]);
});
