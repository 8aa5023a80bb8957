import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { defineMachine, testMachine } from '../../../src/index.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { createSparseWarning, estimateHoles } from '../../../src/machines/defined/sparse-arrays.ts';
import { TokenReader } from '../../../src/machines/defined/state-tokens.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';

const createSparse = () => Object.assign([], { 912345678: 'secret' });

function fillEvery(step: number, length: number): number[] {
  const array = new Array(length);
  for (let i = 0; i < length; i += step) array[i] = i;
  return array;
}

/** Throws what it receives, which ends the walk over the holes. */
function interrupt(report: unknown): never {
  throw new Error(String(report));
}

const walk = (state: unknown) => {
  for (const reader = new TokenReader(state, { onSparse: interrupt }); !reader.isDone;) reader.readStep();
};

it.for<[string, () => unknown]>([
  ['state.users', () => ({ users: createSparse() })],
  ['state.teams.get(7).rows', () => ({ teams: new Map([[7, { rows: new Array(1_000_000) }]]) })],
  ['state[0]', () => [Object.assign([1, 2], { length: 2 ** 32 - 1 })]],
  ['state.rows', () => ({ rows: fillEvery(4, 2_000_000) })],
  ['state.many[1]', () => ({ many: [new Array(600_000), new Array(600_000)] })],
])('finds the holes of %s', ([path, create]) => {
  expect(() => walk(create())).toThrow(new Error(path));
});

it('accepts a few holes, and counts a shared array once', () => {
  expect(() => walk(Array(10).fill(new Array(100_000)))).not.toThrow();
});

it('ignores short arrays, and those that are mostly values', () => {
  const arrays = [new Array(9_999), Array(20_000).fill(undefined), Array(20_000).fill(1, 8_000)];
  expect(arrays.map(estimateHoles)).toEqual([0, 0, 0]);
  expect(estimateHoles(new Array(10_000))).toBe(10_000);
});

it('warns once', () => {
  const warn = vi.fn();
  ['state.a', 'state.b'].forEach(createSparseWarning(warn));
  expect(warn.mock.calls).toEqual([[expect.stringMatching(/^state\.a is .* Use a Map/)]]);
});

describe('the warning precedes the walk', () => {
  const v1 = defineMachine({
    name: 'm',
    version: 1,
    state: () => ({ users: [] as unknown[] }),
    commands: { grow: (state) => void Object.assign(state.users, { length: 2_000_000 }) },
  });
  const grown = () => ({ users: new Array(2_000_000) });

  it.for<[string, () => unknown]>([
    ['the start of a node', () => toDefinedType({ ...v1, state: grown })],
    ['the state() of a test', () => testMachine({ ...v1, state: grown })],
    ['the command of a test', () => testMachine(v1).commands.grow()],
    ['the migrate of a test', () => testMachine(defineMachine({ ...v1, version: 2, previous: v1, migrate: grown }))],
  ])('in %s', async ([, run]) => {
    process.prependListener('warning', interrupt);
    onTestFinished(() => void process.off('warning', interrupt));
    await expect(async () => run()).rejects.toThrow('RaftWarning: state.users is a huge array');
  });

  it('in a hash', () => {
    const machine = new DefinedMachine(toDefinedType(v1).definition, interrupt);
    Object(machine.state).users = createSparse();
    expect(() => machine.hashValues().next()).toThrow('state.users');
  });
});
