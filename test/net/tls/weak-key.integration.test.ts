import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { listCertificateRows } from '../../../src/cli/node/certificates.ts';
import { sendHttpRequest } from '../../../src/client/transport/http-request.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { readPem } from '../../../src/net/tls/pem.ts';
import { prepareOpenssl } from './openssl-keys.ts';

const { issue, bundle, locate } = prepareOpenssl();

async function callSelf(credentials: Credentials, serverOptions = credentials.identity.pem) {
  const server = createServer(serverOptions, (_, response) => response.end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const request = { method: 'GET', path: '/', headers: {}, timeoutMs: 60_000, responseBytesMax: 1 } as const;
  return await sendHttpRequest(new HttpAgents({}, credentials), url, request);
}

it.each([
  ['node', 'strong', 'weak', [true, false, false]],
  ['the CA middle', 'weak', 'strong', [false, true, false]],
] as const)('names the weak key of %s, as raft tls show does', (owner, middle, node, areWeak) => {
  issue('root', 'strong');
  issue('middle', middle, 'root');
  issue('node', node, 'middle');
  const file = bundle('middle', 'root');

  expect(() => new Credentials([file])).toThrow(`too weak for TLS: the 1024-bit RSA key of ${owner}.`);
  expect(listCertificateRows(readPem(file)).map(({ weakKey }) => weakKey === '1024-bit RSA')).toEqual(areWeak);
});

it.each([
  ['root', { type: 'answered' }],
  ['old', { cause: 'certificate', reason: expect.stringMatching(/^the TLS handshake was refused \(.+\)$/) }],
])('only warns of a weak root, with a certificate from %s', async (issuer, result) => {
  issue('root', 'strong');
  issue('old', 'weak');
  issue('node', 'strong', issuer);
  const warn = vi.fn();

  const credentials = new Credentials([bundle('old', 'root')], { warn });

  expect(warn.mock.calls).toEqual([[expect.stringContaining('the 1024-bit RSA key of the CA old.')]]);
  expect(await callSelf(credentials)).toMatchObject(result);
});

it("quotes OpenSSL's verdict on a server's weak key", async () => {
  issue('root', 'strong');
  issue('node', 'weak', 'root');
  const pem = readFileSync(bundle());
  const credentials = new Credentials([locate('root.crt')]);

  expect(await callSelf(credentials, { key: pem, cert: pem, ciphers: 'DEFAULT@SECLEVEL=1' })).toMatchObject({
    cause: 'certificate',
    reason: 'the TLS handshake was refused (EE certificate key too weak)',
  });
});

it('does not call a damaged key weak', () => {
  issue('root', 'strong');
  issue('node', 'strong', 'root');
  writeFileSync(locate('node.key'), '-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n');

  expect(() => new Credentials([bundle('root')])).toThrow('has a damaged certificate or key');
});
