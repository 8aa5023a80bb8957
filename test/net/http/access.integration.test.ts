import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { chmod, copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect as connectSecurely } from 'node:tls';
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest';
import { NodeProbe } from '../../../src/client/node-probe.ts';
import { sendHttpRequest } from '../../../src/client/transport/http-request.ts';
import { decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { HttpAgents } from '../../../src/net/http/agents.ts';
import { parseErrorBody } from '../../../src/net/http/error-body.ts';
import { HttpServer } from '../../../src/net/http/http-server.ts';
import { PATHS } from '../../../src/net/http/paths.ts';
import { type AnyRoute, type FastPathRoute, TEXT_CONTENT_TYPE } from '../../../src/net/http/route.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { Credentials } from '../../../src/net/tls/credentials.ts';
import { ROLES, type Role } from '../../../src/net/tls/roles.ts';
import { getCertificateValidity } from '../../../src/net/tls/validity.ts';
import { eventually } from '../../support/eventually.ts';

const DAYS = 90;
const DAY_MS = 86_400_000;

/** A file with a certificate for each role; that of the role `peer` belongs to node 7. */
const files = new Map<Role, string>();
let directory: string;
let authority: CertificateAuthority;
/** An authority that the server does not trust. */
let other: CertificateAuthority;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raft-test-'));
  authority = await CertificateAuthority.create(directory);
  other = await CertificateAuthority.create(join(directory, 'other'));
  for (const role of ROLES) {
    const name = role === 'peer' ? '7' : `${role}er`;
    files.set(role, await authority.issueFile(role, { name, role, hosts: [], days: DAYS }));
  }
});

afterAll(() => rm(directory, { recursive: true }));

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

const credentialsOf = (role: Role): Credentials => new Credentials([files.get(role) ?? '']);

/** For clients without a certificate. */
const trustOnly = (): Credentials => new Credentials([join(directory, 'ca.crt')]);

/** A server with a route for each role, and one for everybody. Each answers with the name of its caller. */
async function start({
  acceptsPlain = false,
  credentials = credentialsOf('peer'),
  warnings = [] as string[],
} = {}): Promise<string> {
  const routes = [null, ...ROLES].map(
    (role): FastPathRoute => ({
      method: 'POST',
      path: `/${role}`,
      role,
      cost: { kind: 'control' },
      bodyBytesMax: 1_000,
      isFrequent: true,
      handle: async ({ sender: { caller } }) => ({
        status: 200,
        contentType: TEXT_CONTENT_TYPE,
        body: caller?.name ?? 'nobody',
      }),
    }),
  );
  const item: AnyRoute = {
    method: 'GET',
    path: '/item',
    role: 'write',
    asksForToken: true,
    cost: { kind: 'control' },
    bodyBytesMax: 0,
    handle: () => ({ status: 200, contentType: TEXT_CONTENT_TYPE, body: '' }),
  };
  const stats: AnyRoute = {
    method: 'GET',
    path: PATHS.stats,
    role: 'read',
    cost: { kind: 'control' },
    bodyBytesMax: 0,
    handle: item.handle,
  };
  const server = new HttpServer({
    routes: [...routes, item, stats],
    headers: {},
    tls: { credentials, acceptsPlain },
    logger: { info() {}, warn: (line) => warnings.push(line) },
  });
  closing.push(() => server.close(0));
  const { port } = await server.listen({ port: 0 });
  return `https://127.0.0.1:${port}`;
}

interface AskOptions {
  readonly credentials?: Credentials;
  readonly headers?: Readonly<Record<string, string>>;
}

/** What the server answers, or why there was no answer. */
async function ask(url: string, path: string, { credentials, headers = {} }: AskOptions): Promise<string> {
  const agents = new HttpAgents({}, credentials);
  const call = { method: 'POST', path, headers, body: encodeUtf8('x'), timeoutMs: 10_000 } as const;
  const exchange = await sendHttpRequest(agents, url, { ...call, responseBytesMax: 10_000 });
  agents.destroy();
  if (exchange.type === 'failed') return `failed: ${exchange.reason}`;
  return parseErrorBody(exchange.body)?.message ?? decodeUtf8(exchange.body);
}

/** The fingerprint of the certificate that a new connection gets. */
async function certificateOf(url: string): Promise<string> {
  const socket = connectSecurely({ port: Number(new URL(url).port), rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const { fingerprint256 } = socket.getPeerCertificate();
  socket.destroy();
  return fingerprint256;
}

describe('a server with TLS', () => {
  it.each(ROLES)('lets the role %s do what the roles before it may, and no more', async (role) => {
    const url = await start();
    const credentials = credentialsOf(role);
    const name = role === 'peer' ? '7' : `${role}er`;
    const answers = await Promise.all(ROLES.map((each) => ask(url, `/${each}`, { credentials })));

    expect(answers).toEqual(
      ROLES.map((each) =>
        ROLES.indexOf(each) <= ROLES.indexOf(role)
          ? name
          : `${name} has the role ${role}, and POST /${each} needs the role ${each}.`,
      ),
    );
  });

  it('knows who asks from a token, and believes none that is forged, expired or for a node', async () => {
    const url = await start();
    const bearer = async (token: string) =>
      ask(url, '/write', { credentials: trustOnly(), headers: { authorization: `Bearer ${token}` } });
    const good = authority.issueToken({ name: 'ann', role: 'write' }, DAYS);
    const [head = '', claims = '', signature = ''] = good.split('.');
    const raised = Buffer.from(JSON.stringify({ sub: 'ann', role: 'admin', exp: 9e9 })).toString('base64url');
    const unsigned = Buffer.from(JSON.stringify({ alg: 'none', typ: 'JWT' })).toString('base64url');

    expect(await bearer(good)).toBe('ann');
    expect(await bearer(` ${good}`)).toBe('ann');
    for (const token of [
      authority.issueToken({ name: 'ann', role: 'read' }, DAYS),
      authority.issueToken({ name: 'ann', role: 'write' }, -1),
      authority.issueToken({ name: '7', role: 'peer' }, DAYS),
      other.issueToken({ name: 'ann', role: 'write' }, DAYS),
      `${head}.${raised}.${signature}`,
      `${unsigned}.${claims}.`,
      `${unsigned}.${claims}.${signature}`,
      'x',
    ])
      expect(await bearer(token)).toMatch(/needs the role write/);
  });

  it('does not believe what a request says about its caller', async () => {
    const headers = { 'raft-caller': Buffer.from('3').toString('base64url'), 'raft-forwarded': '1' };

    expect(await ask(await start(), '/peer', { credentials: credentialsOf('peer'), headers })).toBe('7');
  });

  it('gives nothing to a certificate of another authority, except what everybody may have', async () => {
    const url = await start();
    const file = await other.issueFile('eve', { name: 'eve', role: 'admin', hosts: [], days: DAYS });
    const credentials = new Credentials([file, join(directory, 'ca.crt')]);

    expect(await ask(url, '/read', { credentials })).toMatch(
      /^The certificate of eve is not from an authority that this node trusts,/,
    );
    expect(await ask(url, '/null', { credentials })).toBe('nobody');
  });

  it.each(['TLSv1.2', 'TLSv1.3'] as const)('resumes no session of %s, whatever its certificate', async (maxVersion) => {
    const port = Number(new URL(await start()).port);
    const foreign = await other.issueFile(maxVersion, { name: 'eve', role: 'admin', hosts: [], days: DAYS });
    const post = async (file: string | undefined, session?: Buffer) => {
      const pem = file && readFileSync(file);
      const socket = connectSecurely({ port, maxVersion, key: pem, cert: pem, session, rejectUnauthorized: false });
      let newSession: Buffer | undefined;
      socket.on('session', (offered) => {
        newSession = offered;
      });
      await once(socket, 'secureConnect');
      const isResumed = socket.isSessionReused();
      socket.write('POST /write HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n');
      const [response] = await once(socket, 'data');
      newSession ??= socket.getSession();
      socket.destroy();
      return { status: String(response).split(' ')[1], isResumed, session: newSession };
    };

    const [refused, admitted] = [await post(foreign), await post(files.get('admin'))];
    expect(refused).toMatchObject({ status: '403', session: expect.any(Buffer) });
    expect(admitted).toMatchObject({ status: '200', session: expect.any(Buffer) });
    expect(await post(foreign, refused.session)).toMatchObject({ status: '403', isResumed: false });
    expect(await post(undefined, admitted.session)).toMatchObject({ status: '403', isResumed: false });
  });

  it('says what is wrong with a certificate or a token', async () => {
    const url = await start();
    const issue = (name: string, role: string, days: number) =>
      authority.issueFile(name, { name, role: role as Role, hosts: [], days });
    const expired = await issue('expired', 'admin', -0.01);
    const guest = await issue('guest', 'guest', DAYS);
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * DAY_MS });
    const early = await issue('early', 'admin', DAYS).finally(() => vi.useRealTimers());
    const tokenOf = (from: CertificateAuthority, days: number) => {
      const headers = { authorization: `Bearer ${from.issueToken({ name: 'ann', role: 'read' }, days)}` };
      return ask(url, '/read', { credentials: trustOnly(), headers });
    };
    const answers = [expired, guest, early, join(directory, 'ca.crt')].map((file) =>
      ask(url, '/read', { credentials: new Credentials([file]) }),
    );

    expect(await Promise.all([...answers, tokenOf(authority, -1), tokenOf(other, 1)])).toEqual(
      [
        /^The certificate of expired expired on \d{4}-\d\d-\d\d,/,
        /^The certificate of the client does not name a role,/,
        /^The certificate of early is not valid before .* UTC,/,
        /^The request has no certificate or token,/,
        /^The token of ann expired on /,
        /^The token is not from an authority that this node trusts,/,
      ].map((pattern) => expect.stringMatching(pattern)),
    );
  });

  it('gives a probe the cause of a rejection as a code', async () => {
    const url = await start();
    const anna = { name: 'anna', role: 'read', hosts: [] } as const;
    const expired = await authority.issueFile('anna', { ...anna, days: -0.01 });
    const untrusted = await other.issueFile('anna', { ...anna, days: DAYS });
    vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 2 * DAY_MS });
    const early = await authority.issueFile('soon', { ...anna, days: DAYS }).finally(() => vi.useRealTimers());
    const probe = async (address: string, ...pems: string[]) => {
      const prober = new NodeProbe(new Credentials(pems));
      const answer = await prober.fetchReport(address, { timeoutMs: 10_000 }).finally(() => prober.close());
      return answer.type === 'forbidden' ? answer.denial : answer;
    };
    const readValidity = (file: string) => getCertificateValidity(new X509Certificate(readFileSync(file)));

    expect(await probe(url, expired)).toEqual({
      cause: 'client-expired',
      limitMs: readValidity(expired).endsMs,
    });
    expect(await probe(url, early)).toEqual({
      cause: 'client-not-yet-valid',
      limitMs: readValidity(early).startsMs,
    });
    expect(await probe(url, untrusted, join(directory, 'ca.crt'))).toEqual({ cause: 'client-untrusted' });
    expect(await probe(url, untrusted)).toEqual({ cause: 'server-untrusted' });
    expect(await probe(url.replace('https', 'http'), expired)).toEqual({ cause: 'client-without-tls' });
  });

  it('logs refused certificates once for each cause', async () => {
    const warnings: string[] = [];
    const url = await start({ warnings });
    for (const credentials of [trustOnly(), credentialsOf('read')]) await ask(url, '/write', { credentials });
    for (const name of ['ann', 'bob'])
      for (const [issuer, days] of [
        [other, DAYS],
        [authority, -0.01],
      ] as const) {
        const file = await issuer.issueFile(name, { name, role: 'read', hosts: [], days });
        await ask(url, '/read', { credentials: new Credentials([file, join(directory, 'ca.crt')]) });
      }
    expect(warnings).toEqual([
      expect.stringContaining('127.0.0.1 (client-untrusted)'),
      expect.stringContaining('127.0.0.1 (client-expired)'),
    ]);
  });

  it('asks a web client for a token, unless it is known', async () => {
    const url = await start();
    const statusOf = async (credentials: Credentials, authorization?: string) => {
      const agents = new HttpAgents({}, credentials);
      const headers = authorization === undefined ? {} : { authorization };
      const call = { method: 'GET', path: '/item', headers, timeoutMs: 10_000 } as const;
      const exchange = await sendHttpRequest(agents, url, { ...call, responseBytesMax: 10_000 });
      agents.destroy();
      return exchange.type === 'answered' && [exchange.status, exchange.headers['www-authenticate']];
    };
    const asked = [401, 'Bearer realm="raft"'];
    const bearer = (role: Role) => `Bearer ${authority.issueToken({ name: 'ann', role }, 1)}`;

    expect(await statusOf(trustOnly())).toEqual(asked);
    expect(await statusOf(trustOnly(), 'Bearer forged')).toEqual(asked);
    expect(await statusOf(trustOnly(), bearer('read'))).toEqual([403, undefined]);
    expect(await statusOf(credentialsOf('read'))).toEqual([403, undefined]);
    expect(await statusOf(trustOnly(), bearer('write'))).toEqual([200, undefined]);
  });

  it('is not trusted by a client that does not know its authority', async () => {
    const credentials = new Credentials([join(directory, 'other/ca.crt')]);

    expect(await ask(await start(), '/null', { credentials })).toMatch(/^failed: .*certificate/);
  });

  it('refuses connections without TLS with a reason, unless it accepts them for a while', async () => {
    const plain = (url: string) => ask(url.replace('https', 'http'), '/admin', {});

    expect(await plain(await start())).toBe('This node requires TLS: use https://.');
    expect(await plain(await start({ acceptsPlain: true }))).toBe('nobody');
  });

  it('closes the connection of a client that has left, TLS or not', async () => {
    const url = await start({ acceptsPlain: true });
    const port = Number(new URL(url).port);
    const plain = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
    const secure = connectSecurely({ port, rejectUnauthorized: false });
    for (const [socket, ready] of [
      [plain, 'connect'],
      [secure, 'secureConnect'],
    ] as const) {
      await once(socket, ready);
      socket.resume().end('POST /null HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\nx');
      await once(socket, 'end');
    }
  });

  it('stops at once while a client has not finished the handshake', async () => {
    const socket = connect(Number(new URL(await start()).port), '127.0.0.1');
    socket.on('error', () => {});
    const closed = new Promise((resolve) => socket.once('close', resolve));
    await new Promise((resolve) => socket.write('\x16', 'latin1', resolve));
    await closing.pop()?.();
    await closed;
  });
});

it('takes up new certificates and a new authority while it serves, until the old ones are forgotten', async () => {
  const place = join(directory, 'renewed');
  const first = await CertificateAuthority.create(place);
  const node = await first.issueFile('node', { name: '7', role: 'peer', hosts: [], days: DAYS });
  const ann = await first.issueFile('ann', { name: 'ann', role: 'write', hosts: [], days: DAYS });
  const copy = join(directory, 'old-ann.pem');
  await copyFile(ann, copy);
  const warnings: string[] = [];
  const url = await start({
    credentials: new Credentials([node], { warn: (message) => void warnings.push(message) }),
  });
  const before = await certificateOf(url);
  const askWith = (file: string) => ask(url, '/write', { credentials: new Credentials([file]) });
  const token = first.issueToken({ name: 'bob', role: 'write' }, DAYS);
  const askWithToken = () =>
    ask(url, '/write', {
      credentials: new Credentials([join(place, 'ca.crt')]),
      headers: { authorization: `Bearer ${token}` },
    });

  const second = await first.rotate();
  await second.renew();
  await eventually('the new certificate is in use', async () => (await certificateOf(url)) !== before || undefined);
  expect([await askWith(copy), await askWith(ann), await askWithToken()]).toEqual(['ann', 'ann', 'bob']);
  // The file has a certificate between that of ann and the old authority. Their order does not matter.
  const reversed = join(directory, 'reversed.pem');
  const blocks = readFileSync(ann, 'utf8').split(/(?<=-----END [A-Z ]+-----\n)/);
  await writeFile(reversed, blocks.reverse().join(''));
  expect(await askWith(reversed)).toBe('ann');

  await (await second.dropOldAuthorities()).renew();
  await eventually('the old authority is forgotten', async () => /^failed/.test(await askWith(copy)) || undefined);
  expect(await askWith(ann)).toBe('ann');
  expect(await askWithToken()).toMatch(/needs the role write/);

  await writeFile(node, 'damaged');
  await eventually('the damage is noticed', async () => {
    expect(await askWith(ann)).toBe('ann');
    return warnings[0];
  });
  expect(warnings).toEqual([expect.stringMatching(/The last valid certificate stays in use\.$/)]);

  await chmod(node, 0o400);
  await eventually('a change of permissions is reason to read it again', async () => {
    await askWith(ann);
    return warnings[1];
  });
});
