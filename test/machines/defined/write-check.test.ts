import { describe, expect, it, vi } from 'vitest';
import { concatBytes, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { decodeDefinedSnapshot } from '../../../src/machines/defined/defined-snapshot.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { TokenReader } from '../../../src/machines/defined/state-tokens.ts';
import { WriteCheck } from '../../../src/machines/defined/write-check.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';

const createState = () => ({
  jobs: [2, 1],
  holes: Object.assign(new Array(3), { 1: 'a' }),
  row: { a: 1, b: { c: 2 }, ['__proto__']: 3 } as Record<string, unknown>,
  byId: new Map<number, object>([1, 2].map((id) => [id, { id }])),
  tags: new Set(['x', 'y']),
  at: new Date(5),
  bytes: Buffer.of(1, 2),
});
type State = ReturnType<typeof createState>;
type Handlers = Record<string, (state: never) => unknown>;

/** Each reading of the clock moves it by `stepMs`, which is then what a part of a check costs. */
function createClock(stepMs = 0) {
  const clock = { ms: 0, nowMs: () => (clock.ms += stepMs) };
  return clock;
}

function start(handlers: Handlers, state: () => object = createState) {
  const definition = Object({ name: 'm', state, commands: handlers, queries: handlers, timers: handlers });
  const machine = Object.assign(new DefinedMachine(definition), {
    writeCheck: new WriteCheck(createClock()),
    warn: vi.fn(),
  });
  return {
    machine,
    apply: (name: string) => machine.apply(logIndex(1), encodeUtf8(`m.${name}`)),
    query: (name: string) => decodeResponse(machine.query(encodeUtf8(name))),
  };
}

function readState(state: unknown) {
  const reader = new TokenReader(state);
  return { tokens: reader.readStep(), objects: reader.listObjects() };
}

const fail = () => expect.unreachable('refused');

describe.for<[string, (state: State) => unknown]>([
  ['sorts an array', ({ jobs }) => jobs.sort()],
  ['shortens an array', ({ jobs }) => jobs.shift()],
  ['fills holes', ({ holes }) => holes.fill(0)],
  ['makes the state large', ({ jobs }) => jobs.push(...Array(20_000).fill(0))],
  ['adds a field', ({ row }) => (row.z = 1)],
  ['moves a field to the end', ({ row }) => delete row.a && Object.assign(row, { a: 1 })],
  ['replaces an object', ({ row }) => (row.b = { c: 3 })],
  ['stores a class instance', ({ row }) => (row.a = new URL('http://a'))],
  ['sets a prototype', ({ row }) => Object.setPrototypeOf(row, {})],
  ['changes and seals an object', ({ row }) => (Object.seal(row).a = 2)],
  ['reorders a Map', ({ byId }) => byId.delete(1) && byId.set(1, { id: 1 })],
  ['changes a row that it removes', ({ byId }) => Object.assign(byId.get(1) ?? {}, { id: 9 }) && byId.clear()],
  ['adds to a Set', ({ tags }) => tags.add('z')],
  ['sets a date', ({ at }) => at.setTime(6)],
  ['changes bytes', ({ bytes }) => bytes.reverse()],
  ['writes and then throws', ({ jobs }) => jobs.pop() && fail()],
])('a handler that %s', ([, write]) => {
  it.for(['query', 'timer'])('fails as a %s, and the same objects get their values back', (kind) => {
    const { machine, query } = start({ write });
    const before = readState(machine.state);
    const call = () => (kind === 'query' ? query('write') : machine.readTimer('write'));
    expect(call).toThrow(new RegExp(`^The ${kind} write (tried to change the state|threw)`));
    const after = readState(machine.state);
    expect(after.tokens).toEqual(before.tokens);
    expect(after.objects.filter((object, position) => object !== before.objects[position])).toEqual([]);
  });
});

it("an undo leaves a module's index of the state valid", () => {
  type Bank = { accounts: { mail: string; balance: number }[] };
  const byMail = new Map<string, Bank['accounts'][number]>();
  const handlers = {
    deposit({ accounts }: Bank) {
      if (!byMail.has('ann')) for (const account of accounts) byMail.set(account.mail, account);
      Object(byMail.get('ann')).balance += 100;
    },
    sorted: ({ accounts }: Bank) => accounts.sort((a, b) => a.balance - b.balance),
    balances: ({ accounts }: Bank) => accounts.map(({ balance }) => balance),
  };
  const { apply, query } = start(handlers, () => ({ accounts: ['ann', 'bob'].map((mail) => ({ mail, balance: 0 })) }));
  for (let i = 0; i < 3; i++) {
    apply('deposit');
    expect(() => query('sorted')).toThrow('tried to change the state');
  }
  expect(query('balances')).toEqual([300, 0]);
});

it('an undo does not disturb a snapshot that is under way', () => {
  const createRows = () => new Map(Array.from({ length: 4_900 }, (_, id) => [id, id]));
  const { machine, query } = start({ write: (rows: Map<number, number>) => rows.delete(0) }, createRows);
  const chunks = [];
  for (const chunk of machine.snapshot()) {
    chunks.push(chunk);
    expect(() => query('write')).toThrow('tried to change the state');
  }
  expect([...Object(decodeDefinedSnapshot(concatBytes(chunks)).state)]).toEqual([...createRows()]);
});

it('a query that has written fails every time, and leaves the time to the others', () => {
  const { query } = start({ sort: ({ jobs }: State) => jobs.sort(), pop: ({ jobs }: State) => jobs.pop() });
  for (let i = 0; i < 2_000; i++) expect(() => query('sort')).toThrow('tried to change the state');
  expect(() => query('pop')).toThrow('tried to change the state');
});

it('a query may store an equal copy', () => {
  const { query } = start({ read: (state: State) => (state.jobs = [...state.jobs]) });
  expect(query('read')).toEqual([2, 1]);
});

it('logs once that a command changed the state and then threw, and undoes nothing', () => {
  const { machine, apply } = start({ refuse: fail, halfDone: ({ jobs }: State) => jobs.push(3) && fail() });
  for (const name of ['refuse', 'halfDone', 'halfDone', 'halfDone']) apply(name);
  expect(machine.warn.mock.calls).toEqual([[expect.stringContaining('halfDone changed the state and then threw')]]);
  expect(Object(machine.state).jobs).toEqual([2, 1, 3, 3, 3]);
});

it('finds that in the second call, if other commands have left no time for the first', () => {
  const { machine, apply } = start({ pass() {}, halfDone: ({ jobs }: State) => jobs.push(3) && fail() });
  for (let i = 0; i < 100; i++) apply('pass');
  apply('halfDone');
  expect(machine.warn).not.toHaveBeenCalled();
  apply('halfDone');
  expect(machine.warn).toHaveBeenCalledOnce();
});

describe('the budget', () => {
  const countChecks = (times: number, begin: (position: number) => (() => boolean) | undefined) =>
    Array.from({ length: times }, (_, position) => begin(position)?.()).filter((each) => each !== undefined).length;

  it('is one for all handlers', () => {
    const check = new WriteCheck(createClock(0.5));
    expect(countChecks(60, (position) => check.beginRead(`query ${position}`, {}))).toBeLessThan(40);
  });

  it('lets a burst of commands take a millisecond, and leaves the rest to queries', () => {
    const check = new WriteCheck(createClock(0.5));
    expect(countChecks(60, () => check.beginCommand({}, false))).toBeLessThan(3);
    expect(check.beginRead('query', {})).toBeDefined();
  });

  it('keeps time for a query that is rarely called, and refills at 1%', () => {
    const clock = createClock();
    const check = new WriteCheck(clock);
    const countBusy = () => countChecks(1_000, () => check.beginRead('busy', {}));
    expect(countBusy()).toBeLessThan(450);
    clock.ms += 600;
    expect(countBusy()).toBeCloseTo(100, -1);
    expect(check.beginRead('rare', {})).toBeDefined();
  });

  it('covers 500 values for a command, and 10,000 once it has thrown', () => {
    const check = new WriteCheck(createClock());
    const isChecked = (length: number, hasThrown: boolean) =>
      check.beginCommand(Array(length).fill(0), hasThrown) !== undefined;
    expect([isChecked(499, false), isChecked(500, false), isChecked(9_999, true)]).toEqual([true, false, true]);
  });

  it('covers up to 10,000 values, and looks at a larger state once a minute', () => {
    const clock = createClock();
    const check = new WriteCheck(clock);
    const isChecked = (length: number) => check.beginRead('query', Array(length).fill(0)) !== undefined;
    expect([9_999, 10_000, 0].map(isChecked)).toEqual([true, false, false]);
    clock.ms += 60_000;
    expect(isChecked(0)).toBe(true);
  });
});
