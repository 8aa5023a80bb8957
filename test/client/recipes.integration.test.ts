import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createClient, followPrefix, type RaftClient, RaftError, whileElected, withLock } from '../../src/index.ts';
import { eventually } from '../support/eventually.ts';
import { latch } from '../support/latch.ts';
import { RealCluster, shareCluster } from '../support/real-cluster.ts';

/** Returns a client that has only the members of the exported type, some of them replaced. */
function connect(cluster: RealCluster, replace: (real: RaftClient) => Partial<RaftClient> = () => ({})): RaftClient {
  const real = createClient({ servers: cluster.nodes.map(({ url }) => url), timeoutMs: 60_000 });
  onTestFinished(() => real.close());
  return {
    lock: real.lock.bind(real),
    elect: real.elect.bind(real),
    list: real.list.bind(real),
    watchBatches: real.watchBatches.bind(real),
    close: real.close.bind(real),
    ...replace(real),
  } as RaftClient;
}

function collectWarnings(): string[] {
  const messages: string[] = [];
  const listener = ({ message }: Error) => messages.push(message);
  process.on('warning', listener);
  onTestFinished(() => void process.off('warning', listener));
  return messages;
}

function startFollowing(client: RaftClient, prefix: string) {
  const states: string[] = [];
  const done = followPrefix(client, prefix, (values) => states.push([...values.keys()].join()));
  done.catch(() => {});
  return { states, done, reach: (state: string) => eventually(`the map has ${state}`, () => states.at(-1) === state) };
}

const mustNotRun = () => expect.unreachable();

it('all three outlive a killed leader, and recover from an outage longer than the lease', async () => {
  const cluster = await RealCluster.start(3);
  const client = connect(cluster);
  const warnings = collectWarnings();
  const follower = startFollowing(client, 'k/');
  await follower.reach('');
  const events: string[] = [];
  const task = async (signal: AbortSignal) => {
    events.push('start');
    await once(signal, 'abort');
    await eventually('the test lets the task stop', () => events.includes('may stop'));
    events.push('stop');
    signal.throwIfAborted();
  };
  const elected = whileElected(client, 'leader', task, { ttlMs: 4_000 });
  await eventually('the task runs', () => events.length > 0);

  const first = await cluster.leader();
  const { applied } = await withLock(
    client,
    'failover',
    async (_, [{ name, token }]) => {
      await cluster.kill(first);
      const changes = ['k/a', 'k/b'].map((key) => ({ op: 'put' as const, key, value: '' }));
      return await cluster.client.transaction({ conditions: [{ lock: name, token }], changes });
    },
    { ttlMs: 60_000 },
  );
  expect(applied).toBe(true);
  await follower.reach('k/a,k/b');

  const causeOutage = async (signal: AbortSignal) => {
    for (const node of cluster.running()) await cluster.kill(node);
    if (!signal.aborted) await once(signal, 'abort');
  };
  await expect(withLock(client, 'outage', causeOutage, { ttlMs: 4_000 })).rejects.toMatchObject({ code: 'lease-lost' });
  const lateFollower = startFollowing(connect(cluster), 'k/');
  const closed = connect(cluster);
  const waits = [followPrefix(closed, 'k/', mustNotRun), whileElected(closed, 'other', mustNotRun)];
  // The rest of the lease.
  await delay(1_500);
  closed.close();
  await Promise.all(waits);

  for (const node of cluster.nodes) cluster.restart(node);
  await cluster.leader();
  await cluster.client.delete('k/a');
  await Promise.all([follower.reach('k/b'), lateFollower.reach('k/b')]);
  await eventually('the old election expires', async () => (await cluster.client.locks('leader')).length === 0);
  events.push('may stop');
  await eventually('the task runs again', () => events.length > 3);
  client.close();
  await Promise.all([follower.done, elected]);
  expect(events).toEqual(['start', 'may stop', 'stop', 'start', 'stop']);
  expect(follower.states).toEqual(['', 'k/a,k/b', 'k/b']);
  expect(warnings).toEqual([]);
});

it('followPrefix lists again after a rollback, and rejects if another cluster answers', async () => {
  const cluster = await RealCluster.start(1);
  const node = await cluster.leader();
  for (let i = 0; i < 20; i++) await cluster.client.put('old', '');
  const follower = startFollowing(connect(cluster), '');
  await follower.reach('old');
  await cluster.kill(node);
  cluster.restartBlank(node, ['--peers', cluster.peers]);
  await follower.reach('');
  await cluster.kill(node);
  cluster.restartBlank(Object.assign(node, { id: '7' }), ['--peers', `7=${node.url}`]);
  await expect(follower.done).rejects.toThrow('another cluster');
});

describe('with one node', () => {
  const getCluster = shareCluster((atEnd) => RealCluster.start(1, undefined, { atEnd }));
  const listLocks = async (prefix: string) => (await getCluster().client.locks(prefix)).map(({ name }) => name);
  const breakLock = (lease: number) => getCluster().client.command(JSON.stringify({ op: 'release', lease }));

  it('withLock takes each name once and in order, and releases them', async () => {
    const client = connect(getCluster());
    const names = await withLock(client, ['a/2', 'a/1', 'a/2'], (_, locks) => locks.map(({ name }) => name));
    expect(names).toEqual(['a/1', 'a/2']);
    expect(await listLocks('a/')).toEqual([]);
    await expect(withLock(client, [], mustNotRun)).rejects.toMatchObject({ code: 'usage' });
  });

  it('withLock shares waitMs among the locks, and releases the first if the second is busy', async () => {
    const waits: unknown[] = [];
    const client = connect(getCluster(), (real) => ({
      lock: (name, options) => {
        waits.push(options?.waitMs);
        return real.lock(name, options).finally(() => delay(150));
      },
    }));
    await using _held = await getCluster().client.lock('b/2');
    const call = withLock(client, ['b/1', 'b/2'], mustNotRun, { waitMs: 100 });
    await expect(call).rejects.toMatchObject({ code: 'answered-no' });
    expect(waits).toEqual([expect.toSatisfy((ms) => ms <= 100), 0]);
    expect(await listLocks('b/')).toEqual(['b/2']);
  });

  it('withLock stops waiting if its signal aborts, or an earlier lock is lost', async () => {
    const client = connect(getCluster(), (real) => ({
      lock: async (name, options) => {
        const lock = await real.lock(name, options);
        await breakLock(lock.id);
        return lock;
      },
    }));
    await using _held = await getCluster().client.lock('c/2');
    const stop = new AbortController();
    const cancelled = withLock(client, 'c/2', mustNotRun, { signal: stop.signal, onWait: () => stop.abort() });
    await expect(cancelled).rejects.toMatchObject({ code: 'stopping' });
    const lost = withLock(client, ['c/1', 'c/2'], mustNotRun, { ttlMs: 1_000 });
    await expect(lost).rejects.toMatchObject({ code: 'lease-lost' });
  });

  it('withLock notices an expired lock before and after the work, whose own error wins', async () => {
    let remainingMs = 0;
    const client = connect(getCluster(), (real) => ({
      lock: async (name) => ({ ...(await real.lock(name)), remainingMs: () => remainingMs }),
    }));
    await expect(withLock(client, 'd', mustNotRun)).rejects.toMatchObject({ code: 'lease-lost' });
    remainingMs = 1;
    await expect(withLock(client, 'd', () => (remainingMs = 0))).rejects.toMatchObject({ code: 'lease-lost' });
    remainingMs = 1;
    const fail = () => {
      remainingMs = 0;
      throw new Error('mine');
    };
    await expect(withLock(client, 'd', fail)).rejects.toThrow('mine');
    expect(await listLocks('d')).toEqual([]);
  });

  it('followPrefix waits for each callback, and calls none after its signal', async () => {
    const { client } = getCluster();
    const stop = new AbortController();
    const seen: unknown[] = [];
    const onUpdate = async (values: Map<string, string>) => {
      await client.put('e', String(seen.length + 1));
      if (seen.push(values.get('e')) === 3) stop.abort();
    };
    await followPrefix(connect(getCluster()), 'e', onUpdate, { signal: stop.signal });
    expect(seen).toEqual([undefined, '1', '2']);
  });

  it('followPrefix replaces the content of its map after compacted, and rejects on not-permitted', async () => {
    const { client: writer } = getCluster();
    await writer.put('f/old', '');
    let listed = latch();
    let watchCount = 0;
    const client = connect(getCluster(), () => ({
      async *watchBatches({ onNotice }) {
        listed = latch();
        onNotice?.({ type: 'watching', server: '', from: 1 });
        await listed.opened;
        await Promise.all([writer.delete('f/old'), writer.put('f/new', '')]);
        yield* [];
        throw new RaftError(watchCount++ === 0 ? 'compacted' : 'not-permitted', 'The watch failed.');
      },
    }));
    const [maps, states] = [new Set(), [] as string[]];
    const following = followPrefix(client, 'f/', (values) => {
      maps.add(values);
      states.push([...values.keys()].join());
      listed.open();
    });
    await expect(following).rejects.toMatchObject({ code: 'not-permitted' });
    expect([maps.size, states]).toEqual([1, ['f/old', 'f/new']]);
  });

  it("followPrefix rejects with the callback's error, even if that looks like an outage", async () => {
    const error = new RaftError('no-leader', 'mine');
    await expect(followPrefix(connect(getCluster()), 'g', () => Promise.reject(error))).rejects.toBe(error);
  });

  it('whileElected warns of a throw and runs again, stays elected after a return, and releases on its signal', async () => {
    const warnings = collectWarnings();
    const stop = new AbortController();
    const signals: AbortSignal[] = [];
    const task = (signal: AbortSignal) => {
      if (signals.push(signal) === 1) throw new Error('mine');
    };
    const elected = whileElected(connect(getCluster()), 'h', task, { signal: stop.signal });
    await eventually('the task has run twice', () => signals.length === 2);
    expect(await listLocks('h')).toEqual(['h']);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true, false]);
    stop.abort();
    await elected;
    expect(await listLocks('h')).toEqual([]);
    expect(warnings).toEqual(['The task of whileElected("h") failed: mine']);
  });

  it('whileElected does not warn of a call that its signal aborts, but of any other error', async () => {
    const warnings = collectWarnings();
    const { client } = getCluster();
    const calls = [
      (signal: AbortSignal) => delay(60_000, undefined, { signal }),
      (signal: AbortSignal) => client.get('i', { signal }),
      () => Promise.reject(new Error('mine')),
    ];
    for (const call of calls) {
      const stop = new AbortController();
      const task = (signal: AbortSignal) => {
        stop.abort();
        return call(signal);
      };
      await whileElected(client, 'i', task, { signal: stop.signal });
    }
    expect(warnings).toEqual(['The task of whileElected("i") failed: mine']);
  });

  it('whileElected rejects invalid arguments', async () => {
    const { client } = getCluster();
    await expect(whileElected(client, 'j', {} as never)).rejects.toMatchObject({ code: 'usage' });
    await expect(whileElected(client, 'j', mustNotRun, { ttlMs: -1 })).rejects.toMatchObject({ code: 'usage' });
  });
});

describe('a mistaken call', () => {
  const noClient = {} as RaftClient;

  it.each([withLock, whileElected, followPrefix])(
    'of %o without its function fails before it does anything',
    async (recipe) => {
      await expect(Object(recipe)(noClient, 'a', {}, mustNotRun)).rejects.toMatchObject({
        code: 'usage',
        message: expect.stringContaining(`Write await ${recipe.name}(client,`),
      });
    },
  );

  it.each([withLock, whileElected, followPrefix])('of %o refuses a signal after its options', async (recipe) => {
    await expect(Object(recipe)(noClient, 'a', mustNotRun, {}, AbortSignal.abort())).rejects.toThrow(
      `${recipe.name} got too many arguments`,
    );
  });
});

it('followPrefix resolves if its signal cancels the callback', async () => {
  const client = connect(await RealCluster.start(1));
  const stop = new AbortController();
  const onUpdate = () => Promise.all([delay(60_000, 0, { signal: stop.signal }), stop.abort()]);
  await expect(followPrefix(client, 'a/', onUpdate, { signal: stop.signal })).resolves.toBeUndefined();
});

it('followPrefix says when its map is ready, out of date, and current again', async () => {
  const cluster = await RealCluster.start(1);
  const node = await cluster.leader();
  const client = connect(cluster, (real) => ({
    watchBatches: (options) => real.watchBatches({ ...options, timeoutMs: 2_000 }),
  }));
  const events: string[] = [];
  const reach = (type: string) => eventually(`it is ${type}`, () => events.at(-1) === type);
  const done = followPrefix(client, 'a/', () => events.push('update'), { onNotice: ({ type }) => events.push(type) });
  await reach('watching');
  expect(events.at(-2)).toBe('update');

  await cluster.stop(node);
  await reach('waiting');
  cluster.restart(node);
  await reach('watching');

  client.close();
  await done;
});
