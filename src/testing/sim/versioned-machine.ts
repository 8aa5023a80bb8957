// The defined machine that some seeds run in place of the key-value store, to test upgrades between its versions.

import { defineMachine } from '../../machines/defined/definition.ts';
import { toDefinedModule, type UserMachineModule } from './user-machine.ts';

const first = defineMachine({
  name: 'counter',
  state: () => ({ total: 0 }),
  commands: { add: (state) => ++state.total },
  queries: { total: (state) => state.total },
});

const second = defineMachine({
  name: 'counter',
  version: 2,
  previous: first,
  migrate: ({ total }) => ({ count: total, resets: 0 }),
  state: () => ({ count: 0, resets: 0 }),
  commands: { add: (state) => ++state.count, reset: (state) => Object.assign(state, { count: 0 }).resets++ },
  queries: { total: (state) => state.count },
});

/** Has no `migrate`. */
const third = defineMachine({
  name: 'counter',
  version: 3,
  previous: second,
  state: second.state,
  commands: { add: (state) => (state.count += 2) },
  queries: second.queries,
});

/** Returns the machine for one seed in eight. They take turns to upgrade from each version, with and without crashes. */
export function chooseVersionedMachine(seed: number): UserMachineModule | undefined {
  const hasCrashingTrials = seed % 16 === 15;
  if (!hasCrashingTrials && seed % 16 !== 6) return undefined;
  const machine = toDefinedModule(third);
  return { ...machine, oldVersion: machine.earlier.toReversed()[Math.floor(seed / 16) % 2], hasCrashingTrials };
}
