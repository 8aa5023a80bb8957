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
  testMachine,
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

it('an argument in the wrong place gets one warning with a cure, and changes nothing', async () => {
  const getWarnings = recordWarnings();
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using typed = createClient({ servers: node.url, timeoutMs: 60_000 });
  const client = Object(typed);
  const [work, signal] = [vi.fn(), AbortSignal.abort()];
  const slips: [RegExp, () => unknown][] = [
    [/^put .*"ttlMs".* transaction\(/, () => client.put('a', '1', { ttlMs: 1 })],
    [/^put ignores the string .* transaction\(/, () => client.put('a', '2', 'secret', 60)],
    [/^put ignores the Date /, () => client.put('a', '3', new Date())],
    [/^get ignores the AbortSignal .*signal }/, () => client.get('a', signal)],
    [/^delete ignores the Array /, () => client.delete('b', ['a'])],
    [/^list ignores the function .* result/, () => client.list('', work)],
    [/^query ignores the number .*{ signal }/, () => client.query('get a', 5_000)],
    [/^lease ignores the number .*{ ttlMs }/, () => client.lease(60_000)],
    [/^lock .*"timeoutMs".* waitMs/, async () => (await client.lock('a', { timeoutMs: 1 })).release()],
    [/^lock .* options.* withLock\(client, name, work\)/, async () => (await client.lock('a', work)).release()],
    [/^lock .* extra .* withLock/, async () => (await client.lock('a', {}, work)).release()],
    [/^elect .* whileElected\(client, name, task\)/, async () => (await client.elect('a', work)).release()],
    [/^locks ignores the object /, () => client.locks('', { signal })],
    [/^statusAll ignores the object /, () => client.statusAll({ signal })],
    [/^watch ignores the function .*for await/, () => client.watch({ key: 'a' }, work)],
    [/^watchBatches ignores the object .*signal }/, () => client.watchBatches({ key: 'a' }, { signal })],
    [/^whileLeader ignores the object /, () => Object(node).whileLeader(() => {}, { signal })],
    [/^add ignores the number .* one object/, () => Object(testMachine(queue)).commands.add('mail', 5)],
  ];

  for (const [, slip] of slips) for (let i = 0; i < 2; i++) await slip();

  expect(getWarnings()).toEqual(slips.map(([pattern]) => expect.stringMatching(pattern)));
  expect(String(getWarnings())).not.toContain('secret');
  expect(work).not.toHaveBeenCalled();
  expect(await typed.get('a')).toBe('3');
});

it('a call may be the callback of map or forEach, but a second input warns', async () => {
  const getWarnings = recordWarnings();
  await using node = await startNode({ machine: queue, dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  await node.ready({ timeoutMs: 60_000 });
  await using store = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using client = createClient({ servers: store.url, timeoutMs: 60_000 });
  const { get, list, delete: remove, locks } = Object(client);
  const [names, calls] = [['a', 'b'], [] as unknown[]];
  for (const call of [get, list, remove, locks, node.commands.add, testMachine(queue).commands.add])
    for (const items of [names, new Set(names), new Map(names.entries())])
      items.forEach((...args: unknown[]) => void calls.push(call.apply(client, args)));
  await Promise.all([...calls, get.call(client, 'a', false, null)]);
  expect(getWarnings()).toEqual([]);

  await Object(node).commands.add('mail', 'urgent');
  await Object(node).queries.waiting('mail', 0, ['other']);
  await Object(node)
    .watch.waiting(undefined, () => {})
    .return();
  expect(getWarnings().map((text) => text.split(' ')[0])).toEqual(['add', 'waiting', 'watch.waiting']);
});

it('an error names the wrong value and the cure, and keeps its code', async () => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using typed = createClient({ servers: node.url, timeoutMs: 60_000 });
  const client = Object(typed);
  const changes = [{ op: 'delete', key: 'b' }];
  const check = (condition: object) =>
    client.transaction({ conditions: [{ key: 'c', exists: false }, condition], changes });
  const slips: [string, RegExp, () => unknown][] = [
    ['machine-error', /"a" .* not undefined.* exists: false/, () => check({ key: 'a', value: undefined })],
    ['machine-error', /"a" must be a string, not a number\. .*stringify\(\)\.$/, () => check({ key: 'a', value: 1 })],
    ['machine-error', /name of a lock .* not a number/, () => check({ lock: 7, token: 1 })],
    ['machine-error', /changed twice\.$/, () => client.transaction({ changes: [...changes, ...changes] })],
    ['machine-error', /Write { conditions/, () => client.transaction({ changes: changes[0] })],
    ['machine-error', /"port" must be a string, not a number/, () => client.register('port', 8080)],
    ['machine-error', /name must be a string, not a number/, () => client.lock(42)],
    ['usage', /JSON\.stringify/, () => client.put('a', {})],
    ['usage', /controller\.signal/, () => client.get('a', { signal: new AbortController() })],
    ['usage', /controller\.signal/, () => client.lock('a', { signal: new AbortController() })],
    ['usage', /new Credentials/, async () => createClient({ servers: node.url, credentials: Object('app.pem') })],
  ];
  for (const [code, pattern, slip] of slips)
    await expect(slip()).rejects.toMatchObject({ code, message: expect.stringMatching(pattern) });
});

it('return() ends a watch that waits for a change', async () => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using client = createClient({ servers: node.url, timeoutMs: 60_000 });
  for (const method of ['watch', 'watchBatches'] as const) {
    const onNotice = vi.fn();
    const changes = client[method]({ key: 'quiet', onNotice })[Symbol.asyncIterator]();
    const next = changes.next();
    await vi.waitFor(() => expect(onNotice).toHaveBeenCalled(), 60_000);
    await changes.return?.();
    expect(await next).toEqual({ done: true, value: undefined });
  }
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

it('a call as the callback of Array.from or map gets no warning, but another number does', async () => {
  const getWarnings = recordWarnings();
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using typed = createClient({ servers: node.url, timeoutMs: 60_000 });
  const client = Object(typed);
  await Promise.all(Array.from(new Set(['a', 'b', 'c']), client.list, client));
  const leases = await Promise.all([{ ttlMs: 5_000 }].map(client.lease, client));
  await Object(leases[0]).release();
  expect(getWarnings()).toEqual([]);

  await client.list('a', 2);
  expect(getWarnings()).toEqual([expect.stringMatching(/^list ignores the number/)]);
});
