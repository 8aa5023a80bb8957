import { expect, it, onTestFinished, vi } from 'vitest';
import queue from '../../examples/queue/queue.ts';
import {
  connect,
  createClient,
  createServer,
  httpTransport,
  listWithIndex,
  localPeer,
  RaftError,
  startNode,
} from '../../src/index.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const GUESS: object = { ttl: 5_000 };
const PATIENT_GUESS = { ...GUESS, timeoutMs: 60_000 };

function recordWarnings(): () => string[] {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  return () => warn.mock.calls.map(([message]) => String(message)).filter((text) => text.includes(' ignores '));
}

const toWarning = (owner: string) => expect.stringContaining(`${owner} ignores the key "ttl".`);

it('each call of a client warns once of an unknown option, and succeeds', async () => {
  const getWarnings = recordWarnings();
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0', ...GUESS });
  using client = createClient({ servers: node.url, ...PATIENT_GUESS });
  const calls = {
    ready: () => node.ready(PATIENT_GUESS),
    put: () => client.put('a', '1', GUESS),
    get: () => client.get('a', GUESS),
    list: () => client.list('', GUESS),
    listWithIndex: () => listWithIndex(client, '', GUESS),
    delete: () => client.delete('a', GUESS),
    command: () => client.command('put a 1', GUESS),
    commands: () => client.commands(['put a 1'], GUESS)[Symbol.asyncIterator]().next(),
    query: () => client.query('get a', GUESS),
    transaction: () => client.transaction({ changes: [{ op: 'delete', key: 'a' }] }, GUESS),
    status: () => client.status(node.url, GUESS),
    leader: () => client.leader(GUESS),
    finishUpgrade: () => client.finishUpgrade(GUESS),
    watch: () => client.watch({ key: 'a', ...GUESS }),
    lease: async () => (await client.lease(GUESS)).release(),
    register: async () => (await client.register('a', '1', { onChange() {}, ...GUESS })).release(),
    elect: async () => (await client.elect('a', GUESS)).release(),
    lock: async () => (await client.lock('a', GUESS)).release(),
  };

  for (const call of Object.values(calls)) for (let i = 0; i < 2; i++) await call();

  expect(getWarnings()).toEqual(['startNode', 'The client', ...Object.keys(calls)].map(toWarning));
  expect(getWarnings().at(-1)).toContain('Did you mean "ttlMs"?');
});

it('a defined machine and a server warn of an unknown option', async () => {
  const getWarnings = recordWarnings();
  await using node = await startNode({ machine: queue, dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using client = connect(queue, { servers: node.url });
  await client.commands.add('mail', PATIENT_GUESS);
  await node.queries.waiting(undefined, PATIENT_GUESS);
  const server = createServer({ id: '1', dataDir: temporaryDirectory(), apply: (_, command) => command, ...GUESS });
  onTestFinished(() => server.stop());
  await httpTransport(server, { port: 0, ...GUESS });
  server.setConfiguration([localPeer(server)]);
  await server.start();
  // The server may not lead yet.
  await server.ready(GUESS).catch(() => {});

  expect(getWarnings()).toEqual(['add', 'waiting', 'createServer', 'httpTransport', 'Server.ready'].map(toWarning));
});

it('the stack of each failed call shows its own caller', async () => {
  using client = createClient({ servers: `127.0.0.1:${(await reservePorts(1))[0]}` });
  const callers = {
    saveUser: async () => void (await client.put('a', '1')),
    loadUser: async () => void (await client.get('a')),
    listUsers: async () => void (await client.list()),
    cacheUsers: async () => void (await listWithIndex(client)),
    lockUser: async () => void (await client.lock('a')),
    showLeader: async () => void (await client.leader()),
  };

  const stacks = await Promise.all(Object.values(callers).map((call) => call().catch(({ stack }) => stack)));

  expect(stacks).toEqual(Object.keys(callers).map((name) => expect.stringContaining(name)));
});

it('an error from another copy of the library is recognized by its name', async () => {
  const copy = await import(new URL('../../dist/index.js', import.meta.url).href);
  const error = await copy.startNode({}).catch((reason: unknown) => reason);
  expect(error).not.toBeInstanceOf(RaftError);
  expect(error).toMatchObject({ name: 'RaftError', code: 'usage' });
});
