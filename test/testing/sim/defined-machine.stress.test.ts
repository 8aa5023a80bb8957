import { expect, it } from 'vitest';
import { defineMachine } from '../../../src/machines/defined/definition.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { CommandSampler } from '../../../src/testing/check/command-sampler.ts';
import { simulate } from '../../../src/testing/sim/simulation.ts';
import { createExpire, defineHolds, findFirstDeadline, type HoldsState } from '../../support/holds.ts';
import { queue } from '../../support/queue-machine.ts';

function simulateDefinition(changes: object, seed = 1) {
  const { create, definition } = toDefinedType({ ...queue, ...changes });
  const sampler = new CommandSampler(definition ?? expect.unreachable());
  const command = (random: () => number) => sampler.draw(random);
  const loadMachine = async () => ({ createMachine: create, command, sampler });
  return simulate({ seed, nodes: 5, durationMs: 5_000, loadMachine });
}

it.each([1, 2, 3])('passes the queue with seed %i, and counts what throws or is refused', async (seed) => {
  const validate = (input: unknown) => (typeof input === 'string' ? {} : { issues: [{ message: 'no text' }] });
  const changes = { schemas: { add: { '~standard': { validate } } }, samples: { remove: () => -1 } };

  const { violation, commands } = await simulateDefinition(changes, seed);

  expect(violation).toBeUndefined();
  expect(commands).toMatchObject({ add: { threw: 0 }, remove: { succeeded: 0, refused: 0 } });
  expect(commands?.add?.refused).toBeGreaterThan(0);
  expect(commands?.remove?.threw).toBeGreaterThan(0);
});

it.each([
  ['the time', () => new Date(), /has a different state/],
  ['a random number', () => Math.random(), /has a different state/],
  ['a class instance', () => new (class Job {})(), /queue\.add.* cannot be saved: state\.jobs.*: A value of type Job/],
])('reports a machine that stores %s', async (_, createValue, detail) => {
  const add = (state: { jobs: Map<number, unknown> }) => void state.jobs.set(1, createValue());

  expect((await simulateDefinition({ commands: { add } })).violation?.detail).toMatch(detail);
});

it.each([
  ['a field of a command', 'north', false],
  ['its own sample', 'all', true],
])('reports a query that sorts the state, given %s', async (_, wantedDesk, hasSample) => {
  const line = defineMachine({
    name: 'line',
    state: (): number[] => [],
    commands: { join: (users, { user }: { desk: string; user: number }) => users.push(user) },
    queries: { list: (users, desk: string) => (desk === wantedDesk ? users.sort() : []) },
    samples: { join: (random) => ({ desk: 'north', user: random() }) },
    querySamples: { list: () => 'all' },
  });

  const { violation } = await simulateDefinition(hasSample ? line : { ...line, querySamples: {} });

  expect(violation?.detail).toBe(`the query line.list "${wantedDesk}" changes the state`);
});

it.each([2, 3])('runs timers with seed %i, and the nodes agree', async (seed) => {
  // No client can send `expire`, because its schema refuses the sample.
  const validate = (input: unknown) => (input === undefined ? {} : { issues: [{ message: 'no input' }] });
  const holds = defineHolds();
  const samples = { ...holds.samples, expire: () => 1 };

  const { violation, commands } = await simulateDefinition(
    { ...holds, samples, schemas: { expire: { '~standard': { validate } } } },
    seed,
  );

  expect(violation).toBeUndefined();
  expect(commands?.expire?.succeeded).toBeGreaterThan(0);
});

it('reports a timer that changes the state', async () => {
  const timer = (state: HoldsState) => {
    state.expired.clear();
    return findFirstDeadline(state);
  };

  const { violation } = await simulateDefinition(defineHolds(createExpire(), timer));

  expect(violation).toMatchObject({ property: 'timers', detail: 'the timer expire changes the state' });
});

it('reports a timer that throws', async () => {
  const { violation } = await simulateDefinition(defineHolds(createExpire(), () => expect.unreachable('broken')));

  expect(violation).toMatchObject({ property: 'timers', detail: expect.stringMatching(/expire threw: .*broken/) });
});
