import { expect, it } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import type { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { encodeCall } from '../../../src/machines/defined/protocol.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';

function start(transform = (input: Record<string, unknown>): unknown => input) {
  const schemas = { add: { '~standard': { validate: (input: never) => ({ value: transform(input) }) } } };
  const handlers = { commands: { add: () => 'done' }, queries: { find: () => 1 } };
  return toDefinedType({ name: 'm', state: () => ({}), schemas, ...handlers }).create() as DefinedMachine;
}

const COMMAND = encodeUtf8('m.add {"name":" ann","roles":[{"admin":true}]}');

it.each<[string, Parameters<typeof start>[0]]>([
  ['"roles.0.admin"', (input) => ({ ...input, roles: [{}] })],
  ['"roles.0"', (input) => ({ ...input, roles: [] })],
  ['"roles.1"', (input) => ({ ...input, roles: [{ admin: true }, 0] })],
  ['"roles"', (input) => ({ ...input, roles: { 0: { admin: true } } })],
  ['"credit"', (input) => ({ ...input, credit: 0 })],
  ['"name"', (input) => Object.assign(input, { name: 'ann' })],
  ['it', () => 'ann'],
])('refuses a call whose schema changes %s, but replays it', (field, transform) => {
  expect(() => start(transform).correctCommand(COMMAND)).toThrow(`change ${field}, but`);
  expect(Buffer.from(start(transform).apply(logIndex(1), COMMAND)).toString()).toContain('done');
});

it('refuses every call to an asynchronous schema, whose verdict would come too late', () => {
  const schemas = { add: { '~standard': { validate: () => Promise.reject(new Error('invalid')) } } };
  const machine = toDefinedType({ name: 'm', state: () => ({}), schemas, commands: { add: () => 'done' } }).create();
  expect(() => (machine as DefinedMachine).correctCommand(COMMAND)).toThrow('its schema is asynchronous');
});

it('compares an array by position, because listing its keys is slow', () => {
  const ownKeys = () => expect.unreachable();
  const machine = start((input) => ({ ...input, roles: new Proxy([{ admin: true }], { ownKeys }) }));
  expect(() => machine.correctCommand(COMMAND)).not.toThrow();
});

it('accepts a copy of the input', () => {
  const machine = start((input) => Object.assign(Object.create(null), structuredClone(input), { note: undefined }));
  const input = { when: new Date(5), tags: new Map([['a', 1]]), bytes: Uint8Array.of(1), big: 2n ** 70n };
  expect(() => machine.correctCommand(encodeCall('m', 'add', input))).not.toThrow();
});

it.each([
  ['9007199254740993', false],
  ['{"ids":[1,-9007199254740993]}', false],
  ['["\\\\",9007199254740993]', false],
  ['9'.repeat(400), false],
  ['9007199254740992', true],
  [String(2n ** 60n), true],
  [JSON.stringify(2 ** 60), true],
  ['"\\"9007199254740993"', true],
  ['0.9007199254740993', true],
])('the input %s is exact: %s', (input, isExact) => {
  const machine = start();
  const calls = [
    () => machine.correctCommand(encodeUtf8(`add ${input}`)),
    () => machine.query(encodeUtf8(`find ${input}`)),
  ];
  for (const call of calls)
    if (isExact) expect(call).not.toThrow();
    else expect(call).toThrow('would be rounded');
});
