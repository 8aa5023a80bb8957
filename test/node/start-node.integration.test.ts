import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, expectTypeOf, it, onTestFinished } from 'vitest';
import {
  connect,
  createClient,
  createServer,
  defineMachine,
  EchoMachine,
  httpPeer,
  httpTransport,
  type PeerAddress,
  type RaftNode,
  type StartNodeOptions,
  startNode,
} from '../../src/index.ts';
import { loadSnapshot } from '../../src/inspect/log/snapshot-file.ts';
import { requirePresent } from '../../src/lib/assert.ts';
import { decodeDefinedSnapshot } from '../../src/machines/defined/defined-snapshot.ts';
import { CertificateAuthority } from '../../src/net/tls/authority.ts';
import { decodeSessionSnapshot } from '../../src/raft/sessions/session-snapshot.ts';
import { raft } from '../e2e/commands/runner.ts';
import { eventually } from '../support/eventually.ts';
import { createInitialMember } from '../support/initial-member.ts';
import { queue, queueWithClear } from '../support/queue-machine.ts';
import { reservePorts } from '../support/reserve-ports.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const PATIENT = { timeoutMs: 60_000 };

const failure = (code: string, message: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(message) });

/** Prepares the options of `size` initial members, and of one more node that joins them. */
async function planCluster(size: number) {
  const directory = temporaryDirectory();
  const addresses = (await reservePorts(size + 1)).map((port) => `127.0.0.1:${port}`);
  const peers = addresses.slice(0, size);
  const warnings: string[] = [];
  const logger = { info: () => {}, warn: (message: string) => warnings.push(message) };
  const getOptions = (position: number): StartNodeOptions => ({
    dataDir: join(directory, `node${position}`),
    listen: addresses[position],
    ...(position < size ? { peers } : { join: peers }),
    logger,
    onFailure: () => {},
  });
  const bootstrap = (position: number) =>
    createInitialMember(getOptions(position).dataDir, position + 1, peers.map((url, i) => `${i + 1}=${url}`).join());
  return { peers, warnings, getOptions, bootstrap };
}

async function stopAfterTest<Node extends RaftNode>(starting: Promise<Node>): Promise<Node> {
  const node = await starting;
  onTestFinished(node.stop);
  return node;
}

async function startQueue(size: number) {
  const plan = await planCluster(size);
  const start = (position: number) => stopAfterTest(startNode({ machine: queue, ...plan.getOptions(position) }));
  const [first, ...others] = [
    await start(0),
    ...(await Promise.all(plan.peers.slice(1).map((_, at) => start(at + 1)))),
  ];
  await first.queries.size(undefined, PATIENT);
  return { ...plan, start, first, nodes: [first, ...others] };
}

it('writes no JSON file at a restart, unless a setting has changed', async () => {
  const { getOptions } = await planCluster(1);
  const options = getOptions(0);
  const runAndListWrites = async (settings: StartNodeOptions) => {
    await (await startNode(settings)).stop();
    const names = readdirSync(options.dataDir, { recursive: true, encoding: 'utf8' });
    const files = names.filter((name) => name.endsWith('.json')).map((name) => join(options.dataDir, name));
    return files.map((path) => ({ path, changedAtNs: statSync(path, { bigint: true }).ctimeNs }));
  };
  const first = await runAndListWrites(options);

  expect(await runAndListWrites(options)).toEqual(first);
  expect(await runAndListWrites({ dataDir: options.dataDir })).toEqual(first);
  await runAndListWrites({ ...options, electionTimeoutMs: 777 });
  expect(readFileSync(join(options.dataDir, 'startup.json'), 'utf8')).toContain('"electionTimeoutMs": 777');
});

describe('a defined machine', () => {
  it('applies each call once, from any node and from a client, also while a node joins', async () => {
    const { nodes, first, peers, start } = await startQueue(3);
    using client = connect(queue, { servers: peers, ...PATIENT });
    const adding = [...nodes, client].flatMap(({ commands }) => ['a', 'b'].map((job) => commands.add(job, PATIENT)));
    const fourth = await start(3);
    expect((await Promise.all(adding)).toSorted()).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    expect(await fourth.queries.jobs(undefined, PATIENT)).toEqual(await client.queries.jobs());
    await expect(fourth.commands.remove(99, PATIENT)).rejects.toEqual(failure('machine-error', 'There is no job 99'));
    expect(first.status().members.map(({ part }) => part)).toEqual(['voter', 'voter', 'voter', 'voter']);
    client.close();
    await expect(client.commands.add('late')).rejects.toEqual(failure('usage', 'is closed'));
    expectTypeOf(first.commands.add).parameter(0).toEqualTypeOf<string>();
    expectTypeOf(client.queries.jobs).returns.resolves.toEqualTypeOf<Map<number, string>>();
  });

  it('does not report a successful join for the directory of a removed node', async () => {
    const { first, start } = await startQueue(3);
    const fourth = await start(3);
    await raft(['config', 'remove', fourth.id, '--server', first.url]);
    expect(await fourth.stopped).toMatchObject({ code: 'removed' });
    await expect(start(3)).rejects.toEqual(failure('removed', 'was removed'));
  });

  it('names the initial members that it waits for, and does not vote without them', async () => {
    const { getOptions, warnings } = await planCluster(3);
    const [node] = await Promise.all(
      [0, 1].map((each) => stopAfterTest(startNode({ machine: queue, ...getOptions(each) }))),
    );
    const missing = /all initial members: node 3 at \S+ does not answer/;

    await eventually('it warns', () => warnings.find((text) => missing.test(text)));

    await expect(node?.commands.add('mail', { timeoutMs: 300 })).rejects.toThrow(missing);
    expect(warnings.join()).not.toContain('recover');
  });

  it.each([
    ['a chosen cluster id', 3, 'chosen'],
    ['ten initial members', 10, undefined],
  ])('bootstraps with %s, and takes a wiped member as a new one', async (_, size, clusterId) => {
    const { getOptions } = await planCluster(size);
    const start = (position: number) =>
      stopAfterTest(startNode({ machine: queue, ...getOptions(position), clusterId, electionTimeoutMs: 1_000 }));
    const nodes = await Promise.all(Array.from({ length: size }, (_each, position) => start(position)));
    await Promise.all(nodes.map((node) => node.ready(PATIENT)));
    expect(nodes[0]?.status().configuration.index).toBe(0);
    await nodes[0]?.commands.add('mail', PATIENT);

    await nodes[1]?.stop();
    rmSync(getOptions(1).dataDir, { recursive: true });
    const wiped = await start(1);
    await wiped.ready(PATIENT);

    expect(wiped.status().configuration.index).toBeGreaterThan(0);
    expect(await wiped.queries.size(undefined, PATIENT)).toBe(1);
    expect(await wiped.client.status(wiped.url)).toMatchObject({ clusterId: clusterId ?? expect.any(String) });
  });

  it('takes commands while an initial member has never started', async () => {
    const { getOptions, bootstrap } = await planCluster(3);
    await Promise.all([bootstrap(0), bootstrap(1)]);
    const node = await stopAfterTest(startNode({ machine: queue, ...getOptions(0) }));
    await stopAfterTest(startNode({ machine: queue, ...getOptions(1) }));
    expect(await node.commands.add('mail', PATIENT)).toBe(1);
  });

  it('gets a new command once all members have it, and then refuses a version without it', async () => {
    const { nodes, getOptions } = await startQueue(3);
    const upgrade = async (position: number) => {
      await nodes[position]?.stop();
      return await stopAfterTest(startNode({ machine: queueWithClear, ...getOptions(position) }));
    };
    await upgrade(0);
    const second = await upgrade(1);
    expect(await second.commands.add('mail', PATIENT)).toBe(1);
    await expect(second.commands.clear(undefined, PATIENT)).rejects.toMatchObject({ code: 'unsupported' });
    const third = await upgrade(2);
    await eventually('clear is enabled', () => third.commands.clear().then(() => true));
    expect(await third.queries.size(undefined, PATIENT)).toBe(0);

    await expect(startNode({ machine: queue, ...getOptions(3) })).rejects.toEqual(failure('unsupported', ': clear.'));
    await third.stop();
    const rolledBack = startNode({ machine: queue, ...getOptions(2) });
    const reason = await rolledBack.then((node) => node.stopped).catch((error) => error);
    expect(reason).toEqual(failure('configuration', 'lacks a command that the log has enabled: clear'));
  });

  it('tells a caller why the node has stopped', async () => {
    const { getOptions } = await planCluster(1);
    const upgraded = await stopAfterTest(startNode({ machine: queueWithClear, ...getOptions(0) }));
    await eventually('clear is enabled', () => upgraded.commands.clear().then(() => true));
    await upgraded.stop();
    await expect(startNode({ machine: queue, ...getOptions(0) })).rejects.toEqual(
      failure('configuration', 'lacks a command'),
    );
    // Without a snapshot, as after a crash, only the replay finds the command.
    rmSync(join(getOptions(0).dataDir, 'snapshots'), { recursive: true });
    await expect(startNode({ machine: queue, ...getOptions(0) })).rejects.toThrow('lacks a command');
    // Without recorded results, the start does not wait for the replay.
    rmSync(join(getOptions(0).dataDir, 'hashes'));

    const node = await stopAfterTest(startNode({ machine: queue, ...getOptions(0) }));
    const whileFailing = await node.commands.add('mail', PATIENT).catch((error) => error);
    const afterwards = await node.queries.size().catch((error) => error);
    for (const error of [whileFailing, afterwards]) {
      expect(error).toEqual(failure('stopping', 'lacks a command that the log has enabled: clear'));
      expect(error.cause).toBe(await node.stopped);
    }
  });

  it('can be cancelled while the cluster that it joins has no leader', async () => {
    const { getOptions, bootstrap } = await planCluster(2);
    await bootstrap(0);
    await stopAfterTest(startNode({ machine: queue, ...getOptions(0) }));
    const cancel = new AbortController();
    const logger = { info: () => {}, warn: (text: string) => text.includes('cannot join yet') && cancel.abort() };
    const starting = startNode({ machine: queue, ...getOptions(2), logger, signal: cancel.signal });
    await expect(starting).rejects.toEqual(failure('stopping', 'was cancelled'));
  });

  it('still gives its log to a backup if its state cannot be stored', async () => {
    const users = defineMachine({
      name: 'users',
      state: (): Record<string, object> => ({}),
      commands: { add: (state, name: string) => void Reflect.set(state, name, {}) },
    });
    const node = await stopAfterTest(startNode({ machine: users, ...(await planCluster(1)).getOptions(0) }));
    await node.commands.add('__proto__', PATIENT);
    expect(await (await fetch(`${node.url}/raft/snapshot`)).text()).toContain('`__proto__` used as a key');
    expect((await fetch(`${node.url}/raft/log?from=1`)).status).toBe(200);
  });

  it('heals a damaged log by itself', async () => {
    const { nodes, first, getOptions, start } = await startQueue(3);
    for (const job of ['needle', 'b', 'c']) await first.commands.add(job, PATIENT);
    await nodes[2]?.queries.size(undefined, PATIENT);
    await eventually('the third node has the jobs', async () =>
      (await nodes[2]?.queries.size(undefined, { consistency: 'stale' })) === 3 ? true : undefined,
    );
    await nodes[2]?.stop();
    const logDirectory = join(getOptions(2).dataDir, 'log');
    const segment = join(logDirectory, readdirSync(logDirectory)[0] ?? '');
    writeFileSync(segment, readFileSync(segment, 'latin1').replace('needle', 'noodle'), 'latin1');
    const healed = await start(2);
    await eventually('it has copied the jobs', async () => {
      const jobs = await healed.queries.jobs(undefined, { consistency: 'stale' });
      return [...jobs.values()].join() === 'needle,b,c' ? true : undefined;
    });
  });

  it('gives a snapshot of one moment, while commands keep changing a large state', async () => {
    const counters = defineMachine({
      name: 'counters',
      state: () => ({ counts: new Array<number>(100_000).fill(0) }),
      commands: {
        mark({ counts }, _input, { index }) {
          counts[0] = index;
          counts[counts.length - 1] = index;
        },
      },
    });
    const node = await stopAfterTest(startNode({ machine: counters, ...(await planCluster(1)).getOptions(0) }));
    let isWriting = true;
    await node.commands.mark(undefined, PATIENT);
    const writers = Array.from({ length: 8 }, async () => {
      while (isWriting) await node.commands.mark(undefined, PATIENT);
    });
    const file = join(temporaryDirectory(), 'snapshot');
    writeFileSync(file, Buffer.from(await (await fetch(`${node.url}/raft/snapshot`)).arrayBuffer()));
    isWriting = false;
    await Promise.all(writers);
    const { info, state } = requirePresent(await loadSnapshot(file), 'a snapshot');
    const { counts } = Object(decodeDefinedSnapshot(decodeSessionSnapshot(state).machineSnapshot).state);
    expect([counts[0], counts.at(-1)]).toEqual([info.index, info.index]);
  });
});

describe('the wrong machine', () => {
  it('cannot join, nor open the data, nor send a command', async () => {
    const { first, peers, getOptions } = await startQueue(1);
    const shop = { ...queue, name: 'shop' };
    await expect(startNode(getOptions(1))).rejects.toEqual(
      failure('configuration', '"queue", so a node with the key-v'),
    );
    await expect(startNode({ machine: shop, ...getOptions(1) })).rejects.toEqual(failure('configuration', '"shop"'));
    await expect(first.client.lock('x')).rejects.toEqual(failure('bad-request', '"queue", not the key-value store'));
    using client = connect(shop, { servers: peers, ...PATIENT });
    await expect(client.commands.add('x')).rejects.toEqual(failure('bad-request', '"queue", not the machine "shop"'));
    await first.stop();
    await expect(startNode(getOptions(0))).rejects.toEqual(failure('configuration', '"queue", not for the key-value'));
  });

  it('cannot open a log whose saved settings are gone, and leaves it to the right one', async () => {
    const { first, getOptions, start } = await startQueue(1);
    await first.commands.add('mail', PATIENT);
    await first.stop();
    rmSync(join(getOptions(0).dataDir, 'startup.json'));
    await expect(startNode(getOptions(0))).rejects.toEqual(failure('configuration', '"queue", not for the key-value'));
    expect(await (await start(0)).queries.size(undefined, PATIENT)).toBe(1);
  });

  it('cannot be added by an operator', async () => {
    const { first, getOptions } = await startQueue(1);
    const { clusterId } = await first.client.status(first.url, PATIENT);
    const server = createServer({ id: '2', dataDir: getOptions(1).dataDir, apply: new EchoMachine(), clusterId });
    onTestFinished(() => server.stop());
    const url = await httpTransport(server, { port: 0 });
    await server.start();
    const voters = [await httpPeer(first.url), await httpPeer(url)];
    await expect(
      first.client.changeConfiguration({ voters, learners: [], isForced: false, expectIndex: null }),
    ).rejects.toEqual(failure('configuration', 'runs an unnamed machine, but the cluster runs the machine "queue"'));
  });

  it('gets no lock command if it is unnamed, because that might stop all its nodes', async () => {
    const applied: Uint8Array[] = [];
    const apply = (_: number, command: Uint8Array) => Uint8Array.of(applied.push(command));
    const [founder, newcomer] = ['1', '2'].map((id) =>
      createServer({ id, dataDir: temporaryDirectory(), apply, clusterId: 'plain' }),
    );
    if (founder === undefined || newcomer === undefined) throw new Error('no servers');
    const voters: PeerAddress[] = [];
    for (const server of [founder, newcomer]) {
      onTestFinished(() => server.stop());
      voters.push(await httpPeer(await httpTransport(server, { port: 0 })));
    }
    founder.setConfiguration(voters.slice(0, 1));
    await Promise.all([founder.start(), newcomer.start()]);
    const client = createClient({ servers: voters[0]?.url ?? '', ...PATIENT });
    onTestFinished(() => client.close());
    await expect(client.lock('x')).rejects.toEqual(failure('bad-request', 'an unnamed machine, not the key-value'));
    expect(applied).toEqual([]);
    // A server without a configuration waits to be added.
    await eventually('it is added', () =>
      client.changeConfiguration({ voters, learners: [], isForced: false, expectIndex: null }),
    );
    expect(founder.status().members).toHaveLength(2);
  });
});

describe('whileLeader', () => {
  it('moves with the leadership, and its last command is applied before the node stops', async () => {
    const { nodes } = await startQueue(3);
    const running = new Map<RaftNode, number>();
    let stopping: RaftNode | undefined;
    for (const node of nodes)
      node.whileLeader(async (signal, { term }) => {
        running.set(node, term);
        await new Promise((resolve) => signal.addEventListener('abort', resolve));
        running.delete(node);
        if (node === stopping) await node.commands.add(`handed over by ${node.id}`, PATIENT);
      });
    const [leader, term] = await eventually('a task runs', () => [...running].find(([node]) => node.isLeader));
    stopping = leader;
    await leader.stop();
    const [next, nextTerm] = await eventually('another runs', () => [...running][0]);
    expect([next === leader, nextTerm > term]).toEqual([false, true]);
    const jobs = await nodes.find((node) => node === next)?.queries.jobs(undefined, PATIENT);
    expect([...(jobs?.values() ?? [])]).toContain(`handed over by ${leader.id}`);
  });

  it('runs a task again that has failed', async () => {
    const { first, warnings } = await startQueue(1);
    let runCount = 0;
    first.whileLeader(() => {
      if (++runCount === 1) throw new Error('no database');
    });
    await eventually('it runs again', () => (runCount === 2 ? true : undefined));
    expect(warnings).toContain('A whileLeader task failed, and will run again: no database');
  });
});

it('runs a plain machine or the key-value store, and restarts with its data directory alone', async () => {
  const [dataDir, plainDir] = [temporaryDirectory(), temporaryDirectory()];
  await using plain = await startNode({ machine: new EchoMachine(), dataDir: plainDir, listen: '127.0.0.1:0' });
  expect(String.fromCharCode(...(await plain.client.command('hi', PATIENT)).response)).toBe('hi');
  const store = await startNode({ dataDir, listen: '127.0.0.1:0' });
  await store.client.command('put a b', PATIENT);
  await store.stop();
  await using restarted = await startNode({ dataDir });
  expect(restarted.url).toBe(store.url);
  expect(String.fromCharCode(...(await restarted.client.query('get a', PATIENT)))).toContain('"value":"b"');
});

it.each([
  [{ listen: '0.0.0.0:7600' }, 'needs a certificate'],
  [{ listen: '127.0.0.1:1', peers: ['127.0.0.1:2'] }, 'The option peers does not include this node'],
  [{ listen: '7600' }, 'Expected HOST:PORT'],
  [{ listen: '127.0.0.1:1', electionTimeoutMs: JSON.parse('"soon"') }, 'must be an integer from 1'],
  [{ listen: '127.0.0.1:1', heartbeatMs: 0 }, 'must be an integer from 1'],
])('refuses the options %j', async (options, message) => {
  await expect(startNode({ dataDir: temporaryDirectory(), ...options })).rejects.toEqual(failure('usage', message));
});

it('avoidLeading lasts until it is turned off, and shows in the details of the node', async () => {
  const { getOptions } = await planCluster(1);
  const shown = [];
  for (const avoidLeading of [true, undefined, null as never, false]) {
    const node = await stopAfterTest(startNode({ ...getOptions(0), avoidLeading }));
    shown.push(JSON.parse((await raft(['status', '--json', '--server', node.url])).stdout).nodes[0].avoidsLeading);
    await node.stop();
  }
  expect(shown).toEqual([true, true, true, undefined]);
  const mistyped = { ...getOptions(0), avoidLeading: 'true' as never };
  await expect(startNode(mistyped)).rejects.toEqual(failure('usage', 'avoidLeading must be true or false'));
});

it('a node that has moved, but keeps its first peers, has its new address as url', async () => {
  const { getOptions } = await planCluster(1);
  const first = await stopAfterTest(startNode(getOptions(0)));
  await first.client.command('put k v', PATIENT);
  await first.stop();
  const movedOptions = { ...getOptions(0), listen: getOptions(1).listen };
  const url = `http://${movedOptions.listen}`;
  const moved = await stopAfterTest(startNode(movedOptions));
  expect(await raft(['config', 'add', `1=${url}`, '--server', url])).toMatchObject({ code: 0 });
  await moved.stop();

  expect((await stopAfterTest(startNode(movedOptions))).url).toBe(url);
});

it('a node that now requires TLS has an https url, although its saved address is http', async () => {
  const options = (await planCluster(1)).getOptions(0);
  await (await stopAfterTest(startNode(options))).stop();
  const authority = await CertificateAuthority.create(temporaryDirectory());
  const tls = await authority.issueFile('node', { name: '1', role: 'peer', hosts: [], days: 1 });

  const node = await stopAfterTest(startNode({ ...options, peers: undefined, tls }));
  expect(node.url).toBe(`https://${options.listen}`);
});
