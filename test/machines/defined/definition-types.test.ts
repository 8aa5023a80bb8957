import { join } from 'node:path';
import ts from 'typescript';
import { describe, expect, expectTypeOf, it } from 'vitest';
import { defineMachine, testMachine } from '../../../src/index.ts';
import type { CommandHandlers, MachineDefinition } from '../../../src/machines/defined/definition.ts';

const PRELUDE = `
import { defineMachine, type InputSchema } from '../../../src/machines/defined/definition.ts';
declare const schema: InputSchema<number>;
const v1 = defineMachine({
  name: 'counter',
  version: 1,
  state: () => ({ count: 0 }),
  commands: { add: (state, by: number) => (state.count += by), reset: (state) => (state.count = 0) },
  queries: { count: (state) => state.count },
});
const { name, state, commands, queries } = v1;
const wider = () => ({ count: 0, limit: 10 });
`;
const FIRST = 'name, version: 1, state';
const SECOND = 'name, version: 2, previous: v1, state: wider, commands, queries';

/** A mistake, the members of a definition that makes it, and what its first error must say. */
const MISTAKES: readonly (readonly [string, string, RegExp])[] = [
  ['a missing migrate', SECOND, /Property 'migrate' is missing/],
  ['a misspelt migrate', `${SECOND}, migrat: wider`, /Did you mean to write 'migrate'/],
  ['a migrate that returns the wrong shape', `${SECOND}, migrate: (old) => old`, /Property 'limit' is missing/],
  ['a version that is text', `name, version: '2', previous: v1, state, commands`, /'string' is not .* 'number'/],
  ['a previous without a version', 'name, previous: v1, state, commands', /not assignable/],
  ['an async command', `${FIRST}, commands: { async add(state) { state.count++; } }`, /must not be async/],
  ['a misspelt timers', `${FIRST}, commands, timer: {}`, /Did you mean to write 'timers'/],
  ['a misspelt schemas', `${FIRST}, commands, schema: {}`, /Did you mean to write 'schemas'/],
  ['a schema without a command', `${FIRST}, commands, schemas: { sub: schema }`, /'sub' does not exist/],
  ['a timer without a command', `${FIRST}, commands, timers: { sub: () => 1 }`, /'sub' does not exist/],
  ['a timer whose command needs input', `${FIRST}, commands, timers: { add: () => 1 }`, /a command without input/],
  ['a timer that returns a Date', `${FIRST}, commands, timers: { reset: () => new Date() }`, /'Date' is not/],
  ['an async timer', `${FIRST}, commands, timers: { reset: async () => 1 }`, /'Promise<number>' is not/],
];

describe.each([true, false])('with exactOptionalPropertyTypes %s, the compiler explains', (isExact) => {
  let errors: readonly (string | undefined)[] | undefined;

  it.each(MISTAKES.map(([mistake, , text], index) => ({ mistake, text, index })))('$mistake', ({ text, index }) => {
    errors ??= findErrors(
      MISTAKES.map(([, members]) => `defineMachine({ ${members} });`),
      isExact,
    );
    // TypeScript 7 shows only the last overload.
    expect(errors[index]?.split(/Overload \d+ of/).at(-1)).toMatch(text);
  });
});

describe('timers', () => {
  const v1 = defineMachine({
    name: 'alarm',
    version: 1,
    state: () => ({ due: 0 }),
    commands: {
      set: (state, due: number) => (state.due = due),
      // biome-ignore lint/suspicious/noConfusingVoidType: it is a usual way to write a command without input.
      ring: (state, _: void, { now }) => (state.due = now + 1),
      clear: (state) => (state.due = Infinity),
      snooze: (state, ms?: number) => (state.due += ms ?? 1),
    },
    timers: {
      ring: (state) => {
        expectTypeOf(state).toEqualTypeOf<{ due: number }>();
        return state.due;
      },
      clear: () => undefined,
      snooze: (state) => (state.due > 0 ? state.due : undefined),
    },
  });

  it('carry over to a version with another field and more commands', () => {
    const next = { name: 'alarm', version: 2, previous: v1, state: () => ({ ...v1.state(), repeat: 0 }) };
    const kept = defineMachine({
      ...next,
      migrate: (old) => ({ ...old, repeat: 0 }),
      commands: { ...v1.commands, every: (state, ms: number) => (state.repeat = ms) },
      timers: v1.timers,
    });
    const extended = defineMachine({
      ...next,
      migrate: (old) => ({ ...old, repeat: 0 }),
      commands: { ...v1.commands, repeat: (state) => (state.due += state.repeat) },
      timers: { ...v1.timers, repeat: (state) => state.due + state.repeat },
    });
    expect(kept.timers.ring?.({ due: 1, repeat: 2 })).toBe(1);
    expect(extended.timers.repeat?.({ due: 1, repeat: 2 })).toBe(3);
  });
});

it('reuses the handlers that are typed on a part of the state when another part changes its type', async () => {
  const v1 = defineMachine({
    name: 'queue',
    version: 1,
    state: () => ({ next: 1, jobs: new Map<number, string>() }),
    commands: {
      add(state, payload: string) {
        state.jobs.set(state.next, payload);
        return state.next++;
      },
      finish(state: { jobs: Map<number, unknown> }, id: number) {
        if (!state.jobs.delete(id)) throw new Error(`There is no job ${id}`);
      },
    },
    queries: { size: (state: { jobs: Map<number, unknown> }) => state.jobs.size },
  });
  const v2 = defineMachine({
    name: 'queue',
    version: 2,
    previous: v1,
    migrate: (old) => ({ ...old, jobs: new Map([...old.jobs].map(([id, payload]) => [id, { payload, tries: 0 }])) }),
    state: () => ({ next: 1, jobs: new Map<number, { payload: string; tries: number }>() }),
    commands: {
      ...v1.commands,
      add(state, payload: string) {
        state.jobs.set(state.next, { payload, tries: 0 });
        return state.next++;
      },
    },
    queries: v1.queries,
  });
  const { commands, queries } = testMachine(v2);
  await commands.add('first');
  await commands.finish(await commands.add('second'));
  expectTypeOf(queries.size).returns.resolves.toEqualTypeOf<number>();
  expect(await queries.size()).toBe(1);
});

// `npm run types` checks this.
it('takes any input, or none, for a handler whose input has no type', async () => {
  const counter = defineMachine({
    name: 'counter',
    version: 1,
    state: () => ({ total: 0 }),
    commands: {
      add: (state, n) => (state.total += n),
      stamp: (_state, _, { index }) => index,
      reset: (state) => (state.total = 0),
    },
    queries: { exceeds: (state, limit) => state.total > limit },
    timers: { stamp: () => undefined },
    samples: { add: () => 1, stamp: () => undefined },
  });
  const { commands, queries } = testMachine(counter);

  expect(await commands.add(2)).toBe(2);
  expect(await queries.exceeds(1)).toBe(true);
  await commands.stamp();
  expectTypeOf(commands.reset).parameter(0).toEqualTypeOf<undefined>();
  // Earlier releases typed such an input as `undefined`, so a program's fake may do the same.
  expectTypeOf<(input?: undefined) => Promise<number>>().toExtend<typeof commands.stamp>();
});

// `npm run types` checks this.
it('accepts the calls that compiled with earlier releases', () => {
  type State = { count: number };
  type Commands = { add(state: State, by: number): number };
  const commands: Commands = { add: (state, by) => (state.count += by) };
  const plain = { name: 'counter', state: () => ({ count: 0 }), commands };
  const labelled = { ...plain, version: '1.2.0' };
  const previous = defineMachine({ name: 'counter', state: () => ({ total: 0 }), commands: { wait() {} } });
  const later = { ...plain, version: 2, previous, migrate: (old: { total: number }) => ({ count: old.total }) };
  const defineAny = (definition: Parameters<typeof defineMachine>[0]) => defineMachine(definition);
  const defineGeneric = <T>(state: () => T, commands: CommandHandlers<T>) =>
    defineMachine({ name: 'counter', state, commands });
  const defineVersion = (upgrade: { version?: number; previous?: typeof plain }) =>
    defineMachine({ ...plain, ...upgrade });

  defineMachine<State, Commands>({ ...plain, queries: { count: (state) => state.count } });
  defineMachine<State, Commands>(later);
  defineMachine(labelled);
  defineMachine(plain satisfies Parameters<typeof defineMachine<State, Commands>>[0]);
  defineAny({ name: 'counter', state: () => ({}), commands: { wait() {} } });
  defineAny({ ...labelled, commands: { wait() {} } });
  expectTypeOf<Parameters<typeof defineMachine>[0]>().toExtend<MachineDefinition<unknown, unknown, unknown>>();
  const counter = defineMachine(plain);
  expectTypeOf(counter).toExtend<MachineDefinition<unknown, Commands, unknown>>();
  defineMachine({
    ...counter,
    version: 2,
    previous: counter,
    migrate: (old) => ({ count: String(old.count) }),
    state: () => ({ count: '0' }),
    commands: { add: (state) => state.count },
    queries: {},
    schemas: {},
    samples: {},
  });
  defineGeneric(plain.state, plain.commands);
  defineVersion({ version: 2, previous: plain });
});

/** Compiles `lines` after the prelude, and returns the first error in each. */
function findErrors(lines: readonly string[], exactOptionalPropertyTypes: boolean): readonly (string | undefined)[] {
  const path = join(import.meta.dirname, 'program.ts');
  const options: ts.CompilerOptions = {
    strict: true,
    exactOptionalPropertyTypes,
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts'],
    allowImportingTsExtensions: true,
    noEmit: true,
  };
  const host = ts.createCompilerHost(options);
  host.readFile = (file) => (file === path ? PRELUDE + lines.join('\n') : ts.sys.readFile(file));
  const program = ts.createProgram([path], options, host);
  const diagnostics = program.getSemanticDiagnostics(program.getSourceFile(path));
  const firstLine = PRELUDE.split('\n').length - 1;
  return lines.map((_, index) => {
    const error = diagnostics.find(
      ({ file, start = 0 }) => file?.getLineAndCharacterOfPosition(start).line === firstLine + index,
    );
    return error && ts.flattenDiagnosticMessageText(error.messageText, '\n');
  });
}
