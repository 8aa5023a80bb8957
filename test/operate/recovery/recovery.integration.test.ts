import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFailed } from 'vitest';
import { createServer, KvMachine, LocalHub, localPeer, type Server } from '../../../src/index.ts';
import { requirePresent } from '../../../src/lib/assert.ts';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng, nextInteger, type Prng } from '../../../src/lib/prng.ts';
import { encodePeers } from '../../../src/logfmt/peers-record.ts';
import { encodeSnapshot } from '../../../src/logfmt/snapshot.ts';
import { openDataDisk } from '../../../src/node/data-directory.ts';
import { bootstrapFromSurvivor } from '../../../src/operate/recovery/bootstrap-cluster.ts';
import { buildExamination } from '../../../src/operate/recovery/examination.ts';
import { planRecovery, type RecoveryPlan } from '../../../src/operate/recovery/recovery-plan.ts';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import { createConfiguration, type Member } from '../../../src/raft/model/configuration.ts';
import { getSnapshotPath } from '../../../src/raft/storage/layout.ts';
import { eventually } from '../../support/eventually.ts';
import { renderRecoveryPlan } from '../../support/piped.ts';
import { seeds } from '../../support/scale.ts';
import { createLog } from '../../support/survivor-log.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

interface Written {
  readonly key: string;
  readonly index: number;
}

/** Servers in this process with real data directories, which are started and stopped at random while somebody writes. */
class History {
  readonly acknowledged: Written[] = [];
  readonly #directory: string;
  readonly #prng: Prng;
  readonly #ids: readonly string[];
  readonly #hub = new LocalHub();
  readonly #running = new Map<string, Server>();
  #count = 0;

  constructor(directory: string, seed: number, size: number) {
    this.#directory = directory;
    this.#prng = createPrng(String(seed));
    this.#ids = Array.from({ length: size }, (_, i) => String(i + 1));
  }

  get #majority(): number {
    return Math.floor(this.#ids.length / 2) + 1;
  }

  directoryOf(id: string): string {
    return join(this.#directory, id);
  }

  async run(steps: number): Promise<void> {
    await Promise.all(this.#ids.map((id) => this.#start(id)));
    for (let step = 0; step < steps; step++) {
      await this.#write(nextInteger(this.#prng, 1, 20));
      const id = this.#oneOf([...this.#running.keys()]);
      await this.#running.get(id)?.stop();
      this.#running.delete(id);
      // Now and then, a leader without a majority appends entries that are never acknowledged.
      if (this.#running.size < this.#majority) await this.#write(nextInteger(this.#prng, 1, 5));
      const stopped = this.#ids.filter((each) => !this.#running.has(each));
      while (this.#running.size < this.#majority || (stopped.length > 0 && nextInteger(this.#prng, 0, 2) > 0)) {
        const [next] = stopped.splice(nextInteger(this.#prng, 0, stopped.length - 1), 1);
        if (next === undefined) break;
        await this.#start(next);
      }
    }
    await Promise.all([...this.#running.values()].map((server) => server.stop()));
  }

  /** Picks the nodes that survive: fewer than a majority. */
  survivors(): readonly string[] {
    const count = nextInteger(this.#prng, 1, this.#majority - 1);
    return this.#ids.toSorted(() => nextInteger(this.#prng, 0, 1) - 0.5).slice(0, count);
  }

  async #start(id: string): Promise<void> {
    const timing = { electionTimeoutMsMin: 40, electionTimeoutMsMax: 80, heartbeatMs: 10 };
    const server = createServer({ id, dataDir: this.directoryOf(id), apply: new KvMachine(), timing });
    this.#hub.connect(server);
    server.setConfiguration(this.#ids.map((each) => localPeer({ id: each as Server['id'] })));
    await server.start();
    this.#running.set(id, server);
  }

  async #write(count: number): Promise<void> {
    const isPossible = this.#running.size >= this.#majority;
    const server = isPossible
      ? await eventually('a node leads', () => this.#leader())
      : (this.#leader() ?? [...this.#running.values()][0]);
    const writes = Array.from({ length: count }, async () => {
      const key = `k${this.#count++}`;
      const result = await server?.command(encodeUtf8(`put ${key} v`), {
        timeoutMs: isPossible ? 5_000 : 20,
      });
      if (result !== undefined) this.acknowledged.push({ key, index: result.index });
    });
    await Promise.allSettled(writes);
  }

  #leader(): Server | undefined {
    return [...this.#running.values()].find((server) => server.status().role === 'leader');
  }

  #oneOf(items: readonly string[]): string {
    return items[nextInteger(this.#prng, 0, items.length - 1)] ?? '';
  }
}

/** The keys that a new cluster has which begins with the best survivor. */
async function keysAfterRecovery({ survivors: [from] }: RecoveryPlan, directory: string): Promise<ReadonlySet<string>> {
  const to = join(directory, 'new');
  await bootstrapFromSurvivor({
    survivor: from,
    disk: await openDataDisk(to),
    url: 'local:',
    clusterId: 'the-new-cluster',
  });
  const server = createServer({ id: from.identity.id, dataDir: to, apply: new KvMachine() });
  new LocalHub().connect(server);
  await server.start();
  await eventually('it leads', () => (server.status().role === 'leader' ? true : undefined));
  await server.command(encodeUtf8('put after yes'));
  const keys = new Set<string>();
  for (let after = ''; ;) {
    const query = { op: 'list', prefix: '', limit: 1_000, ...(after === '' ? {} : { after }) };
    const page = JSON.parse(
      Buffer.from(await server.query(encodeUtf8(JSON.stringify(query)), 'linearizable')).toString(),
    );
    for (const { key } of page.items) keys.add(key);
    after = page.items.at(-1)?.key ?? '';
    if (!page.more) break;
  }
  await server.stop();
  return keys;
}

describe.each([3, 5])('a cluster of %i that has lost a majority', (size) => {
  it.each(seeds(3, 100))('keeps what the plan promises, with seed %i', async (seed) => {
    onTestFailed(
      () =>
        void process.stderr.write(`SEED=${seed} npx vitest run test/operate/recovery/recovery.integration.test.ts\n`),
    );
    const directory = mkdtempSync(join(tmpdir(), 'raft-test-'));
    const history = new History(directory, seed * size, size);
    await history.run(6);
    const left = history.survivors();
    const plan = await planRecovery(left.map((id) => ({ name: id, directory: history.directoryOf(id) })));
    expect(plan.isMajority).toBe(false);
    const keys = await keysAfterRecovery(plan, directory);

    const missing = history.acknowledged.filter(({ key }) => !keys.has(key));
    const [{ lastIndex }] = plan.survivors;
    expect(missing.filter(({ index }) => index <= plan.safeThrough)).toEqual([]);
    // More than it promises: only entries that no survivor has are missing.
    expect(missing.filter(({ index }) => index <= lastIndex)).toEqual([]);
    await rm(directory, { recursive: true });
  });
});

it('starts from the log with all committed entries, even if another one has a later term', async () => {
  const directory = temporaryDirectory();
  // Node 5 led term 3 for a moment. Then the leader of term 4 committed the entries of term 2, which node 3 has.
  await createLog(directory, '3', [1, 2, 2, 2], 4);
  await createLog(directory, '5', [1, 3], 1);

  const plan = await planRecovery(['5', '3'].map((name) => ({ name, directory: join(directory, name) })));

  expect(plan).toMatchObject({ survivors: [{ name: '3' }, { name: '5' }], safeThrough: 4n });
});

it.each([
  [[1, 1], false],
  [[1, 1, 1], true],
  [[1, 2], true],
])('accounts for a log of the terms %j that names no node, and for every other voter', async (terms, mayBeNewer) => {
  const directory = temporaryDirectory();
  await createLog(directory, '1', [1, 1], 2);
  await createLog(directory, '2', terms, 1);
  rmSync(join(directory, '2', 'node.json'));

  const plan = await planRecovery(['2', '1'].map((name) => ({ name, directory: join(directory, name) })));

  expect(plan).toMatchObject({ survivors: [{ name: '1' }], leftOut: [{ name: '2', mayBeNewer }] });
  const text = renderRecoveryPlan(
    { plan, cluster: undefined, machine: undefined },
    await buildExamination(plan, undefined),
    [],
  );
  expect(text.match(/was not examined/g)).toHaveLength(5);
  expect(text.includes('needs --force')).toBe(mayBeNewer);
  expect(text).not.toContain('no other intact log');
});

it('promises no more than the only intact log has', async () => {
  const directory = temporaryDirectory();
  await createLog(directory, '3', [1, 1, 2, 2], 4);
  await createLog(directory, '5', [1, 1, 1, 1], 1);
  const log = join(directory, '3', 'log', '00000000000000000001.log');
  const bytes = readFileSync(log);
  bytes[40] = (bytes[40] ?? 0) ^ 1;
  writeFileSync(log, bytes);

  const plan = await planRecovery(['3', '5'].map((name) => ({ name, directory: join(directory, name) })));

  expect(plan).toMatchObject({ survivors: [{ name: '5' }, { name: '3' }], safeThrough: 2n });
  expect(plan.committedThrough).toBe(4n);
});

it.each([
  ['a deposed leader', 3, 1n],
  ['a node in the last term', 4, 3n],
])('beside a node whose log is gone, promises only what is certain of %s', async (_, last, safeThrough) => {
  const directory = temporaryDirectory();
  await createLog(directory, '3', [3, 4, 4], 3);
  await createLog(directory, '5', [3, last, last, last], 1);
  rmSync(join(directory, '3', 'log'), { recursive: true });

  const plan = await planRecovery(['3', '5'].map((name) => ({ name, directory: join(directory, name) })));

  expect(plan).toMatchObject({ survivors: [{ name: '5' }, { name: '3' }], safeThrough });
});

it('does not advise to start a majority that lacks committed entries', async () => {
  const directory = temporaryDirectory();
  for (const name of ['1', '2', '3']) await createLog(directory, name, [1], 1);
  await createLog(directory, '6', [1, 2, 2], 3);

  const plan = await planRecovery(['1', '2', '3', '6'].map((name) => ({ name, directory: join(directory, name) })));

  expect([plan.isMajority, plan.survivors[0].name]).toEqual([false, '6']);
});

it('does not start from a node that has lost its disk and gone on with another history', async () => {
  const directory = temporaryDirectory();
  await createLog(directory, '1', [2, 2, 2, 2], 4);
  await createLog(directory, '2', [1, 1], 2);
  const had = { incarnation: 'lost', startCount: 1, run: 'a', term: term(1), commitIndex: logIndex(2) };
  writeFileSync(join(directory, '2', 'peers'), encodePeers(new Map([[nodeId('1'), had]])));

  const plan = await planRecovery(['1', '2'].map((name) => ({ name, directory: join(directory, name) })));

  expect(plan).toMatchObject({
    survivors: [{ name: '2' }, { name: '1' }],
    strayed: [{ name: '1' }],
    safeThrough: 2n,
  });
  expect(
    renderRecoveryPlan({ plan, cluster: undefined, machine: undefined }, await buildExamination(plan, undefined), []),
  ).toMatch(/Only the writes in 2's log are preserved\.\nTo keep the writes of 1 instead.*\n {2}raft recover plan 1\n/);
  expect(plan.hasCommittedConflict).toBe(false);

  // That node does not explain a conflict with one that nobody knows to have lost data.
  await createLog(directory, '3', [2, 2], 2);
  const all = ['1', '2', '3'].map((name) => ({ name, directory: join(directory, name) }));
  expect(await planRecovery(all)).toMatchObject({ strayed: [{ name: '1' }], hasCommittedConflict: true });
});

it('does not count a node that the others remember with other data', async () => {
  const directory = temporaryDirectory();
  const names = ['1', '2', '3'];
  for (const name of names) await createLog(directory, name, [1, 1], 2);
  const plan = () => planRecovery(names.map((name) => ({ name, directory: join(directory, name) })));
  expect((await plan()).isMajority).toBe(true);

  const had = { incarnation: 'lost', startCount: 1, run: 'a', term: term(1), commitIndex: logIndex(2) };
  writeFileSync(join(directory, '1', 'peers'), encodePeers(new Map([[nodeId('2'), had]])));

  expect(await plan()).toMatchObject({ isMajority: false, voting: [{ name: '1' }, { name: '3' }] });
});

it.each([
  [2, true],
  [3, false],
])('a node that has cut entry %i votes for others that end with entry 2: %s', async (cut, isMajority) => {
  const directory = temporaryDirectory();
  await createLog(directory, '1', [4], 1, logIndex(cut));
  for (const name of ['2', '3']) await createLog(directory, name, [4, 4], 1);

  const plan = await planRecovery(['1', '2', '3'].map((name) => ({ name, directory: join(directory, name) })));

  expect(plan.isMajority).toBe(isMajority);
});

it('counts on a learner that has a newer log than the leader that began to promote it', async () => {
  const directory = temporaryDirectory();
  const before = createConfiguration({ voters: members('1', '2', '3'), learners: members('4') });
  const joint = { ...createConfiguration({ voters: members('1', '2', '3', '4') }), oldVoters: before.voters };
  await createLog(
    directory,
    '1',
    [
      [1, before],
      [1, joint],
    ],
    1,
  );
  await createLog(directory, '3', [[1, before]], 1);
  await createLog(directory, '4', [[1, before], 2], 1);
  const plan = (...names: string[]) => planRecovery(names.map((name) => ({ name, directory: join(directory, name) })));

  expect((await plan('1', '3', '4')).isMajority).toBe(true);
  expect((await plan('1', '4')).isMajority).toBe(false);
});

it.each([
  ['the only voter', '1', {}, 'damaged'],
  ['its learner', '2', {}, 'started'],
  ['a node that is becoming the only voter', '1', { oldVoters: members('1', '3', '4') }, 'started'],
  ['a later node with its id', '1', { voters: [{ id: nodeId('1'), url: null, incarnation: 'lost' }] }, 'started'],
])('a cut entry keeps only a sole voter from starting: %s', async (_, id, change, expected) => {
  const directory = temporaryDirectory();
  await createLog(
    directory,
    id,
    [[1, { voters: members('1'), oldVoters: null, learners: members('2'), ...change }]],
    1,
    logIndex(2),
  );
  const server = createServer({ id, dataDir: join(directory, id), apply: new KvMachine() });
  new LocalHub().connect(server);

  const outcome = await server.start().then(
    () => 'started',
    ({ code }) => code,
  );
  await server.stop();

  expect(outcome).toBe(expected);
});

it('does not count on the vote of a sole voter with a cut entry, even if a learner has it', async () => {
  const directory = temporaryDirectory();
  const alone = createConfiguration({ voters: members('1'), learners: members('2', '3') });
  await createLog(directory, '1', [1, [4, alone]], 2, logIndex(3));
  await createLog(directory, '2', [1, [4, alone], 4], 2);
  // It still takes node 2 for a voter, and so makes it campaign.
  await createLog(directory, '3', [1], 1);

  const plan = await planRecovery(['1', '2', '3'].map((name) => ({ name, directory: join(directory, name) })));

  expect([plan.isMajority, plan.survivors[0].name]).toEqual([false, '2']);
});

describe('a directory is read as its node would find it', () => {
  const SEGMENT = join('log', '00000000000000000001.log');

  /** Of three nodes with the same 60 entries, after something has happened to node 1. */
  async function planAfter(change: (directory: string) => void, committed = 1): Promise<RecoveryPlan> {
    const parent = temporaryDirectory();
    const names = ['1', '2', '3'];
    for (const name of names) await createLog(parent, name, Array(60).fill(3), committed);
    change(join(parent, '1'));
    return await planRecovery(names.map((name) => ({ name, directory: join(parent, name) })));
  }

  it('with a doubtful last entry, it waits for a log of its current term', async () => {
    const plan = await planAfter((directory) => {
      const bytes = readFileSync(join(directory, SEGMENT));
      writeFileSync(join(directory, SEGMENT), bytes.fill(0xff, bytes.length - 1));
    });

    expect(plan).toMatchObject({ isMajority: false, voting: [{ name: '2' }, { name: '3' }] });
  });

  it('with a log that ends before its snapshot, it does not start', async () => {
    const plan = await planAfter((directory) => {
      const voters = members('1', '2', '3');
      const configuration = { index: logIndex(0), configuration: createConfiguration({ voters }) };
      const info = { clusterId: 'any', index: logIndex(61), term: term(3), timeMs: null, configuration };
      mkdirSync(join(directory, 'snapshots'), { recursive: true });
      writeFileSync(
        join(directory, getSnapshotPath(info.index)),
        concatBytes([...encodeSnapshot(info, [encodeUtf8('state')])]),
      );
    });

    expect(plan.survivors[0]).toMatchObject({ name: '1', isBehindSnapshot: true, damage: undefined });
    expect(plan.voting.map(({ name }) => name)).toEqual(['2', '3']);
  });

  it('whole entries after a lost sector are cut, and a new cluster can begin without them', async () => {
    const plan = await planAfter((directory) =>
      writeFileSync(join(directory, SEGMENT), readFileSync(join(directory, SEGMENT)).fill(0, 512, 1_024)),
    );
    const torn = requirePresent(plan.survivors[2], 'node 1');

    expect(torn).toMatchObject({ name: '1', damage: undefined, lastIndex: 12n });
    expect(await keysAfterRecovery({ ...plan, survivors: [torn] }, temporaryDirectory())).toContain('after');
  });

  it.each([
    [0, 'it is gone'],
    [7, 'it is gone, but entries up to 7 are committed'],
  ])('without a log, and with %i committed entries', async (committed, damage) => {
    const plan = await planAfter((directory) => rmSync(join(directory, SEGMENT)), committed);

    expect(plan.survivors[2]).toMatchObject({ name: '1', damage });
    expect(plan.isMajority).toBe(false);
  });
});

function members(...ids: string[]): readonly Member[] {
  return ids.map((id) => ({ id: nodeId(id), url: null, incarnation: null }));
}

it('counts what a sole voter has committed, although it has lost its node.json', async () => {
  const directory = temporaryDirectory();
  const alone = createConfiguration({ voters: [{ id: nodeId('1'), url: 'http://1', incarnation: 'lost' }] });
  await createLog(directory, '1', [1, [1, alone], 1], 3);
  await createLog(directory, '2', [1], 1);
  rmSync(join(directory, '1', 'node.json'));

  const plan = await planRecovery(
    ['1', '2'].map((name) => ({
      name,
      directory: join(directory, name),
      expected: { id: nodeId(name), clusterId: 'cluster', peers: [] },
    })),
  );

  expect(plan).toMatchObject({ survivors: [{ name: '1' }, { name: '2' }], safeThrough: 3n, isMajority: false });
});

it('takes a named directory with other files for one that may hide a log, and an empty one for empty', async () => {
  const directory = temporaryDirectory();
  await createLog(directory, '1', [1], 1);
  await createLog(join(directory, 'above'), '2', [1, 1], 2);
  mkdirSync(join(directory, 'empty'));

  const { leftOut } = await planRecovery(
    ['1', 'above', 'empty'].map((name) => ({ name, directory: join(directory, name) })),
  );

  expect(leftOut).toMatchObject([
    { name: 'above', mayBeNewer: true },
    { name: 'empty', mayBeNewer: false },
  ]);
});

it('does not call the only directory empty if it has a log without node.json', async () => {
  const directory = temporaryDirectory();
  await createLog(directory, '1', [1, 1], 2);
  rmSync(join(directory, '1', 'node.json'));

  await expect(planRecovery([{ name: '1', directory: join(directory, '1') }])).rejects.toMatchObject({
    code: 'no-such-file',
    message: expect.stringContaining('has a log, which may have the newest writes'),
  });
});
