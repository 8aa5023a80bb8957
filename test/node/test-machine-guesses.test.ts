import { randomUUID } from 'node:crypto';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { testMachine } from '../../src/index.ts';
import { DAY_MS } from '../../src/lib/time.ts';

const createState = () => ({ total: 1, rows: [{ id: 1, at: new Date(5) }] as unknown[] });
type State = ReturnType<typeof createState>;

const define = (run: (state: never, input: never) => unknown, state: () => object = createState) =>
  Object({ name: 'm', state, commands: { run } });

function start(definition: unknown) {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => emitWarning.mockRestore());
  const subject = Object(testMachine(Object(definition)));
  return { subject, run: subject.commands.run, listWarnings: () => emitWarning.mock.calls.map(([text]) => text) };
}

const failure = (code: string, text: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(text) });

describe('a command is refused', () => {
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
      const { subject } = start(define(run));
      await expect(subject.commands.run()).rejects.toMatchObject({ code: 'usage' });
      expect(subject.state).toEqual(createState());
    });
  });

  it.for<[string, (state: State) => unknown]>([
    ["in an error's code", () => throwCode(randomUUID())],
    ['while it makes the state large', (state) => void state.rows.push(randomUUID(), Array(10_000).fill(0))],
  ])('if it uses chance %s', async ([, run]) => {
    await expect(start(define(run)).run()).rejects.toMatchObject({ code: 'usage' });
  });

  it.for<[string, object, (state: never) => unknown]>([
    ['a changed field', createState(), (state: State) => ({ ...state, total: 2 })],
    ['fewer rows', createState(), (state: State) => ({ ...state, rows: [] })],
    ['its first key', {}, (state: object) => ({ ...state, ann: 1 })],
    ['its only list filtered', { rows: [1, 2] }, (state: object) => ({ ...state, rows: [1] })],
    ['its only field cleared', { total: 5 }, (state: object) => ({ ...state, total: 0 })],
  ])('if it spreads the state, with %s', async ([, state, run]) => {
    const called = start(define(run, () => structuredClone(state))).run();
    await expect(called).rejects.toEqual(failure('usage', 'The command m.run returned a new state'));
  });
});

it.for<[string, object, (state: never) => unknown]>([
  ['its only field changed', { user: null }, () => ({ user: 'ann' })],
  ['its only row edited', { rows: [1] }, () => ({ rows: [2] })],
  ['one more item', [], (state: number[]) => [...state, 1]],
  ['one more key', new Map(), (state: Map<number, number>) => new Map(state).set(1, 1)],
])('a result that resembles the state with %s gets one warning', async ([, state, handler]) => {
  const { run, listWarnings } = start(define(handler, () => structuredClone(state)));
  const result = handler(state as never);
  expect([await run(), await run()]).toEqual([result, result]);
  expect(listWarnings()).toEqual([expect.stringMatching(/^The command m\.run .* resembles a new state/)]);
});

describe('a command passes', () => {
  const addToTotal = (state: State, n: number) => {
    state.total += n;
    return { total: n };
  };
  const jobs = () => ({ jobs: [1, 2] });

  it.for<[string, (state: never, n: number) => unknown, (() => object)?]>([
    ['logs the default date of Intl', () => void new Intl.DateTimeFormat().format()],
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
  ])('if it %s', async ([, handler, state]) => {
    const { run, listWarnings } = start(define(handler, state));
    for (const n of [1, 0]) await run(n);
    expect(listWarnings()).toEqual([]);
  });
});

it('leaves the real globals to the program', async () => {
  const readGlobals = () => [
    Date,
    Date.now,
    Math.random,
    Object.getOwnPropertyDescriptors(Intl.DateTimeFormat.prototype),
  ];
  const globals = readGlobals();
  await start(define(() => {})).run();
  expect(readGlobals()).toEqual(globals);
});

it('waits for the clock in only the first 100 calls of a command', async () => {
  const wait = vi.spyOn(Atomics, 'wait');
  onTestFinished(() => wait.mockRestore());
  const { run } = start(define(() => {}));
  for (let i = 0; i < 110; i++) await run();
  expect(wait).toHaveBeenCalledTimes(100);
});
