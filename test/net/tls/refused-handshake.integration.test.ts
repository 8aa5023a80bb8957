import { createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { sendHttpRequest } from '../../../src/client/transport/http-request.ts';
import { UndiciConnections } from '../../../src/client/transport/undici-connections.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { sendExchange } from '../../../src/net/http/exchange.ts';
import { openPool } from '../../../src/net/http/open-pool.ts';
import { createSocketDialer } from '../../../src/raft/transport/socket-stream.ts';
import {
  ALERT,
  createCredentials,
  type FindProblem,
  getReason,
  listen,
  REQUEST,
  testRefusedHandshakes,
} from './refused-handshakes.ts';

describe.each<[string, FindProblem]>([
  ['node:http', (url, credentials) => sendHttpRequest(new HttpAgents({}, credentials), url, REQUEST).then(getReason)],
  [
    'undici',
    (url, credentials) => sendExchange(openPool(url, 1, credentials, { connectMs: 60_000 }), REQUEST).then(getReason),
  ],
  [
    'a stream between nodes',
    (url, credentials) =>
      new Promise((resolve) => {
        const dial = createSocketDialer({ credentials, acceptsPlain: false }, 60_000, (_, problem) => resolve(problem));
        dial(url, { onData: () => {}, onClose: () => resolve(undefined) });
      }),
  ],
])('%s', (_, findProblem) => {
  testRefusedHandshakes(findProblem);
});

it("needs only one connection to learn why a library client's handshake fails", async () => {
  let connectionCount = 0;
  const server = createServer((socket) => socket.once('data', () => socket.end(ALERT)));
  const url = await listen(server.on('connection', () => connectionCount++));
  const credentials = await createCredentials();
  const connections = new UndiciConnections(new HttpAgents({}, credentials), credentials);

  const result = await connections.post(url, { ...REQUEST, body: Uint8Array.of() }, new AbortController().signal);

  expect([result, connectionCount]).toMatchObject([{ cause: 'certificate', sent: false }, 1]);
});
