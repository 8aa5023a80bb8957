import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { expect, it, type TestContext, vi } from 'vitest';
import { createClient } from '../../src/client/client.ts';
import { createLightClient } from '../../src/client/http-client.ts';
import { decodeUtf8 } from '../../src/lib/bytes.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { Credentials } from '../../src/net/tls/credentials.ts';
import { PinnedCredentials } from '../../src/net/tls/pinned-credentials.ts';
import type { Caller } from '../../src/net/tls/roles.ts';
import { startNode } from '../../src/node/start-node.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const TIMEOUT_MS = 60_000;
const waitUntil = (check: () => boolean | Promise<boolean>) => vi.waitUntil(check, TIMEOUT_MS);

function buildCaller(name: string, ...prefixes: string[]): Caller {
  return { name, role: 'write', scope: prefixes.length === 0 ? undefined : { prefixes, readPrefixes: [] } };
}

async function prepare(first: Caller, { onTestFinished }: TestContext, create = createClient) {
  const directory = temporaryDirectory(onTestFinished);
  const authority = await CertificateAuthority.create(directory);
  const tls = await authority.issueFile('node-1', { name: '1', role: 'peer', hosts: [], days: 100 });
  const file = await authority.issueFile('app', { ...first, hosts: [], days: 100 });
  const sockets: Socket[] = [];
  const network = { beforeResponse: async () => {} };
  const relay = createServer((near) => {
    const far = connect(port, '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => {}));
    pipeline(
      near,
      far,
      async function* (chunks) {
        for await (const chunk of chunks) yield network.beforeResponse().then(() => chunk);
      },
      near,
      () => {},
    );
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  const servers = `https://127.0.0.1:${(relay.address() as AddressInfo).port}`;
  const [port = 0] = await reservePorts(1);
  // The client must not learn an address that avoids the relay.
  const node = await startNode({
    dataDir: join(directory, 'data'),
    listen: `127.0.0.1:${port}`,
    advertise: servers,
    tls,
  });
  onTestFinished(() => node.stop());
  const credentials = new Credentials([file]);
  const client = create({ servers, credentials, timeoutMs: TIMEOUT_MS, serverTimeoutMs: TIMEOUT_MS });
  const direct = createClient({
    servers: `127.0.0.1:${port}`,
    credentials: new Credentials([tls]),
    timeoutMs: TIMEOUT_MS,
  });
  const cut = () => {
    for (const socket of sockets.splice(0)) socket.destroy();
  };
  onTestFinished(() => {
    for (const each of [client, direct, relay]) each.close();
    cut();
  });
  await direct.finishUpgrade();
  const replace = async (caller: Caller) => {
    const { identity } = credentials;
    writeFileSync(file, await authority.issue({ ...caller, hosts: [], days: 100 }));
    await waitUntil(() => credentials.identity !== identity);
  };
  return { client, direct, credentials, replace, cut, network };
}

const [PLAIN, SCOPED] = [buildCaller('app'), buildCaller('app', 'a/')];

it.concurrent.for([
  ['a renewal', SCOPED, SCOPED, 'applied', 'batch'],
  ['another unscoped name', PLAIN, buildCaller('other'), 'applied', 'single'],
  ['other prefixes', SCOPED, buildCaller('app', 'a/', 'b/'), 'applied', 'series'],
  ['a first scope', PLAIN, SCOPED, 'outcome-unknown', 'batch'],
  ['a removed scope', SCOPED, PLAIN, 'outcome-unknown', 'single'],
  ['another scoped name', SCOPED, buildCaller('other', 'a/'), 'outcome-unknown', 'series'],
] as const)('counters stay exact across %s, and back', async ([, first, second, outcome, sender], context) => {
  const { client, direct, replace, cut, network } = await prepare(
    first,
    context,
    sender === 'single' ? createLightClient : createClient,
  );
  const keys = sender === 'batch' ? ['a/1', 'a/2', 'a/3'] : ['a/1'];
  let count = 0;
  const increment = async (key: string) => {
    const transaction = {
      conditions: [{ key, value: `${count - 1}` }],
      changes: [{ op: 'put', key, value: `${count}` }],
    } as const;
    if (sender !== 'series') return await client.transaction(transaction);
    for await (const { response } of client.commands([JSON.stringify({ op: 'txn', ...transaction })]))
      return JSON.parse(decodeUtf8(response));
  };
  const expectIncrements = async (expected: string) => {
    count++;
    const outcomes = keys.map((key) =>
      increment(key).then(
        ({ applied }) => (applied ? 'applied' : 'ran twice'),
        ({ code }) => code,
      ),
    );
    expect(await Promise.all(outcomes)).toEqual(keys.map(() => expected));
    expect(await direct.list('a/')).toEqual(new Map(keys.map((key) => [key, `${count}`])));
  };
  const loseNextResponse = (meanwhile = async () => {}) => {
    let loss: Promise<void> | undefined;
    network.beforeResponse = async () => {
      if (loss === undefined && (await direct.get('a/1')) === `${count}`) loss ??= meanwhile().then(cut);
      await loss;
    };
  };
  for (const key of keys) await client.put(key, '0');

  loseNextResponse(() => replace(second));
  await expectIncrements(outcome);
  await expectIncrements('applied');

  // The connections of the second certificate are still open.
  await replace(first);
  loseNextResponse();
  await expectIncrements('applied');
});

it.concurrent('new prefixes take effect beside open connections, and keep a lock', async (context) => {
  const { client, replace } = await prepare(SCOPED, context, createLightClient);
  const { token } = await client.lock('a/lock', { ttlMs: TIMEOUT_MS });
  await replace(buildCaller('app', 'a/', 'b/'));
  const result = await client.transaction({
    conditions: [{ lock: 'a/lock', token }],
    changes: [{ op: 'put', key: 'b/1', value: 'v' }],
  });
  expect(result.applied).toBe(true);
});

it.concurrent('a request that waits for a connection gets a renewal, but no other caller', async (context) => {
  const { credentials, replace } = await prepare(SCOPED, context);
  const pinned = new PinnedCredentials(credentials);
  await replace(SCOPED);
  const renewed = credentials.identity.context;
  expect(pinned.isOutdated).toBe(false);
  await replace(PLAIN);
  expect(pinned.client.secureContext).toBe(renewed);
});
