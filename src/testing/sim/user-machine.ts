import { toBytes } from '../../lib/bytes.ts';
import { getErrorMessage } from '../../lib/errors.ts';
import { createPrng, nextInteger, nextUint32, type Prng } from '../../lib/prng.ts';
import type { Steps } from '../../lib/steps.ts';
import { DefinedMachine } from '../../machines/defined/defined-machine.ts';
import { getVersion } from '../../machines/defined/definition.ts';
import { toDefinedType } from '../../machines/machine-type.ts';
import type { Clock } from '../../raft/ports.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import { CommandSampler } from '../check/command-sampler.ts';

/** The maximum clock skew of a process. Real processes never start in the same millisecond or agree on the time. */
const SKEW_MS_MAX = 1_000;

/** The limit for `captureState`. It is small because a simulation keeps one snapshot for each command. */
const STATE_BYTES_MAX = 64 * 1_024;

/** The exports that the module given to `raft simulate --machine` must have. */
export interface UserMachineModule {
  /** Returns a state machine in its initial state, in a form that the `apply` option of `createServer` accepts. */
  createMachine(): StateMachine | StateMachine['apply'];
  /** Returns a random command for the state machine. `random` returns numbers in [0, 1). */
  command(random: () => number): Uint8Array | string;
  /** Set if the module exports a defined machine instead of the two functions. It then generates the commands. */
  readonly sampler?: CommandSampler;
  readonly version?: number;
  /** The earlier versions of a defined machine, newest first. */
  readonly earlier?: readonly UserMachineModule[];
  /** The version to upgrade from. By default, see `chooseOldVersion`. */
  readonly oldVersion?: UserMachineModule | undefined;
  /** Whether the trial of a migration crashes the leader, as long as faults last. */
  readonly hasCrashingTrials?: boolean;
}

/** Throws `usage` if the definition is invalid. */
export function toDefinedModule(
  exported: unknown,
): Required<Omit<UserMachineModule, 'oldVersion' | 'hasCrashingTrials'>> {
  const { create, definition } = toDefinedType(exported);
  const sampler = new CommandSampler(definition);
  const previous = definition.previous && toDefinedModule(definition.previous);
  const earlier = previous === undefined ? [] : [previous, ...previous.earlier];
  return {
    createMachine: create,
    command: (random) => sampler.draw(random),
    sampler,
    version: getVersion(definition),
    earlier,
  };
}

/** Odd seeds take turns to start at each earlier version, and upgrade from there. Even seeds run only the newest. */
export function chooseOldVersion({ earlier = [] }: UserMachineModule, seed: number): UserMachineModule | undefined {
  return seed % 2 === 1 ? earlier[Math.floor(seed / 2) % earlier.length] : undefined;
}

export function generateUserCommand(userModule: UserMachineModule, prng: Prng): Uint8Array {
  return toBytes(userModule.command(createRandomFunction(prng)));
}

export function generateUserQuery({ sampler }: UserMachineModule, prng: Prng): Uint8Array | undefined {
  return sampler?.drawQuery(createRandomFunction(prng));
}

/**
 * Creates the user's state machine for one process. In its code, `Date` reads the node's simulated clock and
 * `Math.random` is seeded. Both differ between nodes, as in production, yet each seed is reproducible.
 */
export function createUserMachine(
  userModule: UserMachineModule,
  clock: Clock,
  seed: string,
  onFailedMigration: (detail: string) => void,
  onTrial: (preparedIndex: number) => void,
): StateMachine {
  const prng = createPrng(seed);
  const skewMs = nextInteger(prng, 0, SKEW_MS_MAX);
  const withSimulatedGlobals = createGlobalsOverride(() => clock.wallMs() + skewMs, createRandomFunction(prng));
  const machineOrApply = withSimulatedGlobals(() => userModule.createMachine())();
  const machine: StateMachine =
    typeof machineOrApply === 'function'
      ? { apply: machineOrApply, query: (query: Uint8Array) => query }
      : machineOrApply;
  machine.apply = withSimulatedGlobals(machine.apply.bind(machine));
  if (userModule.sampler !== undefined) machine.query = withSimulatedGlobals(machine.query.bind(machine));
  if (machine.snapshot !== undefined) machine.snapshot = withSimulatedGlobals(machine.snapshot.bind(machine));
  if (machine.restore !== undefined) machine.restore = withSimulatedGlobals(machine.restore.bind(machine));
  if (machine instanceof DefinedMachine) {
    function* simulateSteps(steps: Steps<void>): Steps<void> {
      const runStep = withSimulatedGlobals(() => steps.next());
      try {
        while (runStep().done !== true) yield;
      } catch (error) {
        onFailedMigration(getErrorMessage(error));
        throw error;
      }
    }
    machine.readTimer = withSimulatedGlobals(machine.readTimer.bind(machine));
    const [tryMigration, migrateAhead] = [machine.tryMigration.bind(machine), machine.migrateAhead.bind(machine)];
    machine.tryMigration = () => {
      onTrial(machine.preparedIndex);
      return simulateSteps(tryMigration());
    };
    machine.migrateAhead = (command) => simulateSteps(migrateAhead(command));
  }
  return machine;
}

/** Returns a snapshot for divergence reports, unless it is too big or the machine has `hash` or lacks `snapshot`. */
export function captureState(machine: StateMachine): Uint8Array | undefined {
  const snapshot = machine.hash === undefined ? machine.snapshot?.() : undefined;
  if (snapshot === undefined) return undefined;
  const bytes = Buffer.concat(snapshot instanceof Uint8Array ? [snapshot] : [...snapshot]);
  return bytes.length <= STATE_BYTES_MAX ? bytes : undefined;
}

/** Returns a wrapper that replaces `Date` and `Math.random` with the given sources while a wrapped function runs. */
function createGlobalsOverride(getWallMs: () => number, random: () => number) {
  const simulatedDate = new Proxy(Date, {
    construct: (target, args) => Reflect.construct(target, args.length === 0 ? [getWallMs()] : args),
    get: (target, name) => (name === 'now' ? getWallMs : Reflect.get(target, name)),
  });
  return <Args extends unknown[], Result>(call: (...args: Args) => Result) =>
    (...args: Args): Result => {
      // A defined machine sets `Date.now` back to what it found, which is the simulated one.
      const realGlobals = [Date, Date.now, Math.random] as const;
      [globalThis.Date, Math.random] = [simulatedDate, random];
      try {
        return call(...args);
      } finally {
        [globalThis.Date, Date.now, Math.random] = realGlobals;
      }
    };
}

function createRandomFunction(prng: Prng): () => number {
  return () => nextUint32(prng) / 2 ** 32;
}
