import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { listCertificateRows } from '../../../src/cli/node/certificates.ts';
import { sendHttpRequest } from '../../../src/client/transport/http-request.ts';
import { MemberClient } from '../../../src/foreign/etcd/live/member-client.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { readPem } from '../../../src/net/tls/pem.ts';
import { requireProgram } from '../../support/programs.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const KEYS = { weak: 'rsa:1024', strong: 'ec -pkeyopt ec_paramgen_curve:P-256' };

let directory: string;
let openssl: string;

beforeEach((context) => {
  openssl = requireProgram('openssl', context);
  directory = temporaryDirectory();
});

/** Creates NAME.key and NAME.crt. Only `node` is not a CA. */
function issue(name: string, strength: keyof typeof KEYS, issuer?: string): void {
  const args = `req -x509 -newkey ${KEYS[strength]} -nodes -keyout ${name}.key -out ${name}.crt -days 365 -subj /CN=${name}/OU=raft-peer -addext basicConstraints=CA:${name !== 'node'}`;
  const signing = issuer === undefined ? '' : ` -CA ${issuer}.crt -CAkey ${issuer}.key`;
  execFileSync(openssl, `${args}${signing}`.split(' '), { cwd: directory, stdio: 'pipe' });
}

function bundle(...authorities: readonly string[]): string {
  const parts = ['node.key', 'node.crt', ...authorities.map((name) => `${name}.crt`)];
  const file = join(directory, 'node.pem');
  writeFileSync(file, parts.map((part) => readFileSync(join(directory, part), 'utf8')).join(''));
  return file;
}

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
  const credentials = new Credentials([join(directory, 'root.crt')]);

  expect(await callSelf(credentials, { key: pem, cert: pem, ciphers: 'DEFAULT@SECLEVEL=1' })).toMatchObject({
    cause: 'certificate',
    reason: 'the TLS handshake was refused (EE certificate key too weak)',
  });
});

it('does not blame the network for a weak client key for etcd', async () => {
  issue('node', 'weak');
  const pem = readFileSync(bundle());
  const request = { method: 'GET', path: '/', bytesMax: 1 } as const;

  // OpenSSL refuses the key before anything connects.
  const result = await new MemberClient({ key: pem, cert: pem }).send('https://127.0.0.1:0', request, {
    timeoutMs: 60_000,
  });

  expect(result).toMatchObject({ cause: 'certificate', reason: expect.stringContaining('ee key too small') });
});

it('does not call a damaged key weak', () => {
  issue('root', 'strong');
  issue('node', 'strong', 'root');
  writeFileSync(join(directory, 'node.key'), '-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n');

  expect(() => new Credentials([bundle('root')])).toThrow('has a damaged certificate or key');
});
