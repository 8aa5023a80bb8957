import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import queue from '../../../examples/queue/queue.ts';
import { list } from '../../../examples/shared-list/list.ts';
import { testMachine } from '../../../src/index.ts';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import { createPrng, nextUint32 } from '../../../src/lib/prng.ts';
import { DAY_MS } from '../../../src/lib/time.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { decodeResponse, encodeCall } from '../../../src/machines/defined/protocol.ts';
import { Trials } from '../../../src/machines/defined/trials.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { CommandSampler } from '../../../src/testing/check/command-sampler.ts';

const createState = () => ({ total: 1, rows: [{ id: 1, at: new Date(5) }] as unknown[] });
type State = ReturnType<typeof createState>;

const define = (run: (state: never, input: never) => unknown, state: () => object = createState) =>
  Object({ name: 'm', state, commands: { run } });

/** Does what a leader does with a command. */
function startLeader(definition: unknown) {
  const machine = Object.assign(new DefinedMachine(Object(definition)), { trials: new Trials({ nowMs: () => 0 }) });
  const send = (command: Uint8Array, timeMs = Date.now()) => {
    machine.tryCommand(command, 1, timeMs);
    return machine.apply(logIndex(1), command, 0, timeMs);
  };
  const run = (input?: unknown, timeMs?: number) => decodeResponse(send(encodeCall('m', 'run', input), timeMs));
  return { machine, send, run };
}

const failure = (code: string, text: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

describe('a command is refused by a leader and by testMachine', () => {
  const keptNow = Date.now;
  class Moment extends Date {}
  const days = new Intl.DateTimeFormat('en-CA');
  const yesterday = new Date(Date.now() - DAY_MS);
  const throwCode = (code: string) => {
    throw Object.assign(new Error(), { code });
  };

  describe.for<[string, () => unknown]>([
    ['new Date()', () => new Date()],
    ['the year of Date()', () => Date().slice(11, 15)],
    ['a comparison with a deadline', () => new Date() > yesterday],
    ['a kept Date.now', () => keptNow()],
    ['a subclass of Date', () => new Moment().getTime()],
    ["Intl's default date", () => days.format()],
    ["the parts of Intl's default date", () => days.formatToParts()],
    ['performance.now()', () => performance.now()],
    ['process.hrtime()', () => process.hrtime()],
    ['a rare chance', () => Math.random() < 1e-9],
    ['a chance that rarely fails', () => Math.random() < 1 - 1e-9],
    ['randomUUID()', () => randomUUID()],
    ['getRandomValues()', () => crypto.getRandomValues(new Uint8Array(16))],
  ])('if it uses %s', ([, read]) => {
    it.for<[string, (state: State) => unknown]>([
      ['for the state', (state) => void state.rows.push(read())],
      ['for its result', read],
    ])('%s', async ([, run]) => {
      const leader = startLeader(define(run));
      expect(leader.run).toThrow(failure('bad-request', 'Take the time from now'));
      expect(leader.machine.state).toEqual(createState());
      const subject = Object(testMachine(define(run)));
      await expect(subject.commands.run()).rejects.toMatchObject({ code: 'usage' });
      expect(subject.state).toEqual(createState());
    });
  });

  it.for<[string, (state: State) => unknown]>([
    ["in an error's code", () => throwCode(randomUUID())],
    ['while it makes the state large', (state) => void state.rows.push(randomUUID(), Array(10_000).fill(0))],
  ])('if it uses chance %s', async ([, run]) => {
    expect(startLeader(define(run)).run).toThrow(failure('bad-request', 'two outcomes'));
    await expect(Object(testMachine(define(run))).commands.run()).rejects.toMatchObject({ code: 'usage' });
  });

  it.for<[string, object, (state: never) => unknown]>([
    ['a changed field', createState(), (state: State) => ({ ...state, total: 2 })],
    ['fewer rows', createState(), (state: State) => ({ ...state, rows: [] })],
    ['its only field changed', { user: null }, () => ({ user: 'ann' })],
    ['its only row edited', { rows: [1] }, () => ({ rows: [2] })],
    ['its first key', {}, (state: object) => ({ ...state, ann: 1 })],
    ['its only list filtered', { rows: [1, 2] }, (state: object) => ({ ...state, rows: [1] })],
    ['its only field cleared', { total: 5 }, (state: object) => ({ ...state, total: 0 })],
    ['one more item', [], (state: number[]) => [...state, 1]],
    ['one more key', new Map(), (state: Map<number, number>) => new Map(state).set(1, 1)],
  ])('if it returns the state with %s', async ([, state, run]) => {
    const definition = define(run, () => structuredClone(state));
    expect(startLeader(definition).run).toThrow(failure('bad-request', 'run returned a new state'));
    await expect(Object(testMachine(definition)).commands.run()).rejects.toEqual(failure('usage', 'a new state'));
  });
});

describe('a command passes', () => {
  const lines: string[] = [];
  let kinds: Map<unknown, string> | undefined;
  const RealDate = Date;
  const findKind = () => {
    kinds ??= new Map([[Date, 'date']]);
    return kinds.get(RealDate) ?? expect.unreachable();
  };
  const addToTotal = (state: State, n: number) => {
    state.total += n;
    return { total: n };
  };
  const jobs = () => ({ jobs: [1, 2] });

  it.for<[string, (state: never, n: number) => unknown, (() => object)?]>([
    ['logs the time and a random ID', () => void lines.push(`${new Date()} ${Math.random()} ${performance.now()}`)],
    ['returns a copy of a row', (state: State) => structuredClone(state.rows[0])],
    ['returns a copy of the state', (state: State) => ({ ...state })],
    ['returns a selection', (state: number[], n) => state.filter((each) => each > n), () => [1, 2]],
    ['returns other keys', () => ({ ok: false })],
    ['returns what it added, also 0', addToTotal, () => ({ total: 0 })],
    ['returns that it granted nothing', () => ({ credits: 0 }), () => ({ credits: 5 })],
    ['returns a pair from an empty list', (state: number[]) => [state.shift(), state.length], () => []],
    ['returns a lookup in an empty Map', () => new Map([[1, undefined]]), () => new Map()],
    ['returns a refusal from an empty object', () => ({ ok: false, reason: 'unknown' }), () => ({})],
    ['returns the state and a further field', (state: State) => ({ ...state, ok: true })],
    ['returns defaults under an empty state', (state: object) => ({ theme: 'light', size: 12, ...state }), () => ({})],
    ['returns some jobs', () => ({ jobs: [1] }), jobs],
    ['returns a count of jobs', () => ({ jobs: 2 }), jobs],
    ['returns no jobs of either kind', () => ({ jobs: [], dead: [] }), () => ({ jobs: [1], dead: [] })],
    ['formats a given date', () => [new Intl.DateTimeFormat().format(0), new Intl.DateTimeFormat().formatToParts(0)]],
    ['compares a constructor with Date', () => new Date(0).constructor === Date],
    ['compares Date with a kept one', () => RealDate === Date],
    ['keeps Date at its first use', findKind],
  ])('if it %s', ([, run, state]) => {
    const leader = startLeader(define(run, state));
    for (const n of [1, 0]) expect(() => leader.run(n)).not.toThrow();
  });

  it('if only the message of its error differs, and throws as usual', () => {
    expect(startLeader(define(() => expect.unreachable(randomUUID()))).run).toThrow(failure('machine-error', ''));
  });

  it('if its result cannot be encoded, and fails as usual', () => {
    expect(startLeader(define(() => Promise.reject(new Error()))).run).toThrow(failure('machine-error', 'Promise'));
  });

  it.for([
    ['queue', queue],
    ['list', list],
  ] as const)('in the example %s, with 100 seeds', ([, definition]) => {
    for (let seed = 1; seed <= 100; seed++) {
      const [prng, sampler] = [createPrng(String(seed)), new CommandSampler(Object(definition))];
      const { send } = startLeader(definition);
      for (let i = 0; i < 5; i++) send(sampler.draw(() => nextUint32(prng) / 2 ** 32));
    }
  });
});

describe('trials', () => {
  it('leave the real globals for the real run, and for the program', () => {
    const formats = Object.getOwnPropertyDescriptors(Intl.DateTimeFormat.prototype);
    const globals = [Object.getOwnPropertyDescriptor(globalThis, 'Date'), Date.now, Math.random];
    const seen = vi.fn();
    startLeader(define(() => void seen(Date, Math.random))).run();
    expect(seen.mock.lastCall).toEqual([Date, Math.random]);
    expect(seen.mock.calls[0]?.[1]()).not.toBe(0);
    expect([Object.getOwnPropertyDescriptor(globalThis, 'Date'), Date.now, Math.random]).toEqual(globals);
    expect(Object.getOwnPropertyDescriptors(Intl.DateTimeFormat.prototype)).toEqual(formats);
  });

  it('end after 100 calls', () => {
    const run = vi.fn();
    const leader = startLeader(define(run));
    for (let i = 0; i < 110; i++) leader.run();
    expect(run).toHaveBeenCalledTimes(100 * 3 + 10);
  });

  it('do not end for a command that has failed one', () => {
    const leader = startLeader(define((_, isRandom: boolean) => isRandom && Math.random()));
    expect(() => leader.run(true)).toThrow('two outcomes');
    for (let i = 0; i < 110; i++) leader.run(false);
    expect(() => leader.run(true)).toThrow('two outcomes');
  });

  it('give each run its own input', () => {
    expect(startLeader(define((_, ids: number[]) => ids.pop())).run([1, 2, 3])).toBe(3);
  });

  it("skip the leader's own entries", () => {
    const { machine } = startLeader(define(() => {}));
    const fails = vi.spyOn(machine.trials, 'fails');
    machine.tryCommand(encodeUtf8('m:enable run'), 1, 0);
    expect(fails).not.toHaveBeenCalled();
  });
});

describe('Temporal.Now', () => {
  it.runIf('Temporal' in globalThis)('follows now in a command, and the real clock afterwards', () => {
    const read = () => {
      const { Now } = Temporal;
      const zone = '+02:00';
      const times = [Now.zonedDateTimeISO(zone), Now.plainDateTimeISO(zone), Now.plainDateISO(zone)];
      return [Now.instant(), ...times, Now.plainTimeISO(zone), Now.zonedDateTimeISO().timeZoneId].map(String);
    };
    expect(startLeader(define(read)).run(undefined, DAY_MS - 1_000)).toEqual([
      '1970-01-01T23:59:59Z',
      '1970-01-02T01:59:59+02:00[+02:00]',
      '1970-01-02T01:59:59',
      '1970-01-02',
      '01:59:59',
      Temporal.Now.timeZoneId(),
    ]);
    expect(Temporal.Now.instant().epochMilliseconds).toBeGreaterThan(DAY_MS);
  });

  it.runIf('Temporal' in globalThis)('is refused by testMachine outside a command', async () => {
    const read = () => Temporal.Now.plainDateISO('UTC').year;
    const { commands, queries } = testMachine({ name: 'm', state: createState, commands: { read }, queries: { read } });
    expect(await commands.read()).toBeGreaterThan(2_000);
    await expect(queries.read()).rejects.toEqual(failure('usage', 'calls Temporal.Now.plainDateISO()'));
  });

  it('may be frozen', () => {
    vi.stubGlobal('Temporal', Object.freeze({ Now: {} }));
    onTestFinished(() => void vi.unstubAllGlobals());
    expect(startLeader(define(() => Date.now())).run(undefined, 5)).toBe(5);
    expect(Date.now()).toBeGreaterThan(5);
  });

  it('may be missing', async () => {
    vi.stubGlobal('Temporal', undefined);
    onTestFinished(() => void vi.unstubAllGlobals());
    expect(await Object(testMachine(define(() => 1))).commands.run()).toBe(1);
  });
});

it('a command adds to the state only while that is large, which is checked once a minute', () => {
  let nowMs = 0;
  const machine = new DefinedMachine(define((state: State) => void state.rows.push(1)));
  machine.trials = new Trials({ nowMs: () => nowMs });
  const adds = () => machine.addsToState(encodeCall('m', 'run', undefined), 1, 0);
  const state = machine.state as State;
  expect(adds()).toBe(false);
  state.rows = Array(20_000).fill(0);
  expect(adds()).toBe(true);
  state.rows = [];
  expect(adds()).toBe(true);
  nowMs = 60_000;
  expect(adds()).toBe(false);
});
