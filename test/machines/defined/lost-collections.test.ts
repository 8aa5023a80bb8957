import { expect, it, onTestFinished, vi } from 'vitest';
import { logIndex, testMachine } from '../../../src/index.ts';
import { runSteps } from '../../../src/lib/steps.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';

const state = () => ({ sold: new Map([['a1', 1]]), none: new Map(), halls: [{ tags: new Set(['x']) }] });
type Old = ReturnType<typeof state>;
type Case = [name: string, migrate: (old: Old) => object];
const v1 = { name: 'm', state, commands: { run() {} } };
const defineV2 = (migrate: Case[1]) => ({
  ...v1,
  version: 2,
  previous: v1,
  migrate,
  state: () => ({ ...state(), sales: new Map(), extra: new Map() }),
});

function pickKeys(all: object, wanted: object): object {
  return Object.fromEntries(Object.entries(all).filter(([key]) => key in wanted));
}

function prepare(definition: { version: number }): DefinedMachine {
  const machine = new DefinedMachine(toDefinedType(definition).definition);
  machine.apply(logIndex(1), Buffer.from('m:enable run'));
  machine.apply(logIndex(2), Buffer.from(`m:prepare ${definition.version} run`));
  return machine;
}

it.each<Case>([
  ['a spread', (old) => ({ ...old, sold: { ...old.sold } })],
  ['JSON', (old) => JSON.parse(JSON.stringify(old))],
  ['a nested field', (old) => ({ ...old, halls: old.halls.map(({ tags }) => ({ tags: { ...tags } })) })],
  ['a renamed field', ({ sold, ...rest }) => ({ ...rest, sales: { ...sold } })],
  ['a change in place', (old) => Object.assign(old, { sold: { ...old.sold } })],
  ['a field with a new index', (old) => ({ ...old, sold: { ...old.sold }, extra: new Map([[1, 'a1']]) })],
])('refuses a loss through %s, unless it is committed', (_name, migrate) => {
  const v2 = defineV2(migrate);
  const refusal = /to version 2: .* entries of state\.(sold|halls\.0\.tags) would be lost/;
  for (const definition of [v2, { ...v2, version: 3, previous: v2, migrate: v2.state }]) {
    expect(() => testMachine(definition)).toThrow(refusal);
    expect(() => runSteps(prepare(definition).tryMigration())).toThrow(refusal);
    const [machine, entry] = [prepare(definition), Buffer.from(`m:version ${definition.version} run`)];
    runSteps(prepare(definition).migrateAhead(entry));
    machine.apply(logIndex(3), entry);
    expect(machine.version).toBe(definition.version);
  }
});

it.each<Case>([
  ['an empty Map', (old) => ({ ...old, none: { ...old.none } })],
  ['a renamed empty Map', ({ none, ...rest }) => ({ ...rest, sales: { ...none } })],
  ['a conversion', (old) => ({ ...old, sold: Object.fromEntries(old.sold), extra: {} })],
  ['a move', (old) => ({ ...old, sold: {}, sales: new Map(old.sold), extra: {} })],
  ['a reset', (old) => ({ ...old, sold: new Map() })],
  ['a removal', ({ none }) => ({ none })],
])('accepts %s', (_name, migrate) => {
  const v2 = { ...defineV2(migrate), state: () => pickKeys(defineV2(migrate).state(), migrate(state())) };
  expect(() => runSteps(prepare(v2).tryMigration())).not.toThrow();
});

it('warns in a test that has no entries to lose', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  testMachine({ ...defineV2((old) => ({ ...old, none: { ...old.none } })), state });
  expect(warn.mock.calls.join()).toContain('state.none is {}');
});
