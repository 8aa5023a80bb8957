// A company's root signs one intermediate CA per cluster. OpenSSL makes every certificate.

import { execFile, execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { renderOutput } from '../../src/cli/io/output.ts';
import { listCertificateRows, renderCertificateTable } from '../../src/cli/node/certificates.ts';
import { createClient } from '../../src/client/client.ts';
import { DAY_MS } from '../../src/lib/time.ts';
import { sendExchange } from '../../src/net/http/exchange.ts';
import { openPool } from '../../src/net/http/open-pool.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';
import { readPem } from '../../src/net/tls/pem.ts';
import { startNode } from '../../src/node/start-node.ts';
import { createSocketDialer } from '../../src/raft/transport/socket-stream.ts';
import { eventually } from '../support/eventually.ts';
import { requireProgram } from '../support/programs.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const CA = 'basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign';
const LEAF = 'extendedKeyUsage=serverAuth,clientAuth';

let directory: string;
let serial = 0;

const openssl = (command: string) => execFileSync('openssl', command.split(' '), { cwd: directory, stdio: 'pipe' });
const read = (name: string) => readFileSync(join(directory, name), 'utf8');

function sign(name: string, issuer: string, extensions: string, days: number, request = name): void {
  writeFileSync(join(directory, 'extensions'), extensions);
  const signer = name === issuer ? `-signkey ${name}.key` : `-CA ${issuer}.crt -CAkey ${issuer}.key`;
  openssl(
    `x509 -req -in ${request}.csr ${signer} -days ${days} -set_serial ${++serial} -extfile extensions -out ${name}.crt`,
  );
}

function create(
  name: string,
  issuer: string,
  subject: string,
  extensions: string,
  days: number,
  curve = 'P-256',
): void {
  openssl(
    `req -newkey ec -pkeyopt ec_paramgen_curve:${curve} -nodes -subj ${subject} -keyout ${name}.key -out ${name}.csr`,
  );
  sign(name, issuer, extensions, days);
}

beforeEach(async (context) => {
  requireProgram('openssl', context);
  if (serial > 0) return;
  directory = mkdtempSync(join(tmpdir(), 'raft-test-'));
  create('root', 'root', '/CN=root', CA, 900);
  create('policy', 'root', '/CN=policy', CA, 800);
  // The forged CA has the name of production's, and another key.
  for (const [ca, name] of [
    ['prod', 'prod'],
    ['staging', 'staging'],
    ['forged', 'prod'],
  ] as const) {
    create(ca, 'policy', `/CN=${name}`, CA, 700);
    create(`${ca}-admin`, ca, '/OU=raft-admin/CN=admin', LEAF, 300);
    create(`${ca}-node`, ca, '/OU=raft-peer/CN=1', LEAF, 300);
  }
  // Other certificates for the key of production's CA.
  sign('prod-short', 'policy', CA, 2, 'prod');
  sign('prod-expired', 'policy', CA, 0, 'prod');
  create('late-node', 'prod', '/OU=raft-peer/CN=1', LEAF, 0);
  // The CN of this certificate has the tag RELATIVE-OID in place of UTF8String.
  create('odd', 'staging', '/OU=raft-peer/CN=odd-name', LEAF, 300);
  const der = Buffer.from(new X509Certificate(read('odd.crt')).raw);
  der[der.indexOf('odd-name') - 2] = 0x0d;
  writeFileSync(join(directory, 'odd.crt'), new X509Certificate(der).toString());
  const expiredAtMs = Date.now() + 1_000;
  await eventually('the CA has expired', () => Date.now() > expiredAtMs || undefined);
});

afterAll(() => serial > 0 && rmSync(directory, { recursive: true }));

/** Returns the key and certificate of the first name, and the certificates of the others. */
function toPem(names: string): string {
  const all = names.split(' ');
  return [read(`${all[0]}.key`), ...all.map((name) => read(`${name}.crt`))].join('');
}

function write(names: string, file = join(temporaryDirectory(), 'tls.pem')): string {
  writeFileSync(`${file}.new`, toPem(names));
  renameSync(`${file}.new`, file);
  return file;
}

async function start(names: string) {
  const file = write(names);
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (message: string) => void warnings.push(message) };
  const node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', tls: file, logger });
  onTestFinished(() => node.stop());
  return { url: node.url, file, warnings };
}

/** Presents exactly this chain. Accepts any node, to show what the node decides. */
function request(url: string, names: string, path = '/raft/status', headers = {}): Promise<string> {
  const pem = toPem(names);
  return new Promise((resolve, reject) => {
    get(`${url}${path}`, { key: pem, cert: pem, headers, rejectUnauthorized: false, agent: false }, (response) =>
      resolve(text(response).then((body) => `${response.statusCode} ${body}`)),
    ).on('error', reject);
  });
}

function run(url: string, names: string, ...args: readonly string[]): Promise<{ stdout: string; stderr: string }> {
  const argv = [join(import.meta.dirname, '../../bin/run.js'), ...args, '--server', url, '--tls', write(names)];
  return new Promise((resolve) => execFile(process.execPath, argv, (_, stdout, stderr) => resolve({ stdout, stderr })));
}

/** Moves the clock of this process, but not that of OpenSSL. */
function advanceClock(days: number): void {
  const { now } = Date;
  vi.spyOn(Date, 'now').mockImplementation(() => now() + days * DAY_MS);
  onTestFinished(() => void vi.restoreAllMocks());
}

describe('a node', () => {
  it.each(['prod', 'prod policy', 'policy prod'])('with the CAs "%s" trusts only production', async (cas) => {
    const { url, warnings } = await start(`prod-node ${cas}`);

    for (const chain of ['prod-admin', 'prod-admin prod policy root', 'prod-admin staging policy root'])
      expect(await request(url, chain), chain).toMatch(/^200/);
    for (const chain of [
      'staging-admin staging policy root',
      'staging-admin prod',
      'staging-admin staging prod policy',
      'staging-node staging policy',
      'forged-admin forged policy root',
      'forged-admin prod',
    ])
      expect(await request(url, chain), chain).toMatch(/^403.*not from an authority/);
    expect(warnings.join()).not.toContain('trusts every CA');
  });

  it('with a root trusts its other CAs and warns, until a reload removes the root', async () => {
    const { url, file, warnings } = await start('prod-node prod policy root');
    const sibling = 'staging-admin staging policy';
    expect(await request(url, sibling)).toMatch(/^200/);
    expect(warnings.join()).toContain('trusts every CA under the root root. To trust only prod,');

    write('prod-node prod policy', file);
    await eventually('staging is refused', async () => (await request(url, sibling)).startsWith('403') || undefined);
    expect(await request(url, 'prod-admin')).toMatch(/^200/);
  });

  it.each([
    ['prod-expired', 'prod-admin'],
    ['prod-expired', 'prod-admin prod'],
    ['prod-expired policy root', 'prod-admin prod-expired policy'],
  ])('with the CAs "%s" names the expired CA of "%s"', async (cas, chain) => {
    const { url } = await start(`prod-node ${cas}`);
    const response = await request(url, chain);
    expect(response).toMatch(/^403.*The certificate of the CA prod expired on/);
    expect(response).not.toContain('tls renew');
  });

  it('mentions an expired CA that only the client has', async () => {
    const { url } = await start('prod-node prod policy root');
    expect(await request(url, 'prod-admin prod-expired policy')).toMatch(
      /^403.*A CA in the client's chain has expired/,
    );
  });

  it.each(['prod policy root', 'prod'])('with the CAs "%s" refuses a name that is not a string', async (cas) => {
    const { url } = await start(`prod-node ${cas}`);
    for (const chain of ['odd', 'odd staging', 'staging-admin odd'])
      expect(await request(url, chain), chain).toMatch(/^403.*not from an authority/);
  });

  it('names a refused client whose subject needs escapes', async () => {
    create('escaped', 'staging', '/OU=sales/OU=raft-read+CN=Zo,e\\+\\\\41=', LEAF, 300);
    const { url } = await start('prod-node prod');
    expect(await request(url, 'escaped')).toContain(
      JSON.stringify('The certificate of Zo,e+\\41= is not').slice(1, -1),
    );
  });

  it.each([
    ['prod-short', 'prod-admin', 400, /The certificate of the CA prod expired on/],
    ['prod', 'prod-admin', 750, /The certificate of admin expired on/],
    ['prod-expired prod', 'server-only prod-expired', 0, /is not for clients/],
    ['staging prod', 'forged-admin prod-expired', 0, /not from an authority/],
  ])('with the CAs "%s" blames the right certificate of "%s" after %i days', async (cas, chain, days, message) => {
    create('server-only', 'prod', '/OU=raft-admin/CN=admin', 'extendedKeyUsage=serverAuth', 300);
    const { url } = await start(`prod-node ${cas}`);
    advanceClock(days);
    expect(await request(url, chain)).toMatch(message);
  });

  it.each([
    ['prod-short', 'prod', /^403/],
    ['prod-short prod', 'prod', /^200/],
    ['prod policy root', 'root', /^200/],
  ])('with the CAs "%s" answers a cached token of %s with %s once a CA has expired', async (cas, signer, status) => {
    const { url } = await start(`prod-node ${cas}`);
    const caDirectory = temporaryDirectory();
    writeFileSync(join(caDirectory, 'ca.key'), read(`${signer}.key`));
    const token = CertificateAuthority.openForTokens(caDirectory).issueToken({ name: 'ann', role: 'read' }, 2_000);
    const send = () => request(url, 'staging-admin', '/raft/status', { authorization: `Bearer ${token}` });
    expect(await send()).toMatch(/^200/);
    advanceClock(signer === 'root' ? 1_000 : 3);
    expect(await send()).toMatch(status);
  });

  it.each([
    ['serverAuth', /^403/],
    ['serverAuth,clientAuth', /^200/],
  ])('with a CA for %s answers its clients with %s', async (usage, status) => {
    sign('prod-limited', 'policy', `${CA}\nextendedKeyUsage=${usage}`, 700, 'prod');
    const { url } = await start('prod-node prod-limited');
    expect(await request(url, 'prod-admin')).toMatch(status);
  });

  it('reports a CA that expires before its certificate', async () => {
    const { url, warnings } = await start('prod-node prod-short');
    const metrics = await request(url, 'prod-admin', '/metrics');
    const seconds = Number(/^raft_certificate_expires_seconds\S* (\d+)/m.exec(metrics)?.[1]);
    expect(Math.round((seconds * 1000) / DAY_MS)).toBe(2);

    advanceClock(1.5);
    const warning = await eventually('it warns', () => warnings.find((each) => each.includes('expires on')));
    expect(warning).toContain('CA prod');
    expect(warning).toContain(`expires on ${new X509Certificate(read('prod-short.crt')).validTo}.`);
    expect((await run(url, 'prod-admin prod', 'status')).stdout).toMatch(/The certificate of the CA prod, used by/);
  });
});

describe('a client without a root', () => {
  it.each([
    ['prod-node prod', true],
    ['prod-node prod policy root', true],
    ['staging-node staging prod policy root', false],
    ['forged-node forged prod policy root', false],
    ['prod-node prod', false, 'prod-expired'],
  ])('meets "%s", and connects: %s', async (names, isTrusted, cas = 'prod policy') => {
    const { url } = await start(names);
    const credentials = new Credentials([write(`prod-node ${cas}`)]);
    const client = createClient({ servers: [url], credentials });
    const pool = openPool(url, 1, credentials, { connectMs: 60_000 });
    onTestFinished(() => void [client.close(), pool.destroy()]);
    const connects = (attempt: Promise<unknown>) =>
      attempt.then(
        () => true,
        () => false,
      );

    expect(await connects(client.command('put color blue', { timeoutMs: 60_000 }))).toBe(isTrusted);
    const probe = { method: 'GET', path: '/livez', headers: {}, timeoutMs: 60_000, responseBytesMax: 1024 } as const;
    expect((await sendExchange(pool, probe)).type).toBe(isTrusted ? 'answered' : 'failed');
    const onClose = vi.fn();
    const stream = createSocketDialer({ credentials, acceptsPlain: false }, 60_000)(url, { onData: () => {}, onClose });
    await eventually('the stream opens or closes', () => stream.certifiedId ?? onClose.mock.calls[0]);
    expect(stream.certifiedId !== undefined).toBe(isTrusted);
  });
});

describe('a command', () => {
  it('warns once of a root, and not without one', async () => {
    const { url } = await start('prod-node prod policy');
    const { stderr } = await run(url, 'prod-admin prod policy root', 'kv', 'put', 'color', 'blue');
    expect(stderr).toMatch(/^Warning: \S+ trusts every CA under the root .*\n$/);
    expect(await run(url, 'prod-admin prod', 'kv', 'get', 'color')).toEqual({ stdout: 'blue', stderr: '' });
  });

  it.each([
    ['prod-expired', 'prod-node prod', 'the certificate of its CA prod has expired'],
    ['prod policy root', 'prod-node prod-expired policy', 'its certificate or that of its CA has expired'],
    ['prod-expired prod', 'late-node prod', 'its certificate or that of its CA has expired'],
  ])('with the CAs "%s" says of the node "%s" that %s', async (cas, names, reason) => {
    const { url } = await start(names);
    for (const args of [['kv', 'get', 'color'], ['status']]) {
      const { stdout, stderr } = await run(url, `prod-admin ${cas}`, ...args);
      expect(stdout + stderr).toContain(reason);
      if (cas === 'prod-expired') expect(stdout + stderr).not.toContain('tls renew');
    }
    const credentials = new Credentials([write(`prod-admin ${cas}`)], { warn: () => {} });
    const client = createClient({ servers: [url], credentials });
    onTestFinished(() => client.close());
    await expect(client.command('put color blue', { timeoutMs: 60_000 })).rejects.toThrow(reason);
  });

  it('refuses a server whose name is not a string', async () => {
    const pem = toPem('odd staging');
    const server = createServer({ key: pem, cert: pem }).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
    expect((await run(url, 'prod-admin prod', 'kv', 'get', 'color')).stderr).toContain('signature failure');
  });
});

describe('credentials', () => {
  it.each([
    ['prod', undefined],
    ['prod-short policy root', 'prod'],
    ['prod-expired prod', undefined],
    ['prod-short prod policy root', undefined],
    ['staging prod-short', 'prod'],
  ])('with the CAs "%s" expire with the CA %s', (cas, authority) => {
    expect(new Credentials([write(`prod-node ${cas}`)]).validity?.authority).toBe(authority);
  });

  it('do not trust a higher CA because the file is cut short', () => {
    const file = write('prod-node policy prod');
    const whole = readFileSync(file, 'utf8');
    for (let lost = 2; lost <= read('prod.crt').length + 1; lost++) {
      writeFileSync(file, whole.slice(0, -lost));
      expect(() => new Credentials([file]), `${lost}`).toThrow(/ends in the middle|incomplete|neither a root/);
    }
  });

  it.each([1, 4, 5, 8, 20, -5, -20])('without a certificate refuse a last CA that is cut at byte %i', (end) => {
    const file = join(temporaryDirectory(), 'ca.crt');
    writeFileSync(file, read('policy.crt') + read('prod.crt').slice(0, end));
    expect(() => new Credentials([file])).toThrow('incomplete');
  });

  it('load a certificate whose name is not a string', () => {
    expect(new Credentials([write('odd root')]).identity.chain).toHaveLength(1);
  });

  it('ignore the cross-signed certificate of a new CA, which expires with the old one', async () => {
    const caDirectory = temporaryDirectory();
    create('old', 'old', '/CN=old', CA, 2);
    writeFileSync(join(caDirectory, 'ca.key'), toPem('old'));
    const authority = await CertificateAuthority.open(caDirectory).rotate();
    const file = await authority.issueFile('ann', { name: 'ann', role: 'read', hosts: [], days: 90 });
    const warn = vi.fn();
    const { endsMs = 0, identity } = new Credentials([file], { warn });

    expect([identity.chain.length, identity.roots.length]).toEqual([2, 2]);
    expect(Math.round((endsMs - Date.now()) / DAY_MS)).toBe(90);
    expect(warn).not.toHaveBeenCalled();
  });
});

it.each(['P-384', 'P-521'])('a node and a client with %s keys can use TLS 1.2', async (curve) => {
  create('large-node', 'prod', '/OU=raft-peer/CN=1', LEAF, 300, curve);
  create('large-admin', 'prod', '/OU=raft-admin/CN=admin', LEAF, 300, curve);
  const { url } = await start('large-node prod');
  const pem = toPem('large-admin');
  const options = { key: pem, cert: pem, maxVersion: 'TLSv1.2', rejectUnauthorized: false, agent: false } as const;

  const [response] = await once(get(`${url}/raft/status`, options), 'response');

  expect(response.resume().statusCode).toBe(200);
});

it.each(['/O=example', '/'])('a certificate with the subject %s is listed without a name', (subject) => {
  create('nameless', 'prod', subject, LEAF, 300);
  const rows = listCertificateRows(readPem(join(directory, 'nameless.crt')));

  expect(rows).toMatchObject([{ name: '' }]);
  expect(renderOutput(renderCertificateTable(rows))).toMatch(/\(none\).*\(none\)/);
});
