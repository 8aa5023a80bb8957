import { describe, expect, it } from 'vitest';
import { logIndex, nodeId, term } from '../../../src/raft/model/brands.ts';
import type { Hello } from '../../../src/raft/ports.ts';
import { LocalNetwork } from '../../../src/raft/transport/local-wire.ts';
import { PeerTransport } from '../../../src/raft/transport/peer-transport.ts';
import { SimClock } from '../../../src/testing/sim/world/clock.ts';
import { helloOf, memoryOf } from './hellos.ts';

const MEMBERS = ['1', '2', '3', '4', '5'].map((id) => ({ id: nodeId(id), url: `http://${id}`, incarnation: null }));
const ROUND_TRIP_MS = 50;
/** The leader answers with different indexes, so that a test sees which answer was used. */
const AT_ONCE = logIndex(7);
const AFTER_ROUND = logIndex(8);

/** Five voters in term 1. Node 1 leads, and node 2 reads. */
class World {
  readonly clock = new SimClock();
  /** The term in memory. Undefined for a release that does not tell it. */
  readonly terms = new Map<string, number | undefined>(MEMBERS.map(({ id }) => [id, 1]));
  /** From node 2. Infinite if the node is paused. */
  readonly roundTripsMs = new Map<string, number>();
  roundMs = ROUND_TRIP_MS;
  roundCount = 0;
  readonly #transports = new Map<string, PeerTransport>();
  readonly #network = new LocalNetwork(this.clock, (from, to, arrive) => {
    const others = [from, to].map((url) => url.slice(-1)).filter((id) => id !== '2');
    const roundTripMs = this.roundTripsMs.get(others.join()) ?? ROUND_TRIP_MS;
    if (Number.isFinite(roundTripMs)) this.clock.after(roundTripMs / 2, arrive);
  });

  static async start(...followers: readonly string[]): Promise<World> {
    const world = new World();
    for (const id of ['1', '2', ...followers]) world.startNode(helloOf(id));
    await world.pass(2_000);
    return world;
  }

  startNode(hello: Hello, memory = memoryOf()): void {
    const url = `http://${hello.id}`;
    const transport = new PeerTransport({
      ...hello,
      version: '0.15.0',
      self: hello,
      name: hello.id,
      levelMax: 0,
      level: () => 0,
      memory,
      members: { inForce: MEMBERS, all: MEMBERS },
      isQuorum: (includes) => MEMBERS.filter(({ id }) => includes(id)).length >= 3,
      voters: () => [MEMBERS.map(({ id }) => id)],
      clock: this.clock,
      wire: this.#network.createWire(url, 1_000),
      listensAt: () => url,
      logger: { info() {}, warn() {} },
      progress: () => hello,
    });
    void this.#transports.get(hello.id)?.stop();
    this.#transports.set(hello.id, transport);
    this.#network.connect(url, (message, reply) => transport.receive(message, reply));
    transport.start({
      ...{ request() {}, response() {}, lost() {}, progressed() {}, compared() {}, mismatch() {} },
      getTerm: () => {
        const currentTerm = this.terms.get(hello.id);
        return currentTerm === undefined ? undefined : term(currentTerm);
      },
      readIndex: async (_from, _term, secondFollower) => {
        if (secondFollower !== undefined) return AT_ONCE;
        this.roundCount++;
        return new Promise((resolve) => this.clock.after(this.roundMs, () => resolve(AFTER_ROUND)));
      },
    });
  }

  async pass(ms: number): Promise<void> {
    await this.clock.run(this.clock.nowMs() + ms);
  }

  async read(): Promise<{ index: unknown; ms: number }> {
    const startMs = this.clock.nowMs();
    let result: { index: unknown; ms: number } | undefined;
    const request = this.#transports.get('2')?.requestReadIndex(nodeId('1'), term(1));
    void request?.then((index) => (result = { index, ms: this.clock.nowMs() - startMs }));
    await this.clock.run(startMs + 5_000, () => result !== undefined);
    return result ?? expect.unreachable();
  }

  async findSlowestMs(readCount: number): Promise<number> {
    let slowestMs = 0;
    for (let count = 0; count < readCount; count++) slowestMs = Math.max(slowestMs, (await this.read()).ms);
    return slowestMs;
  }
}

it('every read takes one round trip, and the leader runs only one round a second', async () => {
  const world = await World.start('3', '4', '5');
  expect(await world.findSlowestMs(60)).toBe(ROUND_TRIP_MS);
  expect(world.roundCount).toBe(3);
});

describe.each<readonly [string, (world: World) => unknown]>([
  ['is in a later term, which is not durable yet', ({ terms }) => terms.set('3', 2)],
  ['is in an earlier term', ({ terms }) => terms.set('3', 0)],
  ['does not report its term', ({ terms }) => terms.set('3', undefined)],
  ['never answers', ({ roundTripsMs }) => roundTripsMs.set('3', Number.POSITIVE_INFINITY)],
  ['is no longer the process that was named', (world) => world.startNode(helloOf('3', { run: 'new', startCount: 2 }))],
])('if the second follower %s', (_, change) => {
  it("the first read waits for the leader's round, and no longer", async () => {
    const world = await World.start('3');
    change(world);
    expect(await world.read()).toEqual({ index: AFTER_ROUND, ms: 2 * ROUND_TRIP_MS });
  });

  it('a later read asks again, although that follower has confirmed earlier ones', async () => {
    const world = await World.start('3');
    for (let count = 0; count < 2; count++) expect((await world.read()).index).toBe(AT_ONCE);
    change(world);
    expect((await world.read()).ms).toBeGreaterThanOrEqual(2 * ROUND_TRIP_MS);
    expect(world.roundCount).toBe(2);
  });
});

describe.each<readonly [string, Partial<Hello>, number]>([
  ['its own data', {}, AT_ONCE],
  ['an older copy', { lastIndex: logIndex(7) }, AFTER_ROUND],
  ['data that it knows to be outdated', { isOutdated: true }, AFTER_ROUND],
  ['a replaced directory', { incarnation: 'other' }, AFTER_ROUND],
  ['a directory that has rejoined unnoticed', { incarnation: 'other', memberAt: logIndex(11) }, AFTER_ROUND],
])('a second follower that was restarted on %s', (_, change, index) => {
  it.each(['1', '2'])(
    `${index === AT_ONCE ? 'counts' : 'does not count'} if only node %s knew it`,
    async (informed) => {
      const world = new World();
      for (const id of ['1', '2']) world.startNode(helloOf(id), id === informed ? memoryOf(helloOf('3')) : memoryOf());
      world.startNode(helloOf('3', { startCount: 2, run: 'again', ...change }));
      await world.pass(2_000);
      expect((await world.read()).index).toBe(index);
    },
  );
});

it('the leader does not count a process that only the reader has reached', async () => {
  const world = await World.start('3');
  for (const link of ['1,3', '3,1']) world.roundTripsMs.set(link, Number.POSITIVE_INFINITY);
  world.startNode(helloOf('3', { startCount: 2, run: 'again' }));
  await world.pass(2_000);
  expect((await world.read()).index).toBe(AFTER_ROUND);
});

it('the reader accepts no term from the successor of a process that the leader still counts', async () => {
  const world = await World.start('3');
  for (const link of ['1,3', '3,1']) world.roundTripsMs.set(link, Number.POSITIVE_INFINITY);
  world.startNode(helloOf('3', { startCount: 2, run: 'again' }), memoryOf(helloOf('2')));
  expect((await world.read()).index).toBe(AFTER_ROUND);
});

it.each([200, Number.POSITIVE_INFINITY])('two followers that move %d ms away delay one read', async (ms) => {
  const world = await World.start('3', '4', '5');
  await world.read();
  for (const id of ['3', '4']) world.roundTripsMs.set(id, ms);
  expect((await world.read()).ms).toBeLessThanOrEqual(2.2 * ROUND_TRIP_MS);
  expect(await world.findSlowestMs(100)).toBe(ROUND_TRIP_MS);
});

it("the leader's round is used while it is faster than any second follower", async () => {
  const world = await World.start('3', '4', '5');
  world.roundMs = 2;
  for (const id of ['3', '4', '5']) world.roundTripsMs.set(id, ROUND_TRIP_MS + 8);
  expect(await world.findSlowestMs(50)).toBe(ROUND_TRIP_MS + 2);
  world.roundTripsMs.delete('5');
  await world.pass(1_000);
  expect(await world.findSlowestMs(50)).toBe(ROUND_TRIP_MS);
});
