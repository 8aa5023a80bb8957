import { describe, expect, expectTypeOf, it } from 'vitest';
import { defineMachine, type InputSchema, KvMachine, logIndex } from '../../../src/index.ts';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { toMachine } from '../../../src/machines/to-machine.ts';
import { SessionMachine } from '../../../src/raft/sessions/session-machine.ts';
import { queue, queueWithClear } from '../../support/queue-machine.ts';

function start(definition: unknown) {
  const machine = new SessionMachine(toMachine(toDefinedType(definition).create()));
  const apply = (text: string, timeMs = 0) => decodeResponse(machine.apply(logIndex(7), encodeUtf8(text), 0, timeMs));
  const correct = (text: string) => decodeUtf8(machine.inner.correctCommand(encodeUtf8(text), true));
  return { machine, apply, correct };
}

const takeSnapshot = (machine: SessionMachine) => concatBytes([...(machine.snapshot() ?? [])]);
const failure = (code: string, message: string) =>
  expect.objectContaining({ code, message: expect.stringContaining(message) });

describe('a command', () => {
  it('that throws rejects its caller with the message, name and code', () => {
    const cause = expect.objectContaining({ name: 'RangeError', code: 'NO_JOB' });
    expect(() => start(queue).apply('queue.remove 4')).toThrow(
      expect.objectContaining({ code: 'machine-error', message: 'There is no job 4', cause }),
    );
  });

  it('that overflows the stack rejects its caller like any other throw', () => {
    const recurse = (): number => recurse() + 1;
    const { apply } = start({ name: 'm', state: () => ({}), commands: { recurse } });
    expect(() => apply('m.recurse')).toThrow(failure('machine-error', 'Maximum call stack size exceeded'));
  });

  it.each(['"call stack size"', '{"toString":1}', '{"name":"RangeError","message":"Invalid string length"}'])(
    'that throws its input %s does not stop the node',
    (input) => {
      const fail = (_state: object, value: unknown) => {
        throw typeof value === 'string' ? new RangeError(`Unknown: ${value}`) : value;
      };
      const { machine } = start({ name: 'm', state: () => ({}), commands: { fail } });
      expect(decodeUtf8(machine.apply(logIndex(7), encodeUtf8(`m.fail ${input}`)))).toContain('"ok":false');
    },
  );

  it('never sees the time go back, also after a snapshot', () => {
    const [first, second] = [start(queue), start(queue)];
    first.apply('queue.stamp', 900);
    second.machine.restore(takeSnapshot(first.machine), logIndex(7));
    for (const { apply } of [first, second]) expect(apply('queue.stamp', 100)).toEqual({ index: 7, now: 900 });
  });

  it('gets the name of its machine before it enters the log', () => {
    expect(start(queue).correct(' add  "mail"\r')).toBe('queue.add "mail"');
  });

  it.each([
    ['{"op":"lock","name":"x"}', 'bad-request', 'the machine "queue", but the command is for the key-value store'],
    ['shop.add "x"', 'bad-request', 'the machine "queue", but the command is for the machine "shop"'],
    ['queue:enable clear', 'bad-request', 'is not in the form "NAME [JSON]"'],
    ['size', 'bad-request', 'is a query, not a command'],
    ['add mail', 'bad-request', 'not valid JSON'],
    ['constructor', 'unsupported', 'has no command "constructor"'],
  ])('%s does not enter the log', (text, code, message) => {
    expect(() => start(queue).correct(text)).toThrow(failure(code, message));
  });

  it('is checked by its schema', () => {
    const issues = [{ message: 'Too short', path: [{ key: 'to' }] }];
    const add: InputSchema<string> = { '~standard': { validate: (value) => (value === '' ? { issues } : {}) } };
    const { correct } = start(defineMachine({ ...queue, schemas: { add } }));
    expect(correct('add "x"')).toBe('queue.add "x"');
    expect(() => correct('add ""')).toThrow(failure('bad-request', 'The input of add is invalid: to: Too short.'));
  });
});

it('infers the types of commands beside their schemas and samples', () => {
  const number: InputSchema<number> = { '~standard': { validate: () => ({}) } };
  const state = () => ({ sum: 0 });
  const { commands } = defineMachine({
    name: 'sum',
    state,
    commands: { add: (state, amount: number, { now }) => (state.sum += amount * now) },
    schemas: { add: number },
    samples: { add: () => 1 },
  });
  expectTypeOf(commands.add).parameter(1).toEqualTypeOf<number>();
  expect(commands.add(state(), 2, { index: 1, now: 3 })).toBe(6);
  // @ts-expect-error: the schema accepts what the command does not.
  defineMachine({ name: 'sum', state, commands: { add: (_state, text: string) => text }, schemas: { add: number } });
});

it('refuses a promise as a result at compile time, and no other type', () => {
  const base = { name: 'sum', state: () => ({ sum: 0 }) };
  const fail = (): never => {
    throw new Error('failed');
  };
  defineMachine({ ...base, commands: { fail, parse: () => JSON.parse('1'), opaque: (): unknown => 1 } });
  // @ts-expect-error: an async command.
  expect(() => defineMachine({ ...base, commands: { add: async (state) => state.sum++ } })).toThrow('add is async');
  // @ts-expect-error: a query that may return a promise.
  defineMachine({ ...base, commands: { fail }, queries: { sum: (state) => state.sum || Promise.resolve(0) } });
});

describe('data of another machine or version', () => {
  it('is refused with both names, and not as damage', () => {
    const [kv, own] = [new SessionMachine(toMachine(new KvMachine())), start(queue)];
    const restore = (into: SessionMachine, from: SessionMachine) => () => into.restore(takeSnapshot(from), logIndex(1));
    const other = start({ ...queue, name: 'shop' });
    expect(restore(kv, own.machine)).toThrow(failure('configuration', '"queue", not for the key-value store'));
    expect(restore(own.machine, kv)).toThrow(failure('configuration', '("kv"), not for the machine "queue"'));
    expect(restore(other.machine, own.machine)).toThrow(
      failure('configuration', '"queue", not for the machine "shop"'),
    );
    expect(() => other.apply('queue:enable add')).toThrow(
      failure('configuration', '"queue", not for the machine "shop"'),
    );
    expect(() => own.apply('put a b')).toThrow(failure('configuration', 'Entry 7 is for another machine'));
  });

  it('stops a node that lacks an enabled command, in the log or in a snapshot', () => {
    const [older, newer] = [start(queue), start(queueWithClear)];
    const lacksClear = failure('configuration', 'lacks a command that the log has enabled: clear');
    newer.apply('queue:enable add clear');
    expect(() => older.apply('queue:enable add clear')).toThrow(lacksClear);
    expect(() => older.machine.restore(takeSnapshot(newer.machine), logIndex(7))).toThrow(lacksClear);
  });
});

it('shares no part of its initial state with another node in the process', () => {
  const initial = { next: 1, jobs: new Map() };
  const definition = { ...queue, state: () => ({ ...initial }) };
  start(definition).apply('queue.add "mail"');
  expect(initial.jobs.size).toBe(0);
});

it.each([
  [{ name: 'kv' }, 'is reserved'],
  [{ name: 'my queue' }, 'must begin with a letter'],
  [{ state: {} }, 'state must be a function'],
  [{ state: () => 0 }, 'must return an object'],
  [{ state: () => ({ pattern: /a/ }) }, 'type RegExp cannot be stored'],
  [{ commands: { async add() {} } }, 'add is async'],
  [{ schemas: { ad: {} } }, 'not a command'],
  [{ schemas: { add: {} } }, 'not a Standard Schema'],
])('refuses a definition with %o', (change, message) => {
  expect(() => toDefinedType({ ...queue, ...change })).toThrow(failure('usage', message));
});
