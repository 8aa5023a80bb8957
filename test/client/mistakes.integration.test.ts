import { runInNewContext } from 'node:vm';
import { expect, it, onTestFinished, vi } from 'vitest';
import queue from '../../examples/queue/queue.ts';
import {
  Credentials,
  connect,
  createClient,
  createServer,
  httpTransport,
  listWithIndex,
  RaftError,
  startNode,
  testMachine,
} from '../../src/index.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const GUESS: object = { ttl: 5_000 };

async function expectRefusal(call: () => unknown, pattern: RegExp | string) {
  await expect((async () => call())()).rejects.toMatchObject({
    code: 'usage',
    message: expect.stringMatching(pattern),
  });
}

it('each call of a client refuses an unknown option, and sends nothing', async () => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using client = createClient({ servers: node.url, timeoutMs: 60_000 });
  const { index } = await client.put('first', '1');
  const calls = {
    createClient: () => createClient({ servers: node.url, ...GUESS }),
    ready: () => node.ready(GUESS),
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
    lease: () => client.lease(GUESS),
    register: () => client.register('a', '1', GUESS),
    elect: () => client.elect('a', GUESS),
    lock: () => client.lock('a', GUESS),
  };

  for (const [name, call] of Object.entries(calls)) await expectRefusal(call, `^${name} has no option "ttl"`);

  await expectRefusal(calls.lock, 'Did you mean "ttlMs"');
  expect(node.status().lastIndex).toBeLessThanOrEqual(index + 1);
  expect([...(await client.list()).keys()]).toEqual(['first']);
});

it('options may be an instance of a class, and none of them is dropped', async () => {
  class NodeSettings {
    readonly #directory = temporaryDirectory();
    listen = '127.0.0.1:0';
    get dataDir() {
      return this.#directory;
    }
    describe() {}
  }
  class Expiry {
    ttlMs = 600_000;
  }
  await using node = await startNode(new NodeSettings());
  using client = createClient(Object.create({ servers: node.url, timeoutMs: 60_000 }));

  await client.put('a', '1', new Expiry());
  expect(await client.getItem('a')).toHaveProperty('expiresAtMs');
  await expectRefusal(() => client.get('a', Object(new Expiry())), '^get has no option "ttlMs"');
  await expectRefusal(() => client.put('a', '2', Object.create(new Expiry())), 'inherited option.*{ ttlMs }');
  await expectRefusal(() => createClient(Object.create({ servers: node.url, ...GUESS })), 'no option "ttl"');
});

it('a defined machine and a server refuse an unknown option, and a second input', async () => {
  await using node = await startNode({ machine: queue, dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using client = connect(queue, { servers: node.url });
  const options = { id: '1', dataDir: temporaryDirectory(), apply: () => new Uint8Array() };
  const server = createServer(options);
  onTestFinished(() => server.stop());

  await expectRefusal(() => client.commands.add('mail', GUESS), '^add has no option');
  await expectRefusal(() => node.queries.waiting(undefined, GUESS), '^waiting has no option');
  await expectRefusal(() => createServer({ ...options, ...GUESS }), '^createServer has no option');
  await expectRefusal(() => httpTransport(server, { port: 0, ...GUESS }), '^httpTransport has no option');
  await expectRefusal(() => server.ready(GUESS), '^Server.ready has no option');
  for (const { commands } of [Object(node), Object(client), Object(testMachine(queue))])
    for (const second of [0, 5, 'urgent', ['other']])
      await expectRefusal(() => commands.add('mail', second), 'one input');
  await expectRefusal(() => Object(node).commands.add('mail', {}, 1), 'too many arguments');
  await expectRefusal(() => Object(node).watch.waiting(undefined, () => {}), 'for await');
  expect(await node.commands.add('mail', { timeoutMs: 60_000 })).toBe(1);
});

it('an argument in the wrong place is refused with a cure, and changes nothing', async () => {
  await using node = await startNode({ dataDir: temporaryDirectory(), listen: '127.0.0.1:0' });
  using typed = createClient({ servers: node.url, timeoutMs: 60_000 });
  const client = Object(typed);
  const [work, signal] = [vi.fn(), AbortSignal.abort()];
  const slips: [RegExp, () => unknown][] = [
    [/^put .*"ifAbsent".* conditions/, () => client.put('a', '1', { ifAbsent: true })],
    [/^put (?!.*secret).* type string.* ttlMs/, () => client.put('a', '2', 'secret', 60)],
    [/^put .* type Date/, () => client.put('a', '3', new Date())],
    [/^get .* type AbortSignal.*signal }/, () => client.get('a', signal)],
    [/^delete .* type Array/, () => client.delete('b', ['a'])],
    [/^list .* type function/, () => client.list('', work)],
    [/^query .* type number/, () => client.query('get a', 5_000)],
    [/^lease .* type number.*{ ttlMs }/, () => client.lease(60_000)],
    [/^lock .*"timeoutMs".* waitMs/, () => client.lock('a', { timeoutMs: 1 })],
    [/^lock .* options.* withLock\(client, name, work\)/, () => client.lock('a', work)],
    [/^lock got too many .* withLock/, () => client.lock('a', {}, work)],
    [/^elect .* whileElected\(client, name, task\)/, () => client.elect('a', work)],
    [/^locks got too many/, () => client.locks('', { signal })],
    [/^statusAll got too many/, () => client.statusAll({ signal })],
    [/^watch got too many .*for await/, () => client.watch({ key: 'a' }, work)],
    [/^watchBatches got too many .*signal }/, () => client.watchBatches({ key: 'a' }, { signal })],
    [/^whileLeader got too many/, () => Object(node).whileLeader(work, { signal })],
  ];

  for (const [pattern, slip] of slips) await expectRefusal(slip, pattern);

  expect(work).not.toHaveBeenCalled();
  for (const options of [false, null, Object.create(null), runInNewContext('({})'), { ttl: undefined }])
    expect(await client.get('a', options, undefined)).toBeUndefined();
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
    ['machine-error', /"a" must be a string, not a number\. .*String\(\)\.$/, () => check({ key: 'a', value: 1 })],
    ['machine-error', /name of a lock .* not a number/, () => check({ lock: 7, token: 1 })],
    ['machine-error', /changed twice\.$/, () => client.transaction({ changes: [...changes, ...changes] })],
    [
      'machine-error',
      /Give the lease/,
      () => client.transaction({ changes: [{ op: 'put', key: 'a', value: '', lease: 1 }] }),
    ],
    ['usage', /server must be a string/, () => client.status()],
    ['machine-error', /Write { conditions/, () => client.transaction({ changes: changes[0] })],
    ['machine-error', /"port" must be a string, not a number/, () => client.register('port', 8080)],
    ['machine-error', /name must be a string, not a number/, () => client.lock(42)],
    ['usage', /object\. Convert it with JSON\.stringify/, () => client.put('a', {})],
    ['usage', /bytes\. Encode .*base64/, () => client.put('a', Buffer.of(0xff))],
    ['usage', /not an object\.$/, () => client.put('a', new Map())],
    ['usage', /array\. .*use a transaction/, () => client.delete(['a', 'b'])],
    ['usage', /array\. Convert it with JSON/, () => client.put('a', ['b'])],
    ['usage', /controller\.signal/, () => client.get('a', { signal: new AbortController() })],
    ['usage', /controller\.signal/, () => client.lock('a', { signal: new AbortController() })],
    ['usage', /needs a list/, async () => new Credentials(Object('app.pem'))],
    ['usage', /Credentials are set/, async () => createClient({ servers: node.url, tls: 'app.pem' })],
    [
      'usage',
      /not both/,
      async () => createClient({ servers: '127.0.0.1:1', tls: 'a.pem', credentials: { agent() {} } as never }),
    ],
    ['no-such-file', /missing\.pem/, async () => createClient({ servers: '127.0.0.1:1', tls: 'missing.pem' })],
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

it('an error from another copy of the library is recognized', async () => {
  const copy = await import(new URL('../../dist/index.js', import.meta.url).href);
  const error = await copy.startNode({}).catch((reason: unknown) => reason);
  expect(error).toBeInstanceOf(RaftError);
  expect(error).toMatchObject({ name: 'RaftError', code: 'usage' });
});
