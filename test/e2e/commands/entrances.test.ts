// A rule holds at every entrance. Each row is a refusal, and names the entrances that can do the same thing. An entrance
// either refuses, or has the reason why it deliberately does not.

import { writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import {
  Credentials,
  connect,
  createClient,
  createServer,
  defineMachine,
  EchoMachine,
  httpPeer,
  httpTransport,
  KvMachine,
  logIndex,
  nodeId,
  type RaftClient,
  type Server,
  type StartedNode,
  type StateMachine,
  startNode,
  testMachine,
  testStore,
} from '../../../src/index.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { CertificateAuthority } from '../../../src/net/tls/authority.ts';
import { eventually } from '../../support/eventually.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { TestCluster } from './cluster-runner.ts';
import { patient, type RunOptions, raft } from './runner.ts';

/** Throws what the user would see if the entrance refuses. */
type Attempt = () => unknown;
type Row = readonly [rule: string, refusal: RegExp, entrances: Readonly<Record<string, Attempt | string>>];

const PATIENT = { timeoutMs: 60_000 };
const QUIET = { info: () => {}, warn: () => {} };
const GUESS: object = { ttl: 5 };
const SEVERAL = 'put public/motd hello\nput secret/password hunter2\n';

const validate = (input: unknown) => ({ value: { name: String(Object(input).name) } });
const DEFINITION = {
  name: 'shop',
  state: () => ({ names: [] as string[] }),
  commands: {
    add: (state: { names: string[] }, { name }: { name: string }) => state.names.push(name),
    fail: (): number => {
      throw new Error('It is sold out.');
    },
  },
  queries: { find: (_: unknown, id: number) => id },
  schemas: { add: { '~standard': { version: 1, vendor: 'test', validate } } },
} as const;
const shop = defineMachine(DEFINITION);

class OwnSnapshot extends KvMachine {
  override snapshot() {
    return [encodeUtf8('other')];
  }
}

const cleanUps: (() => unknown)[] = [];
let directory: string;
let certificate: string;
let cluster: TestCluster;
let leaderUrl: string;
let remote: RaftClient;
let node: StartedNode;
let client: RaftClient;
let shopNode: Awaited<ReturnType<typeof startShop>>;
let server: Server;
let serverUrl: string;

const startShop = () =>
  startNode({ machine: shop, dataDir: join(directory, 'shop'), listen: '127.0.0.1:0', logger: QUIET });

beforeAll(async () => {
  directory = temporaryDirectory((cleanUp) => void cleanUps.push(cleanUp));
  const authority = await CertificateAuthority.create(directory);
  certificate = await authority.issueFile('ann', { name: 'ann', role: 'admin', hosts: [], days: 1 });
  writeFileSync(join(directory, 'empty'), '');
  cluster = await TestCluster.up(3);
  cleanUps.push(() => cluster[Symbol.asyncDispose]());
  node = await startNode({ dataDir: join(directory, 'node'), listen: '127.0.0.1:0', logger: QUIET });
  shopNode = await startShop();
  server = createServer({ id: '1', dataDir: join(directory, 'server'), apply: new KvMachine() });
  cleanUps.push(node.stop, shopNode.stop, () => server.stop());
  serverUrl = await httpTransport(server, { port: 0 });
  server.setConfiguration([await httpPeer(serverUrl)]);
  await server.start();
  client = createClient({ servers: node.url, ...PATIENT });
  remote = await cluster.connect();
  cleanUps.push(
    () => client.close(),
    () => remote.close(),
  );
  await Promise.all([node.ready(PATIENT), shopNode.ready(PATIENT)]);
  await eventually('the server leads', () => server.command(encodeUtf8('get a')));
  leaderUrl = (await remote.leader(PATIENT)).url;
  const isHeard = async () => (await cluster.leader()).members.every((member) => member.isHeard !== false);
  await eventually('the leader hears all voters', async () => (await isHeard()) || undefined);
});

afterAll(async () => {
  for (const cleanUp of cleanUps.reverse()) await cleanUp();
});

async function run(args: readonly string[], options?: RunOptions): Promise<void> {
  const { code, stderr } = await raft(args, { cwd: directory, ...options });
  if (code !== 0) throw new Error(stderr);
}

const runAtNode = (line: string, input = '') => run(patient([...line.split(' '), '--server', node.url]), { input });
const runAtCluster = (line: string) => run([...line.split(' '), '--dir', cluster.dir]);
const runNode = (...flags: readonly string[]) => run(['node', 'run', '--id', '1', ...flags]);

function send(url: string, route: string, body: string | object = '', headers = {}): Promise<void> {
  const [method, path] = route.split(' ');
  return new Promise((resolve, reject) => {
    const sent = request(`${url}${path}`, { method, headers, agent: false }, async (response) => {
      const answer = `${response.statusCode} ${await text(response)}`;
      if (response.statusCode === 200) resolve();
      else reject(new Error(answer));
    });
    sent.on('error', reject).end(typeof body === 'string' ? body : JSON.stringify(body));
  });
}

function create(options: object = {}): Server {
  const created = createServer({ id: '1', dataDir: temporaryDirectory(), apply: new EchoMachine(), ...options });
  onTestFinished(() => created.stop());
  return created;
}

async function startServer(options: object): Promise<Server> {
  const created = create(options);
  created.setConfiguration([await httpPeer(await httpTransport(created, { port: 0 }))]);
  await created.start();
  return created;
}

async function start(options: object): Promise<void> {
  await (await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', ...options })).stop();
}

async function useOnce(): Promise<StateMachine> {
  const apply = { apply: (_: number, command: Uint8Array) => command, query: (query: Uint8Array) => query };
  await (await startServer({ apply })).stop();
  return apply;
}

async function keepOneVoter() {
  const voters = (await cluster.leader()).members
    .slice(0, 1)
    .map(({ id, url }) => ({ id: nodeId(id), url: url ?? '' }));
  return { voters, learners: [], expectIndex: null, isForced: false };
}

/** The calls for keys, which these three entrances share. */
const inEachStore = (call: (store: RaftClient) => unknown) => ({
  'the client': () => call(client),
  'node.client': () => call(node.client),
  testStore: () => call(Object(testStore())),
});

/** The ways to send a defined machine's command. */
const inEachShop = (call: (commands: typeof shopNode.commands) => unknown) => ({
  'node.commands': () => call(shopNode.commands),
  connect: async () => {
    using connected = connect(shop, { servers: shopNode.url, ...PATIENT });
    await call(connected.commands);
  },
  testMachine: () => call(Object(testMachine(shop)).commands),
});

const asShopText = (command: string) => ({
  'raft command': () => run(patient(['command', command, '--server', shopNode.url])),
  HTTP: () => send(shopNode.url, 'POST /raft/command', command),
  'node.client': () => shopNode.client.command(command),
});

const atEachDestination = (path: string) => ({
  'raft backup': () => runAtNode(`backup ${path} --once`),
  'raft node run': () => runNode('--data-dir', path),
  startNode: () => start({ dataDir: path }),
  createServer: () => startServer({ dataDir: path }),
  'other commands': 'They share the parser of raft backup, as check-path.test.ts shows.',
  'a data directory that exists': 'A member of a working cluster starts with the flags that it has.',
});

const ONLY_COMMAND = 'Nothing else can do this.';

const TABLE: readonly Row[] = [
  [
    'an address that other hosts can reach, without TLS',
    /needs a certificate/,
    {
      'raft node run': () => runNode('--data-dir', temporaryDirectory(), '--listen', '0.0.0.0:7600'),
      startNode: () => start({ listen: '0.0.0.0:0' }),
      httpTransport: () => httpTransport(create(), { host: '0.0.0.0', port: 0 }),
    },
  ],
  [
    'a change that removes most of the healthy voters',
    /most of the healthy voters/,
    {
      'raft config set': () => runAtCluster('config set node1'),
      'raft config remove': () => runAtCluster('config remove node2 node3'),
      'raft cluster remove': () => runAtCluster('cluster remove node2 node3'),
      HTTP: async () => send(leaderUrl, 'POST /raft/configuration', { voters: (await keepOneVoter()).voters }),
      'HTTP, in the form of the Go library': async () =>
        send(leaderUrl, 'POST /raft/setconfiguration', { peers: (await keepOneVoter()).voters }),
      'the client, and so node.client and Server': async () => remote.changeConfiguration(await keepOneVoter()),
      'a request with expect or force': 'A program cannot be asked, so that is its --yes. Every release knows both.',
    },
  ],
  [
    'several commands as one',
    /several commands/,
    {
      'raft command': () => runAtNode('command --file -', SEVERAL),
      HTTP: () => send(node.url, 'POST /raft/command', SEVERAL),
      'HTTP, with a quoted key': () => send(node.url, 'POST /raft/command', 'put "a" 1\nput b 2'),
      createServer: () => server.command(encodeUtf8(SEVERAL)),
      ...inEachStore((store) => store.command(encodeUtf8(SEVERAL))),
      'put, PUT /kv/ and a JSON command': 'The value is separate from the command, so these store any text.',
    },
  ],
  [
    'a rejected command',
    /^422 |refused|sold out/,
    {
      'HTTP, the store': () => send(node.url, 'POST /raft/command', 'frob'),
      'HTTP, the store under createServer': () => send(serverUrl, 'POST /raft/command', 'frob'),
      'HTTP, a defined machine': () => send(shopNode.url, 'POST /raft/command', 'fail'),
      'raft command': asShopText('fail')['raft command'],
      ...inEachShop((commands) => commands.fail()),
      'command(), streams, batches and /raft/sessioncommand': "They return the machine's bytes, for any machine.",
      'a query that throws, over HTTP':
        'The clients of the last release use that route, and read the error from a 200.',
      'a plain machine': 'Only its author knows what its responses mean.',
    },
  ],
  [
    'empty input, which a failed command leaves',
    /is empty|has no keys/,
    {
      'raft kv put': () => runAtNode('kv put a -'),
      'raft kv cas': () => runAtNode('kv cas a old -'),
      'raft kv import': () => runAtNode('kv import empty'),
      'raft command -': () => runAtNode('command -'),
      'raft command --file': () => runAtNode('command --file empty'),
      'POST /raft/command': () => send(node.url, 'POST /raft/command'),
      'put and PUT /kv/': "The caller passes the value itself, as with raft kv put KEY ''.",
      'commands() and POST /raft/commands': 'The caller gets a result for each command, and so sees none.',
    },
  ],
  ['a destination on another host', /only to local paths/, atEachDestination('nas:backups/raft')],
  ['a destination that no shell has expanded', /does not expand/, atEachDestination('~/raft')],
  [
    'deleting or replacing all keys',
    /--yes|empty prefix|"prefix"/,
    {
      'raft kv delete': () => run(['kv', 'delete', '--prefix', '', '--server', node.url]),
      HTTP: () => send(node.url, 'POST /raft/command', { op: 'deletePrefix', prefix: '' }),
      ...inEachStore((store) => store.deletePrefix('')),
      'raft snapshot restore': 'It refuses too. That needs a backup, which exact-writes.test.ts has.',
    },
  ],
  [
    'an unknown field of a request',
    /(Unknown|no) field \\?"ttl/,
    {
      'HTTP, members': () => send(node.url, 'POST /raft/configuration', { voters: [], ...GUESS }),
      'HTTP, a reservation': () => send(node.url, 'POST /raft/reserve', { id: '1', ...GUESS }),
      'the client, members': async () => client.changeConfiguration({ ...(await keepOneVoter()), ...GUESS }),
      'the client, a reservation': () => client.reserveStop({ id: nodeId('1'), ttlMs: 1_000, owner: 'a', ...GUESS }),
      'createServer, members': async () => server.changeConfiguration({ ...(await keepOneVoter()), ...GUESS }),
      'createServer, a reservation': () => server.reserveStop({ id: nodeId('1'), ttlMs: 1_000, owner: 'a', ...GUESS }),
      'a member in the library': 'Programs pass the members of a status, which have further fields.',
    },
  ],
  [
    'an unknown option, parameter or field about expiry',
    /"ttl\\?"/,
    {
      ...inEachStore((store) => store.put('a', '1', GUESS)),
      'PUT /kv/': () => send(node.url, 'PUT /kv/a?ttl=5', '1'),
      'POST /raft/command': () => send(node.url, 'POST /raft/command', { op: 'put', key: 'a', value: '1', ...GUESS }),
      'raft kv import': () => runAtNode('kv import -', '{"key":"a","value":"1","ttl":5}'),
      createClient: () => createClient({ servers: node.url, ...GUESS }),
      connect: () => connect(shop, { servers: shopNode.url, ...GUESS }),
      startNode: () => start(GUESS),
      createServer: () => create(GUESS),
      httpTransport: () => httpTransport(create(), { port: 0, ...GUESS }),
      Server: () => server.command(encodeUtf8('put a 1'), GUESS),
      defineMachine: () => defineMachine({ ...DEFINITION, ...GUESS }),
      testMachine: () => testMachine(shop, GUESS),
    },
  ],
  [
    'an unknown field of a change in a transaction',
    /refused|ttl/,
    inEachStore((store) => store.transaction({ changes: [{ op: 'put', key: 'a', value: '1', ...GUESS }] })),
  ],
  ['an extra argument', /too many arguments/, inEachStore((store) => Object(store).delete('a', {}, 1))],
  ['a second input', /one input/, inEachShop((commands) => Object(commands).add({ name: 'a' }, 1))],
  [
    'a put without a value',
    /value/,
    {
      'raft kv import': () => runAtNode('kv import -', '{"key":"a"}'),
      HTTP: () => send(node.url, 'POST /raft/command', { op: 'put', key: 'a' }),
      ...inEachStore((store) => Object(store).put('a')),
    },
  ],
  [
    'an input that its schema would change',
    /schema would drop/,
    { ...asShopText('add {"name":"a","ttl":5}'), ...inEachShop((commands) => commands.add({ name: 'a', ...GUESS })) },
  ],
  [
    'an integer that would be rounded',
    /would be rounded/,
    {
      ...asShopText('fail 9007199254740993'),
      'a query over HTTP': () => send(shopNode.url, 'POST /raft/query', 'find 9007199254740993'),
      'typed calls': 'They take a number, which the program has rounded already.',
    },
  ],
  [
    'a machine object that has run before',
    /earlier start/,
    {
      startNode: async () => start({ machine: await useOnce() }),
      'a factory that returns it again': 'That is the way past the guard, for a machine without state.',
      createServer: async () => startServer({ apply: await useOnce() }),
    },
  ],
  [
    'a subclass of KvMachine that changes snapshot without restore',
    /not restore/,
    {
      startNode: () => start({ machine: () => new OwnSnapshot() }),
      createServer: () => create({ apply: new OwnSnapshot() }),
      'the other faults of a machine, and edited code':
        'The adapters find them, and every node runs its machine in one.',
    },
  ],
  [
    'a public host name, without TLS',
    /^403 /,
    {
      startNode: () => send(node.url, 'GET /raft/status', '', { host: 'example.com' }),
      httpTransport: () => send(serverUrl, 'GET /raft/status', '', { host: 'example.com' }),
      'raft node run': () => send(leaderUrl, 'GET /raft/status', '', { host: 'example.com' }),
    },
  ],
  [
    'credentials with an http:// address',
    /does not use TLS/,
    {
      commands: () => run(['kv', 'get', 'a', '--server', node.url, '--tls', certificate]),
      createClient: () => createClient({ servers: node.url, tls: certificate }),
      connect: () => connect(shop, { servers: shopNode.url, tls: certificate }),
      httpPeer: () => httpPeer(node.url, new Credentials([certificate])),
      'node.client, peers and join': 'A node has both while its cluster moves to TLS.',
    },
  ],
  [
    'an empty node on a network, without peers or join',
    /To found a cluster/,
    {
      'raft node run': () =>
        runNode(
          '--data-dir',
          temporaryDirectory(),
          '--listen',
          '0.0.0.0:7600',
          '--insecure',
          '--advertise',
          'http://127.0.0.1:7600',
        ),
      startNode: () => start({ listen: '0.0.0.0:0', advertise: 'http://127.0.0.1:1', insecure: true }),
      createServer: 'It founds a cluster only after setConfiguration.',
    },
  ],
  [
    'a watch of a key that ends with a slash',
    /--prefix/,
    {
      'raft kv watch': () => run(['kv', 'watch', 'a/', '--server', node.url]),
      'HTTP and the library': 'The caller writes "key" or "prefix", which is what --exact says.',
    },
  ],
  [
    'an unknown RAFT_NODE_* variable',
    /RAFT_NODE_LISTN/,
    {
      'raft node run': () =>
        run(['node', 'run', '--id', '1', '--data-dir', temporaryDirectory()], { env: { RAFT_NODE_LISTN: '1' } }),
      startNode: 'It takes its settings as options, and refuses an unknown one.',
    },
  ],
  [
    'UTF-16 without a byte-order mark',
    /^422 |not applied|not JSON|UTF/,
    {
      'raft command': () => runAtNode('command -', 'p\0u\0t\0 \0a\0 \x001\0'),
      'raft kv import': () => runAtNode('kv import -', '[\0]\0'),
      HTTP: () => send(node.url, 'POST /raft/command', 'p\0u\0t\0 \0a\0 \x001\0'),
    },
  ],
  [
    'what has one entrance, and a test of its own',
    /./,
    {
      'a join without a deny file, or of a removed node': 'raft node run and startNode share the code that joins.',
      'a node or a client of an old release': 'Every connection begins with the same check.',
      'raft tls issue with a read prefix inside a writable one': ONLY_COMMAND,
      'raft recover apply while the cluster has a leader': ONLY_COMMAND,
      'raft log salvage without --without-users': ONLY_COMMAND,
      'a switch with a value, and two clusters to choose from':
        'All commands share these flags, and programs have none.',
    },
  ],
];

describe.each(TABLE)('%s', (_, refusal, entrances) => {
  for (const [entrance, attempt] of Object.entries(entrances))
    if (typeof attempt === 'function')
      it(`is refused by ${entrance}`, async () => {
        const error = await Promise.try(attempt).then(
          () => expect.unreachable('it was accepted'),
          (thrown) => thrown,
        );
        expect([error.message, ...(error.suggestions ?? [])].join('\n')).toMatch(refusal);
      });

  it('leaves the keys and the members as they were', async () => {
    expect(await client.list()).toEqual(new Map());
    expect((await cluster.leader()).members).toHaveLength(3);
  });
});

describe('there is a way past the guard for', () => {
  it('an open address', async () => {
    // The guard takes this spelling of 127.0.0.1 for another address, so the test exposes nothing.
    await expect(httpTransport(create(), { host: '127.1', port: 0 })).rejects.toThrow('needs a certificate');
    expect(await httpTransport(create(), { host: '127.1', port: 0, insecure: true })).toMatch(/^http:/);
  });

  it('a value with lines that look like commands', async () => {
    await send(node.url, 'POST /raft/command', { op: 'put', key: 'json', value: SEVERAL });
    await send(node.url, 'PUT /kv/rest', SEVERAL);
    await send(node.url, 'POST /raft/command', 'put text one\ntwo');
    expect(Object.fromEntries(await client.list())).toEqual({ json: SEVERAL, rest: SEVERAL, text: 'one\ntwo' });
  });

  it('input that may be empty', async () => {
    await runAtNode('kv import empty --force');
    await runAtNode('command -', '\n');
  });

  it('removing most voters', async () => {
    const expectIndex = logIndex((await cluster.leader()).configuration.index);
    await remote.changeConfiguration({ ...(await keepOneVoter()), expectIndex, isDryRun: true });
    await runAtCluster('config remove node2 node3 --dry-run');
    await runAtCluster('config remove node2 node3 --yes');
  });
});
