import { randomInt, randomUUID } from 'node:crypto';
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, expectTypeOf, it, onTestFinished, vi } from 'vitest';
import { defineMachine, logIndex, nodeId, testMachine } from '../../src/index.ts';
import { DAY_MS } from '../../src/lib/time.ts';
import { encodeSnapshot } from '../../src/logfmt/snapshot.ts';
import { toDefinedType } from '../../src/machines/machine-type.ts';
import { toMachine } from '../../src/machines/to-machine.ts';
import { createInitialPosition } from '../../src/raft/runtime/applier.ts';
import { SessionMachine } from '../../src/raft/sessions/session-machine.ts';
import { createExpire, defineHolds, findFirstDeadline } from '../support/holds.ts';
import { seatsV1, seatsV2, seatsV3 } from '../support/seats.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const createState = () => ({ names: ['Zoe', 'Amy'], items: new Map<string, unknown>() });

/** Runs `run` as a command or as a query. */
const createSubject = (run: (state: ReturnType<typeof createState>) => unknown) =>
  testMachine(defineMachine({ name: 'm', state: createState, commands: { run }, queries: { run } }));

const failure = (text: string, code = 'usage') =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

const THIS_FILE_FIRST = /^.*\n +at .*test-machine\.test\.ts:\d+/;

describe('a correct machine', () => {
  it('has types, and a clock that only advance moves, also under fake timers', async () => {
    vi.useFakeTimers({ now: 1_000 });
    onTestFinished(() => void vi.useRealTimers());
    const holds = testMachine(
      defineMachine({
        name: 'holds',
        state: () => ({ until: new Date(0) }),
        commands: { hold: (state, ms: number, { now }) => (state.until = new Date(now + ms)) },
      }),
    );
    expectTypeOf(holds.commands.hold).parameter(0).toEqualTypeOf<number>();
    expect((await holds.commands.hold(5)).getTime()).toBe(1_005);
    vi.advanceTimersByTime(7);
    holds.advance(600);
    await holds.commands.hold(5);
    expect([holds.state.until.getTime(), holds.now, Date.now()]).toEqual([1_605, 1_600, 1_007]);
    expect(() => holds.advance(-1)).toThrow(failure('0 or more'));
    const clock = createSubject(() => Date.now());
    clock.advance(9);
    expect(await clock.commands.run()).toBe(1_016);
    await expect(clock.queries.run()).rejects.toEqual(failure('calls Date.now()'));
  });

  it('may store constants and cycles', async () => {
    const tier = Object.freeze({ price: 1 });
    const { commands } = createSubject((state) => state.items.set(`k${state.items.size}`, { tier, state }).size);
    expect(await Promise.all([commands.run(), commands.run(), commands.run()])).toEqual([1, 2, 3]);
  });

  it('may throw before it changes anything', async () => {
    await expect(createSubject(() => expect.unreachable('sold')).commands.run()).rejects.toMatchObject({
      code: 'machine-error',
      cause: { stack: expect.stringContaining('unreachable') },
    });
  });
});

describe('a mistake', () => {
  it.for<[string, () => unknown]>([
    ['new Date()', () => new Date()],
    ['Date()', () => Date()],
    ['Math.random()', () => Math.random()],
    ['performance.now()', () => performance.now()],
    ['process.hrtime.bigint()', () => process.hrtime.bigint()],
    ['crypto.randomUUID()', () => crypto.randomUUID()],
    ['crypto.getRandomValues()', () => crypto.getRandomValues(new Uint8Array(1))],
    ['crypto.randomInt()', () => randomInt(1)],
  ])('is %s, with its line', async ([name, run]) => {
    const listGlobals = () => [Date, Math.random, performance.now, process.hrtime, crypto.randomUUID, randomInt];
    const globals = listGlobals();
    const { commands, queries } = createSubject(run);
    await expect(commands.run()).rejects.toEqual(failure(`The command m.run calls ${name}`));
    await expect(queries.run()).rejects.toThrow(THIS_FILE_FIRST);
    expect(listGlobals()).toEqual(globals);
  });

  let counter = 0;
  const createId = () => randomUUID();
  class Seat {}

  it.for<[string, Parameters<typeof createSubject>[0]]>([
    ['state.items.get("a").id differs', (state) => void state.items.set('a', { id: counter++ })],
    ['response.result.id differs', () => ({ id: createId() })],
    ['state.items.get("a")[0]: A value of type Seat', (state) => void state.items.set('a', [new Seat()])],
    ['result: An iterator cannot', (state) => state.names.values()],
    ['result.seat: A value of type Seat', () => ({ seat: new Seat() })],
    ['changed state.items.get("a") and then threw', (state) => state.items.set('a', 1) && BigInt('x')],
    ['changed state.names[1] and then threw', (state) => state.names.pop() && BigInt('x')],
  ])('is reported as %s, and undone', async ([text, run]) => {
    const subject = createSubject(run);
    for (const _attempt of [1, 2]) await expect(subject.commands.run()).rejects.toEqual(failure(text));
    expect(subject.state).toEqual(createState());
  });

  it('is a query that sorts the state', async () => {
    const { queries } = createSubject((state) => state.names.sort());
    await expect(queries.run()).rejects.toEqual(failure('The query m.run changed state.names[0].'));
  });

  it('is a count that is kept outside the state', async () => {
    const handlers = { commands: { add: () => void counter++ }, queries: { count: () => counter } };
    const { commands, queries } = testMachine(defineMachine({ name: 'm', state: createState, ...handlers }));
    await commands.add();
    await expect(queries.count()).rejects.toEqual(failure('The query m.count is not deterministic'));
  });

  it('is a change to a default that the module shares', async () => {
    const defaults = { tags: [] };
    const { commands } = createSubject(({ items }) => {
      if (items.has('a')) Object(items.get('a')).tags.push('x');
      else items.set('a', { ...defaults });
    });
    await commands.run();
    await expect(commands.run()).rejects.toEqual(
      failure('The command m.run changed state.items.get("a").tags[0], but'),
    );
  });

  it('is an answer that a restart changes', async () => {
    const tier = {};
    const { commands } = createSubject(({ items }) => items.get('a') === tier || void items.set('a', tier));
    await commands.run();
    await expect(commands.run()).rejects.toEqual(failure('response.result differs'));
  });

  it.for<[string, () => unknown]>([
    ['calls Date.now()', () => Date.now()],
    ['state.value differs', () => counter++],
    ['state.value: A value of type Seat', () => new Seat()],
  ])('in state() or migrate is reported as %s', ([text, getValue]) => {
    const state = () => ({ ...seatsV2.state(), value: getValue() });
    expect(() => testMachine({ ...seatsV2, state })).toThrow(text);
    const migrating = { ...seatsV2, migrate: state };
    expect(() => testMachine(migrating)).toThrow(text);
    expect(() => testMachine(migrating, { snapshot: saveSnapshot() })).toThrow(text);
  });
});

describe('a snapshot', () => {
  it('is migrated, and continues at its index and time', async () => {
    const seats = testMachine(seatsV3, { snapshot: saveSnapshot() });
    expect([await seats.commands.buy(6), await seats.commands.buy(1)]).toEqual([false, 2]);
    expect([[...seats.state.orders.keys()], await seats.queries.credit(), seats.now]).toEqual([[2, 4], 1, 5_000]);
  });

  it("is refused if it is another machine's, damaged or missing", () => {
    const snapshot = saveSnapshot();
    expect(() => testMachine({ ...seatsV1, name: 'other' }, { snapshot })).toThrow(failure('seats', 'configuration'));
    truncateSync(snapshot, 100);
    expect(() => testMachine(seatsV1, { snapshot })).toThrow(failure(snapshot, 'damaged'));
    expect(() => testMachine(seatsV1, { snapshot: `${snapshot}x` })).toThrow(failure(snapshot, 'no-such-file'));
  });
});

/** Saves version 1 with one order. */
function saveSnapshot(): string {
  const machine = new SessionMachine(toMachine(toDefinedType(seatsV1).create()));
  machine.apply(logIndex(1), Buffer.from('seats:enable buy clear'));
  machine.apply(logIndex(2), Buffer.from('seats.buy 6'), 2, 5_000);
  const voters = [{ id: nodeId('1'), url: null, incarnation: null }];
  const position = createInitialPosition({ voters, oldVoters: null, learners: [] });
  const info = { ...position, clusterId: 'test', index: logIndex(2) };
  const file = join(temporaryDirectory(), 'seats.snap');
  writeFileSync(file, Buffer.concat([...encodeSnapshot(info, machine.snapshot() ?? [])]));
  return file;
}

describe('timers', () => {
  it('run in order and each at its own time, and only once they are due', async () => {
    const holds = testMachine(defineHolds());
    const late = await holds.commands.hold({ ids: ['late'], ms: 40 * DAY_MS });
    const early = await holds.commands.hold({ ids: ['early'], ms: 1_000 });
    holds.advance(999);
    expect(holds.state.expired.size).toBe(0);
    holds.advance(41 * DAY_MS);
    expect([...(await holds.queries.expired())]).toEqual([
      ['early', early],
      ['late', late],
    ]);
    expect(holds.now).toBe(early - 1 + 41 * DAY_MS);
  });

  it('take turns by their times', () => {
    const every = (name: 'a' | 'b', ms: number) => (state: { a: number; b: number; log: string }) => {
      state[name] += ms;
      state.log += name;
    };
    const start = Date.now() + DAY_MS;
    const ticks = testMachine(
      defineMachine({
        name: 'ticks',
        state: () => ({ a: start + 3, b: start, log: '' }),
        commands: { a: every('a', 4), b: every('b', 10) },
        timers: { a: (state) => state.a, b: (state) => state.b },
      }),
    );
    ticks.advance(start + 15 - ticks.now);
    expect(ticks.state.log).toBe('baabaa');
  });

  it('let one wait for another that is due at the same time', () => {
    const pool = testMachine(
      defineMachine({
        name: 'pool',
        state: () => ({ tokens: 0, waiting: 1 }),
        commands: { start: (state) => (state.waiting -= state.tokens), refill: (state) => (state.tokens = 1) },
        timers: {
          start: (state) => (state.waiting > 0 ? 0 : undefined),
          refill: (state) => (state.tokens ? undefined : 0),
        },
      }),
    );
    pool.advance(0);
    expect(pool.state).toEqual({ tokens: 1, waiting: 0 });
  });

  it('cannot be settings', () => {
    const machine = { ...seatsV1, timers: { ttlMs: 5 } };
    expect(() => testMachine(machine)).toThrow('it has a timer for ttlMs, which is not a command');
  });

  it('repeat a command that does part of the work', async () => {
    const holds = testMachine(defineHolds(createExpire(1)));
    const deadline = await holds.commands.hold({ ids: ['a', 'b', 'c'], ms: 5 });
    holds.advance(5);
    expect([...holds.state.expired.values()]).toEqual([deadline, deadline, deadline]);
  });

  it.for<[string, Parameters<typeof defineHolds>, string, string?]>([
    ['stays due', [() => {}], 'The timer expire stays due'],
    [
      'changes the state',
      [createExpire(), (state) => void state.holds.clear()],
      'The timer holds.expire changed state.holds',
    ],
    ['reads the clock', [createExpire(), () => Date.now()], 'The timer holds.expire calls Date.now()'],
    ['throws', [createExpire(), () => expect.unreachable('broken')], 'The timer expire threw', 'machine-error'],
    ['has a command that throws', [() => expect.unreachable('broken')], 'broken', 'machine-error'],
  ])('make advance throw if one %s', async ([, handlers, message, code]) => {
    const holds = testMachine(defineHolds(...handlers));
    await holds.commands.hold({ ids: ['a'], ms: 5 });
    expect(() => holds.advance(DAY_MS)).toThrow(failure(message, code));
    expect(holds.state.holds.size).toBe(1);
  });

  it('make advance throw if one stays due although its command changes the state', () => {
    const busy = testMachine(
      defineMachine({
        name: 'm',
        state: () => ({ n: 0 }),
        commands: { run: (state) => state.n++ },
        timers: { run: () => 0 },
      }),
    );
    expect(() => busy.advance(0)).toThrow(failure('The timer run stays due'));
  });

  it.for<[unknown, string]>([
    [{ exprie: findFirstDeadline }, 'it has a timer for exprie, which is not a command'],
    [{ expire: findFirstDeadline, release: 5 }, 'timers.release must be a synchronous function'],
    [{ expire: async () => 5 }, 'timers.expire must be a synchronous function'],
  ])('are checked in the definition: %o', ([timers, message]) => {
    expect(() => defineMachine({ ...defineHolds(), timers: timers as never })).toThrow(failure(message));
  });
});

describe('a schema', () => {
  const createTestSubject = (convert: (input: { name: string }) => unknown) => {
    const schema = { '~standard': { validate: (input: unknown) => ({ value: convert(Object(input)) }) } };
    const echo = (_: object, input: { name: string }) => input;
    const machine = { name: 'm', state: () => ({}), commands: { a: echo }, schemas: { a: schema } };
    return testMachine(machine);
  };

  it.for<[string, (input: { name: string }) => unknown]>([
    ['trims', (input) => ({ ...input, name: input.name.trim() })],
    ['trims in place', (input) => Object.assign(input, { name: input.name.trim() })],
    ['drops a field', ({ name }) => ({ name })],
    ['adds a default', (input) => ({ ...input, plan: 'free' })],
  ])('that %s refuses the call', async ([, convert]) => {
    const input = { name: ' ann ', isAdmin: true };
    await expect(createTestSubject(convert).commands.a(input)).rejects.toThrow(/or change "(name|isAdmin|plan)"/);
  });

  it('may accept an input with any result that has no issues', async () => {
    const machine = { ...seatsV1, schemas: { buy: { '~standard': { validate: () => true as never } } } };
    expect(await testMachine(machine).commands.buy(1)).toBe(1);
  });

  it('that returns an equal copy accepts the call', async () => {
    const { commands } = createTestSubject((input) => Object.fromEntries(Object.entries(input).reverse()));
    const input = { name: 'ann', at: new Date(5), tags: new Set(['a']), bytes: Buffer.from('x'), n: Number.NaN };
    expect(await commands.a(input)).toMatchObject({ name: 'ann' });
  });
});

it('refuses a version whose forgotten migrate would have added a field', () => {
  expect(() => testMachine(seatsV2)).not.toThrow();
  expect(() => testMachine(Object.assign({ ...seatsV2 }, { migrate: undefined }))).toThrow('lacks the key "credit"');
});

it('lets a command that has changed the state return something like it', async () => {
  const add = (state: { total: number }, n: number) => {
    state.total += n;
    return { total: n };
  };
  const { commands } = testMachine(defineMachine({ name: 'm', state: () => ({ total: 0 }), commands: { add } }));
  expect([await commands.add(1), await commands.add(0)]).toEqual([{ total: 1 }, { total: 0 }]);
});

it('refuses a reducer also if the state is large', async () => {
  const state = () => ({ ids: Array<number>(20_000).fill(0), total: 0 });
  const { commands } = testMachine(
    defineMachine({ name: 'm', state, commands: { add: (all) => ({ ...all, total: 1 }) } }),
  );
  await expect(commands.add()).rejects.toEqual(failure('The command m.add returned a new state'));
});

describe("a module's cache", () => {
  const createShop = () => ({ rows: [{ price: 1 }], byId: new Map([['a', { price: 1 }]]), tags: new Set([{ n: 1 }]) });
  type Shop = ReturnType<typeof createShop>;
  const start = (read: (state: Shop) => unknown) =>
    testMachine(defineMachine({ name: 'm', state: createShop, commands: { read }, queries: { read } }));

  describe.for(['commands', 'queries'] as const)('in %s', (kind) => {
    it.for<[string, (state: Shop) => unknown, (kept: never) => unknown]>([
      ['a row of an array', (state) => state.rows[0], (row: { price: number }) => ({ ...row })],
      ['a row of a Map', (state) => state.byId.get('a'), (row: { price: number }) => row.price],
      ['an item of a Set', (state) => [...state.tags][0], (tag: { missing?: number }) => tag.missing],
      ['a Map', (state) => state.byId, (rows: Shop['byId']) => rows.size],
    ])('must not keep %s', async ([, select, read]) => {
      let kept: unknown;
      const subject = start((state) => {
        kept ??= select(state);
        return read(kept as never);
      });
      await expect(subject[kind].read()).rejects.toEqual(failure('m.read used an object that your module has kept'));
    });
  });

  it('may be a WeakMap whose key is the state', async () => {
    const caches = new WeakMap<Shop, Shop['rows']>();
    const { commands } = start((state) => caches.getOrInsert(state, [...state.rows]).map((row) => ++row.price));
    expect([await commands.read(), await commands.read()]).toEqual([[2], [3]]);
  });

  it('may be a mock that the test reads between calls', async () => {
    const log = vi.fn();
    const { commands } = start((state) => void log(state));
    await commands.read();
    expect(log.mock.calls[0]?.[0].rows[0].price).toBe(1);
    await commands.read();
  });
});
