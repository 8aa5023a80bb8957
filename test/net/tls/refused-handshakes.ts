import { once } from 'node:events';
import { createServer as createHttpServer } from 'node:http';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import type { ExchangeResult } from '../../../src/net/http/exchange.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

export const REQUEST = { method: 'GET', path: '/', headers: {}, timeoutMs: 60_000, responseBytesMax: 1024 } as const;
/** The fatal alert `unrecognized_name`, which nginx sends for `ssl_reject_handshake`. */
export const ALERT = Uint8Array.of(21, 3, 3, 0, 2, 2, 112);

export async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export async function createCredentials(): Promise<Credentials> {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  return new Credentials([await authority.issueFile('1', { name: '1', role: 'peer', hosts: ['127.0.0.1'], days: 99 })]);
}

export const getReason = (result: ExchangeResult) => (result.type === 'failed' ? result.reason : undefined);

export type FindProblem = (url: string, credentials: Credentials) => Promise<string | undefined>;

/** Declares the tests that every client must pass. */
export function testRefusedHandshakes(findProblem: FindProblem): void {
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
}
