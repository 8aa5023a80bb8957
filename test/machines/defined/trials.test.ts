import { expect, it, vi } from 'vitest';
import { encodeUtf8 } from '../../../src/lib/bytes.ts';
import type { DefinedMachine } from '../../../src/machines/defined/defined-machine.ts';
import { decodeResponse } from '../../../src/machines/defined/protocol.ts';
import { Trials } from '../../../src/machines/defined/trials.ts';
import { toDefinedType } from '../../../src/machines/machine-type.ts';
import { logIndex } from '../../../src/raft/model/brands.ts';

type State = { jobs: number[] };

function start(jobs = [2, 1]) {
  const fail = () => expect.unreachable('refused');
  const commands = {
    stamp: () => [Date.now(), new Date(7).constructor === Date],
    halfDone: (state: State) => state.jobs.push(3) && fail(),
    refuse: fail,
  };
  const queries = { sorted: (state: State) => state.jobs.sort(), copy: (state: State) => state.jobs.toSorted() };
  const timers = { stamp: (state: State) => state.jobs.pop() };
  const machine = toDefinedType({ name: 'm', state: () => ({ jobs }), commands, queries, timers }).create();
  const clock = { ms: 0, nowMs: () => clock.ms };
  const served = Object.assign(machine as DefinedMachine, { trials: new Trials(clock), warn: vi.fn() });
  const apply = (name: string) => served.apply(logIndex(1), encodeUtf8(`m.${name}`), 0, 5_000);
  return { machine: served, clock, apply, query: (name: string) => decodeResponse(served.query(encodeUtf8(name))) };
}

it("Date.now gives a command its entry's time, and the real one afterwards", () => {
  const { apply } = start();
  expect(decodeResponse(apply('stamp'))).toEqual([5_000, true]);
  apply('refuse');
  expect(Date.now()).toBeGreaterThan(5_000);
});

it('a query or timer that changes the state fails every time, and changes nothing', () => {
  const { machine, query } = start();
  for (let i = 0; i < 1_000; i++) expect(() => query('sorted')).toThrow('The query sorted tried to change the state');
  expect(() => machine.readTimer('stamp')).toThrow('The timer stamp tried to change the state');
  expect([query('copy'), machine.state]).toEqual([[1, 2], { jobs: [2, 1] }]);
});

it('logs once that a command changed the state and then threw', () => {
  const { machine, apply } = start();
  for (const name of ['refuse', 'halfDone', 'halfDone']) apply(name);
  expect(machine.warn.mock.calls).toEqual([[expect.stringContaining('halfDone changed the state and then threw')]]);
  expect(machine.state).toEqual({ jobs: [2, 1, 3, 3] });
});

it('limits the time for trials, and the size of the state', () => {
  const { clock } = start();
  const [trials, run] = [new Trials(clock), vi.fn()];
  for (let i = 0; i < 2_000; i++) trials.catches('query', {}, run);
  expect(run.mock.calls.length).toBeLessThan(510);

  const write = (state: unknown) => Object(state).push(1);
  expect(trials.catches('large', Array(10_001).fill(0), write)).toBe(false);
  // Walking a large state at each call would be slow, so its size is checked again only after a minute.
  expect(trials.catches('large', [], write)).toBe(false);
  clock.ms += 60_000;
  expect(trials.catches('large', [], write)).toBe(true);
});
