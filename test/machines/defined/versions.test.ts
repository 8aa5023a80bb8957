import { describe, expect, expectTypeOf, it } from 'vitest';
import { concatBytes, decodeUtf8, encodeUtf8 } from '../../../src/lib/bytes.ts';
import { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { defineMachine } from '../../../src/machines/defined/definition.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { testMachine } from '../../../src/node/test-machine/test-machine.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';
import { measureHeap } from '../../support/heap.ts';
import { seatsV1, seatsV2, seatsV3 } from '../../support/seats.ts';

const START = 'seats:enable buy clear';
const [PREPARE, ENABLE] = ['seats:prepare 2 buy clear refund', 'seats:version 2 buy clear refund'];

function replay(definition: object, ...entries: string[]): DefinedMachine {
  const machine = new DefinedMachine(toDefinedType(definition).definition);
  for (const [i, entry] of entries.entries()) machine.apply(logIndex(i + 1), encodeUtf8(entry));
  return machine;
}

const save = (machine: DefinedMachine) => concatBytes([...machine.snapshot()]);

describe('a log with versions', () => {
  it('has each entry applied by the code of its version, and migrates once', () => {
    const machine = replay(
      seatsV3,
      START,
      'seats.buy 6',
      PREPARE,
      ENABLE,
      'seats.buy 6',
      'seats.refund',
      PREPARE,
      ENABLE,
    );
    expect(machine.state).toEqual({ orders: new Map([[2, 6]]), credit: 2 });
  });

  it.each(['seats.buy 1', START])('stays at its version if %j follows the announcement', (entry) => {
    for (const code of [seatsV1, seatsV2]) expect(replay(code, START, PREPARE, entry, ENABLE).version).toBe(1);
  });

  it('ignores a late enablement of a command that was removed', () => {
    expect([...replay(seatsV3, 'seats:version 3 buy', START).enabled]).toEqual(['buy']);
  });

  it('keeps the announcement in a snapshot', () => {
    const machine = replay(seatsV3);
    machine.restore(save(replay(seatsV1, START, PREPARE)));
    machine.apply(logIndex(3), encodeUtf8(ENABLE));
    expect(machine.version).toBe(2);
  });

  it('does not duplicate a shared string for a version without migrate', () => {
    const first = { ...seatsV1, state: () => ({ rows: Array(4_000).fill('text '.repeat(4_000)) }) };
    const machine = replay({ ...seatsV2, previous: first, migrate: undefined }, START, PREPARE);
    const heapBytes = measureHeap();
    machine.apply(logIndex(3), encodeUtf8(ENABLE));
    expect(measureHeap() - heapBytes).toBeLessThan(20_000_000);
    expect([machine.version, Object(machine.state).rows.at(-1)]).toEqual([2, 'text '.repeat(4_000)]);
  });

  it('uses the snapshot format of 0.3.0 only at version 1', () => {
    expect(decodeUtf8(save(replay(seatsV2, START)))).toBe(
      '["raft-machine",1,"seats",0,["buy","clear"]]\n[["object",1],"orders",["map",0]]\n',
    );
    expect(decodeUtf8(save(replay(seatsV2, ENABLE)))).toMatch(/^\["raft-machine",2,/);
  });

  it.each([
    [2, seatsV1, [START, PREPARE, ENABLE]],
    [1, { ...seatsV2, previous: undefined }, [START]],
  ])('names version %i if the code lacks it', (version, code, entries) => {
    const error = expect.objectContaining({
      code: 'configuration',
      message: expect.stringContaining(`needs version ${version}`),
    });
    expect(() => replay(code, ...entries)).toThrow(error);
    expect(() => replay(code).restore(save(replay(seatsV2, ...entries)))).toThrow(error);
  });
});

describe('a definition with versions', () => {
  it.each([
    [{ version: 1.5 }, 'positive integer'],
    [{ version: undefined }, 'not a number above 1'],
    [{ version: '2' }, 'not a number above 1'],
    [{ version: 3, previous: seatsV2 }, 'would run the migrate of version 2 again'],
    [{ version: 3 }, 'previous must be version 2, not 1'],
    [{ name: 'other' }, 'previous must be a definition of "other"'],
    [{ migrate: async () => ({}) }, 'synchronous'],
    [{ previous: { ...seatsV1, commands: {} } }, 'in version 1, it has no commands'],
  ])('is refused with %o', (changes, problem) => {
    expect(() => toDefinedType({ ...seatsV2, ...changes })).toThrow(problem);
  });

  it('takes a label in version, which 0.3.0 ignored, as version 1', () => {
    const labelled = { ...seatsV1, version: '1.2.0' };
    expect(save(replay(labelled))).toEqual(save(replay(seatsV1)));
    expect(() => toDefinedType({ ...seatsV2, previous: labelled })).not.toThrow();
  });

  it('compiles only if migrate produces the new state', () => {
    const next = { name: 'seats', previous: seatsV1, state: seatsV2.state, commands: seatsV2.commands };
    // @ts-expect-error: the old state lacks `credit`.
    defineMachine({ ...next, version: 2 });
    // @ts-expect-error: so does the result.
    defineMachine({ ...next, version: 2, migrate: (old) => old });
    defineMachine({
      ...next,
      version: 2,
      migrate: (old) => ({ ...old, credit: 0, sale: 'open' }),
      state: (): ReturnType<typeof seatsV2.state> & { sale: 'open' | 'closed' } => ({
        ...seatsV2.state(),
        sale: 'closed',
      }),
    });
  });

  it('keeps the types of the queries that it takes from earlier versions', async () => {
    const { queries } = testMachine(seatsV3);
    const results = [await queries.count(), await queries.credit()];
    expectTypeOf(results).toEqualTypeOf<number[]>();
    expect(results).toEqual([0, 100]);
  });
});
