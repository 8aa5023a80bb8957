import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { decodeDefinedSnapshot, encodeDefinedSnapshot } from '../../../src/machines/defined/defined-snapshot.ts';
import { formatInput, formatValue, parseValue } from '../../../src/machines/defined/value-json.ts';

const encodeState = (state: unknown) =>
  concatBytes([...encodeDefinedSnapshot({ machineName: 'm', nowMs: 5, enabledCommands: ['a'], state })]);
const copyState = <T>(state: T) => decodeDefinedSnapshot(encodeState(state)).state as T;

const anyValue = fc.anything({
  key: fc.oneof(fc.string(), fc.constantFrom('$set', '$object', '$date', '__proto__')),
  withBigInt: true,
  withDate: true,
  withMap: true,
  withSet: true,
  stringUnit: 'binary',
});

describe('inputs and results', () => {
  it('come back equal', async () => {
    await fc.assert(fc.property(anyValue, (value) => void expect(parseValue(formatValue(value))).toEqual(value)));
  });

  it.each([
    [{ a: [1, 'x', null] }, '{"a":[1,"x",null]}'],
    [new Map([[1n, new Set([undefined])]]), '{"$map":[[{"$bigint":"1"},{"$set":[{"$undefined":true}]}]]}'],
    [[-0, Number.NaN], '[{"$number":"-0"},{"$number":"NaN"}]'],
    [new Date(0), '{"$date":"1970-01-01T00:00:00.000Z"}'],
    [Buffer.from('hi'), '{"$bytes":"aGk="}'],
    [{ $set: 1 }, '{"$object":[["$set",1]]}'],
  ])('have a fixed form: %o', (value, text) => {
    expect(formatValue(value)).toBe(text);
    expect(parseValue(text)).toEqual(value);
  });

  it.each([
    'mail',
    '{"$map":1}',
    '{"$number":[[1]]}',
    '{"$bigint":"x"}',
    '{"$date":"2030-01-31 12:00"}',
    '['.repeat(500) + ']'.repeat(500),
  ])('refuse %.30s', (text) =>
    expect(() => parseValue(text)).toThrow(expect.objectContaining({ code: 'bad-request' })),
  );

  it('refuse what would not come back', () => {
    const cycle: unknown[] = [];
    cycle.push(cycle);
    expect(() => formatValue(cycle)).toThrow('contains itself');
    expect(() => formatValue({ run() {} })).toThrow('type Function');
    expect(() => formatValue(new (class Jobs extends Map {})())).toThrow('type Jobs');
  });

  it('may have an empty prototype, but only as inputs', () => {
    const createParams = (inherited = {}) =>
      Object.assign(Object.create(Object.assign(Object.create(null), inherited)), { seat: 'a1' });
    expect(formatInput([{ params: createParams() }])).toBe('[{"params":{"seat":"a1"}}]');
    expect(() => formatInput(createParams({ row: 1 }))).toThrow('cannot be stored');
    expect(() => formatValue(createParams())).toThrow('cannot be stored');
  });

  it('may come from another realm', () => {
    expect(formatValue(runInNewContext('({ a: [new Map([[1, 2]])] })'))).toBe('{"a":[{"$map":[[1,2]]}]}');
  });
});

describe('a state in a snapshot', () => {
  it('comes back equal, and encodes to the same bytes again', async () => {
    await fc.assert(
      fc.property(anyValue, (state) => {
        expect(copyState(state)).toEqual(state);
        expect(encodeState(copyState(state))).toEqual(encodeState(state));
      }),
    );
  });

  it('has a fixed form', () => {
    const job = { at: new Date(0), data: Uint8Array.of(1) };
    expect(decodeUtf8(encodeState({ jobs: new Map([[1n, job]]), last: job }))).toBe(
      '["raft-machine",1,"m",5,["a"]]\n' +
        '[["object",2],"jobs",["map",1],["bigint","1"],["object",2],"at",["date","1970-01-01T00:00:00.000Z"],' +
        '"data",["bytes","AQ=="],"last",["ref",2]]\n',
    );
  });

  it('keeps shared objects shared, and cycles', () => {
    const job: { self?: object } = {};
    job.self = job;
    const { list, byId } = copyState({ list: [job], byId: new Map([[1, job]]) });
    expect(byId.get(1)).toBe(list[0]);
    expect(list[0]?.self).toBe(list[0]);
  });

  it('keeps the order, empty slots, a missing prototype and the kind of bytes', () => {
    const copy = copyState({
      set: new Set([3, 1, 2]),
      slots: new Array(2),
      bare: Object.create(null),
      bytes: [Buffer.from('a'), Uint8Array.of(1)],
    });
    expect([...copy.set]).toEqual([3, 1, 2]);
    expect([copy.slots.length, Object.keys(copy.slots)]).toEqual([2, []]);
    expect(Object.getPrototypeOf(copy.bare)).toBeNull();
    expect(copy.bytes.map(Buffer.isBuffer)).toEqual([true, false]);
  });

  it('may be deeper than the stack, and take many lines', () => {
    let list: { next?: object } = {};
    for (let length = 0; length < 50_000; length++) list = { next: list };
    expect(Buffer.compare(encodeState(copyState(list)), encodeState(list))).toBe(0);
  });

  it.each([
    ['["raft-machine",1,"m",5,[]]\n[["array",2],1]\n', 'damaged'],
    ['["raft-machine",1,"m",5,[]]\n[1,2]\n', 'damaged'],
    ['["raft-machine",3,"m",5,[]]\n[1]\n', 'unsupported'],
  ])('refuses %j as %s', (text, code) => {
    expect(() => decodeDefinedSnapshot(encodeUtf8(text))).toThrow(expect.objectContaining({ code }));
  });
});

it("a small binary value stays out of Node's shared pool, from an input and from a snapshot", () => {
  const bytes = Buffer.from('abcd');
  for (const value of [parseValue(formatInput(bytes)), copyState(bytes)] as Buffer[]) {
    expect([String(value), value.buffer.byteLength]).toEqual(['abcd', 8192]);
    expect([bytes.buffer, Buffer.from('next').buffer].includes(value.buffer as ArrayBuffer)).toBe(false);
  }
});
