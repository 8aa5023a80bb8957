import { get } from 'node:https';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Credentials, createClient, type StartNodeOptions, startNode } from '../../../src/index.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import type { Role } from '../../../src/net/tls/roles.ts';
import { reservePorts } from '../../support/reserve-ports.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { raft } from './runner.ts';

const PATIENT = { timeoutMs: 60_000 };

async function prepare() {
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const issue = (name: string, role: Role) => authority.issueFile(name, { name, role, hosts: [], days: 100 });
  const [dataDir, address] = [temporaryDirectory(), `127.0.0.1:${await reservePorts(1)}`];
  const logger = { info: () => {}, warn: vi.fn() };
  const start = async (options: Partial<StartNodeOptions> = {}) => {
    const node = await startNode({ dataDir, listen: address, logger, ...options });
    onTestFinished(node.stop);
    await node.ready(PATIENT);
    return node;
  };
  return { issue, address, logger, start, tls: await issue('1', 'peer'), admin: await issue('ann', 'admin') };
}

it('credentials with an http address are refused, except from the node itself and its stop hook', async () => {
  const { address, logger, start, tls, admin } = await prepare();
  const url = `http://${address}`;
  const node = await start({ tls, acceptPlain: true, advertise: url });
  const message = `Credentials are set, but ${url} does not use TLS. Nothing was sent.`;

  const put = await raft(['kv', 'put', 'color', 'blue', '--tls', admin, '--server', url]);
  expect(put).toMatchObject({ code: 2, stderr: `Error: ${message}\n  Use https://${address}, or omit --tls.\n` });
  expect(() => createClient({ servers: [address, url], credentials: new Credentials([admin]) })).toThrow(message);
  expect(await node.client.get('color', PATIENT)).toBeUndefined();
  const askToStop = async (file: string) =>
    (await raft(['node', 'may-stop', url], { env: { RAFT_SERVER: url, RAFT_TLS: file } })).stderr;
  expect(await askToStop(admin)).toContain('or unset RAFT_TLS');
  expect(await askToStop(tls)).not.toContain('Credentials');

  for (const token of ['a', 'b']) await fetch(`${url}/kv/color`, { headers: { authorization: `Bearer ${token}` } });
  expect(logger.warn.mock.calls.filter(([text]) => text.includes('token over http://'))).toHaveLength(1);
});

it('a restart keeps accepting plain text only while a member has an http address, and status says so', async () => {
  const { address, start, tls, admin } = await prepare();
  const readPlain = async () => (await fetch(`http://${address}/kv/`)).status;
  const run = (...args: string[]) => raft([...args, '--server', address, '--tls', admin]);
  await (await start()).stop();
  await (await start({ tls, acceptPlain: true })).stop();

  const moving = await start();
  expect(await readPlain()).toBe(200);
  expect((await run('status')).stdout).toContain('Anyone can read and change all data through node-1');
  expect(await run('config', 'add', `1=https://${address}`)).toMatchObject({ code: 0 });
  await moving.stop();

  await start();
  expect(await readPlain()).toBe(403);
  expect((await run('status')).stdout).not.toContain('Anyone can');
});

it('a credential gives what it says: metrics no data, and a read prefix no writes', async () => {
  const { issue, address, start, tls } = await prepare();
  await start({ tls });
  const credentials = new Credentials([await issue('prometheus', 'metrics')]);
  const ask = (path: string) =>
    new Promise((resolve) =>
      get(`https://${address}${path}`, { ...credentials.client, agent: false }, (each) =>
        resolve(each.resume().statusCode),
      ),
    );

  expect(await Promise.all(['/metrics', '/readyz', '/raft/stats', '/raft/log', '/kv/'].map(ask))).toEqual([
    200, 200, 403, 403, 403,
  ]);
  expect(await raft('tls issue billing --role write --prefix a/ --read-prefix a/rates/'.split(' '))).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('"a/rates/" cannot be read-only, because it is inside "a/".'),
  });
});
