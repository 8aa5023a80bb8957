import { toBytes } from '../../lib/bytes.ts';
import { createPrng, nextInteger, nextUint32, type Prng } from '../../lib/prng.ts';
import type { Clock } from '../../raft/ports.ts';
import type { StateMachine } from '../../raft/state-machine.ts';

/** No two processes start in the same millisecond, or have the same time. */
const SKEW_MS_MAX = 1_000;

/** One state is kept for each command of a run. */
const STATE_BYTES_MAX = 64 * 1_024;

/** The exports of the module for `raft simulate --machine`. */
export interface UserMachine {
  /** A machine in its initial state, as `createServer` takes it for `apply`. */
  createMachine(): StateMachine | StateMachine['apply'];
  /** A command for it. `random` returns numbers from 0 to below 1. */
  command(random: () => number): Uint8Array | string;
}

export function commandOf(user: UserMachine, prng: Prng): Uint8Array {
  return toBytes(user.command(randomOf(prng)));
}

/**
 * The machine for one process. In its code, `Date` is the clock of its node and `Math.random` follows the seed. So they differ
 * between the nodes as they would in production, and the same seed fails in the same way.
 */
export function machineOf(user: UserMachine, clock: Clock, seed: string): StateMachine {
  const prng = createPrng(seed);
  const skewMs = nextInteger(prng, 0, SKEW_MS_MAX);
  const simulated = surroundings(() => clock.wallMs() + skewMs, randomOf(prng));
  const created = simulated(() => user.createMachine())();
  const machine: StateMachine =
    typeof created === 'function' ? { apply: created, query: (query: Uint8Array) => query } : created;
  machine.apply = simulated(machine.apply.bind(machine));
  if (machine.snapshot !== undefined) machine.snapshot = simulated(machine.snapshot.bind(machine));
  if (machine.restore !== undefined) machine.restore = simulated(machine.restore.bind(machine));
  return machine;
}

/** The snapshot by which a machine's state is compared, as evidence. Undefined if it has a hash instead, or is too large. */
export function stateOf(machine: StateMachine): Uint8Array | undefined {
  const snapshot = machine.hash === undefined ? machine.snapshot?.() : undefined;
  if (snapshot === undefined) return undefined;
  const bytes = Buffer.concat(snapshot instanceof Uint8Array ? [snapshot] : [...snapshot]);
  return bytes.length <= STATE_BYTES_MAX ? bytes : undefined;
}

/** Returns a wrapper for functions, in which they get this time and these random numbers. */
function surroundings(nowMs: () => number, random: () => number) {
  const date = new Proxy(Date, {
    construct: (target, given) => Reflect.construct(target, given.length === 0 ? [nowMs()] : given),
    get: (target, name) => (name === 'now' ? nowMs : Reflect.get(target, name)),
  });
  return <Given extends unknown[], Result>(call: (...given: Given) => Result) =>
    (...given: Given): Result => {
      const real = [Date, Math.random] as const;
      [globalThis.Date, Math.random] = [date, random];
      try {
        return call(...given);
      } finally {
        [globalThis.Date, Math.random] = real;
      }
    };
}

function randomOf(prng: Prng): () => number {
  return () => nextUint32(prng) / 2 ** 32;
}
