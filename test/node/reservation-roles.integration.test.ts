import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { postToServer } from '../../src/client/transport/http-request.ts';
import { createClient, createServer, httpTransport } from '../../src/index.ts';
import { decodeUtf8, toBytes } from '../../src/lib/bytes.ts';
import { KvMachine } from '../../src/machines/kv/kv-machine.ts';
import { HttpAgents } from '../../src/net/http/agents.ts';
import { HEADERS, PATHS } from '../../src/net/http/paths.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';
import type { Role } from '../../src/net/tls/roles.ts';
import { nodeId } from '../../src/raft/model/brands.ts';
import type { Server } from '../../src/raft/server.ts';
import { eventually } from '../support/eventually.ts';

const IDS = ['1', '2', '3'];
const SESSION = {
  [HEADERS.session]: 'a'.repeat(32),
  [HEADERS.sequence]: '1',
  [HEADERS.acknowledged]: '1',
  [HEADERS.sessionOpened]: '0',
};

let directory: string;
let servers: readonly Server[];
let urls: readonly string[];
const credentials = new Map<Role, Credentials>();

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'raft-test-'));
  const authority = await CertificateAuthority.create(directory);
  const issue = async (name: string, role: Role) =>
    new Credentials([await authority.issueFile(name, { name, role, hosts: ['127.0.0.1'], days: 1 })]);
  for (const role of ['write', 'admin'] as const) credentials.set(role, await issue(role, role));
  credentials.set('peer', await issue('9', 'peer'));
  servers = IDS.map((id) => createServer({ id, dataDir: join(directory, id), apply: new KvMachine() }));
  urls = await Promise.all(
    servers.map(async (server) =>
      httpTransport(server, {
        port: 0,
        tls: { credentials: await issue(server.id, 'peer'), acceptsPlain: false },
      }),
    ),
  );
  for (const server of servers) server.setConfiguration(IDS.map((id, at) => ({ id: nodeId(id), url: urls[at] })));
  await Promise.all(servers.map((server) => server.start()));
});

afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  await rm(directory, { recursive: true });
});

/** Returns the reservation of node 2. */
async function reserve(): Promise<number> {
  const client = createClient({ servers: urls, credentials: credentials.get('admin') });
  return await eventually('node 2 is reserved', async () => {
    await client.finishUpgrade();
    const { index } = await client.reserveStop({ id: nodeId('2'), ttlMs: 600_000, owner: 'boss' });
    return index ?? undefined;
  }).finally(() => client.close());
}

describe.each(['leader', 'follower'])('at a %s', (nodeRole) => {
  /** Asks again if the leader changes. */
  function send(role: Role, path: string, body: string | Uint8Array, headers = {}): Promise<string> {
    return eventually('a node answers', async () => {
      const url = urls[servers.findIndex((server) => server.status().role === nodeRole)];
      if (url === undefined) return undefined;
      const agents = new HttpAgents({}, credentials.get(role));
      const exchange = await postToServer(agents, url, { path, body: toBytes(body), headers, timeoutMs: 30_000 }, {});
      agents.destroy();
      const answer = exchange.type === 'answered' ? decodeUtf8(exchange.body) : 'unreachable';
      return /no-leader|not-leader|unreachable|outcome-unknown/.test(answer) ? undefined : answer;
    });
  }

  it('the role write cannot make, renew or end a reservation', async () => {
    const lease = await reserve();
    const release = JSON.stringify({ op: 'release', lease });
    for (const command of [
      release,
      `\uFEFF \t${release}`,
      Buffer.from(`\uFEFF${release}`, 'utf16le'),
      `{"op":"get","op":"rel\\u0065ase","lease":${lease}.0}`,
      JSON.stringify({ op: 'expire', lease }),
      JSON.stringify({ op: 'release', lease, lock: 'raft/stop/2/1' }),
      JSON.stringify({ op: 'txn', changes: [{ op: 'put', key: 'k', value: 'v' }], lease }),
      '{"op":"lock","lock":"raft\\/stop/1/1","owner":"boss","ttlMs":600000}',
    ]) {
      expect(await send('write', PATHS.command, command)).toContain('not-permitted');
      expect(await send('write', PATHS.commands, command)).toContain('not-permitted');
      expect(await send('write', PATHS.sessionCommand, command, SESSION)).toContain('not-permitted');
    }
    const renew = JSON.stringify({ op: 'renew', leases: [lease] });
    expect(await send('write', PATHS.query, renew)).toContain('not-permitted');
    expect(await send('admin', PATHS.query, renew)).toContain('"ended":[]');
    expect(await send('admin', PATHS.command, release)).toContain('"ok":true');
    expect(await reserve()).toBeGreaterThan(lease);
  });

  it('the role write releases its own leases, and none that begins after its request', async () => {
    const { lease } = JSON.parse(await send('write', PATHS.command, '{"op":"grant","ttlMs":600000}'));
    await send('write', PATHS.command, JSON.stringify({ op: 'release', lease }));
    expect(await send('write', PATHS.query, JSON.stringify({ op: 'lease', lease }))).toContain('"found":false');

    const next = Math.max(...servers.map((server) => server.status().lastIndex)) + 1;
    const series = `{"op":"grant","ttlMs":600000}\n{"op":"release","lease":${next}}\n`;
    expect(await send('write', PATHS.commands, series)).toContain(String.raw`\"found\":false`);
  });
});
