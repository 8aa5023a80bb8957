import { crc32 } from 'node:zlib';
import { expect, it } from 'vitest';
import { encodeDefinedSnapshot } from '../../../src/machines/defined/defined-snapshot.ts';
import { ResponseHashes } from '../../../src/machines/defined/determinism/response-hashes.ts';
import { hashValues } from '../../../src/machines/defined/value-hash.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';

function hash(state: unknown): number {
  const steps = hashValues(state);
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

function createCycle(name = 'closed') {
  const open = { name: 'open', next: {} };
  open.next = { name, next: open };
  return open;
}

const cycle = createCycle();
const DIFFERENT_VALUES = [
  ...[0, -0, '0', 0n, null, undefined, 'x'.repeat(200), new Date(0), new Date(1), Buffer.of(1), Buffer.of(2)],
  ...[[], {}, [1, 2], [2, 1], [[1], 2], [[1, 2]], new Set([1, 2]), new Map([[1, 2]])],
  ...[cycle, createCycle('sold'), [cycle, cycle.next], [cycle.next, cycle]],
];

it('tells different values apart', () => {
  expect(new Set(DIFFERENT_VALUES.map((value) => hash({ value }))).size).toBe(DIFFERENT_VALUES.length);
});

it('does not tell a shared object from its copy, even in a cycle', () => {
  const shared = { since: new Date(0), tags: ['a'] };
  expect(hash([shared, shared])).toBe(hash([shared, structuredClone(shared)]));
  expect(hash([cycle, cycle.next])).toBe(hash([cycle, createCycle().next]));
});

it('reads a shared object once, at any depth', () => {
  const build = (leaf: number) => Array.from({ length: 20_000 }).reduce((inner) => [inner, inner], leaf);
  expect(hash(build(1))).not.toBe(hash(build(2)));
});

it('keeps the hashes that disks, backups and peers hold', () => {
  const responses = new ResponseHashes(logIndex(0));
  const texts = ['{"ok":true}', `{"ok":true,"result":"${'x'.repeat(200)}"}`, '{"ok":false,"error":{"code":"sold"}}'];
  for (const [i, text] of texts.entries()) responses.add(logIndex(i + 1), Buffer.from(text));
  expect([hash(DIFFERENT_VALUES), responses.find(logIndex(0), logIndex(3))].join()).toMatchInlineSnapshot(
    `"720762987,3554794023"`,
  );
});

it.each([
  ['state.list[1]["a b"]', { first: {}, list: [0, { 'a b': /x/ }] }],
  ['state.get(7).values()[1]', new Map([[7, new Set([1, /x/])]])],
  ['state.keys()[0]', new Map([[/x/, 1]])],
])('names the path %s of a value that cannot be stored', (path, state) => {
  expect(() => hash(state)).toThrow(`${path}: `);
});

it('keeps the hashes and the snapshots of states that take several steps', () => {
  const rows = Array.from({ length: 5_000 }, (_, id) => ({ id, name: 'é'.repeat(id % 200), at: new Date(id) }));
  const shared = { byId: new Map(rows.entries()), rows, values: DIFFERENT_VALUES.slice(0, -4) };
  const describe = (state: unknown) => {
    const snapshot = encodeDefinedSnapshot({ machineName: 'm', nowMs: 0, enabledCommands: [], state });
    return [hash(state), crc32(Buffer.concat([...snapshot]))];
  };
  // Release 0.15.0 gave these numbers.
  expect([shared, [cycle, shared, cycle.next]].flatMap(describe)).toEqual([
    1419226017, 3023668856, 1364328387, 501398752,
  ]);
});
