import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { sendHttpRequest } from '../../../src/client/transport/http-request.ts';
import { classifyProbeFailure } from '../../../src/client/transport/response-outcome.ts';
import { UndiciConnections } from '../../../src/client/transport/undici-connections.ts';
import { MemberClient } from '../../../src/foreign/etcd/live/member-client.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { type ExchangeResult, sendExchange } from '../../../src/net/http/exchange.ts';
import { openPool } from '../../../src/net/http/open-pool.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { createSocketDialer } from '../../../src/raft/transport/socket-stream.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const REQUEST = { method: 'GET', path: '/', headers: {}, timeoutMs: 60_000, responseBytesMax: 1024 } as const;
/** The fatal alert `unrecognized_name`, which nginx sends for `ssl_reject_handshake`. */
const ALERT = Uint8Array.of(21, 3, 3, 0, 2, 2, 112);

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function createCredentials(): Promise<Credentials> {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  return new Credentials([await authority.issueFile('1', { name: '1', role: 'peer', hosts: ['127.0.0.1'], days: 99 })]);
}

const getReason = (result: ExchangeResult) => (result.type === 'failed' ? result.reason : undefined);

describe.each<[string, (url: string, credentials: Credentials) => Promise<string | undefined>]>([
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
  [
    'the client for etcd',
    (url, { identity }) =>
      new MemberClient(identity.pem).send(url, { method: 'GET', path: '/', bytesMax: 1024 }, REQUEST).then(getReason),
  ],
])('%s', (_, findProblem) => {
  it("quotes OpenSSL's reason for an alert", async () => {
    const url = await listen(createServer((socket) => socket.once('data', () => socket.end(ALERT))));
    expect(await findProblem(url, await createCredentials())).toMatch(
      /^the TLS handshake was refused \([\w ]*unrecognized name\)$/,
    );
  });

  it('names the host in its handshake, for a proxy that routes by name', async () => {
    const hello = Promise.withResolvers<Buffer>();
    const url = await listen(
      createServer((socket) => socket.once('data', hello.resolve).once('data', () => socket.end(ALERT))),
    );
    await findProblem(url.replace('127.0.0.1', 'localhost'), await createCredentials());
    expect((await hello.promise).includes('localhost')).toBe(true);
  });

  it('advises http:// for a server that answers in plain text', async () => {
    const url = await listen(createHttpServer());
    expect(await findProblem(url, await createCredentials())).toBe('it does not use TLS: use http://');
  });
});

it('reports a refusal that arrives after the request, as with TLS 1.3', async () => {
  const { files, identity } = await createCredentials();
  const pem = readFileSync(files[0] ?? '');
  const url = await listen(createHttpsServer({ key: pem, cert: pem, requestCert: true }));

  const client = new MemberClient({ ca: identity.pem.ca });
  const result = await client.send(url, { method: 'GET', path: '/', bytesMax: 1024 }, REQUEST);

  expect(result.type === 'failed' && classifyProbeFailure(url, result)).toMatchObject({
    type: 'forbidden',
    reason: 'the TLS handshake was refused (tlsv13 alert certificate required)',
  });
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
