import { bytesOf } from '../../lib/bytes.ts';
import { createPrng, nextUint32, type Prng } from '../../lib/prng.ts';
import type { Clock } from '../../raft/ports.ts';
import type { StateMachine } from '../../raft/state-machine.ts';

/** The exports of the module for `raft simulate --machine`. */
export interface UserMachine {
  /** A machine in its initial state, as `createServer` takes it for `apply`. */
  createMachine(): StateMachine | StateMachine['apply'];
  /** A command for it. `random` returns numbers from 0 to below 1. */
  command(random: () => number): Uint8Array | string;
}

export function commandOf(user: UserMachine, prng: Prng): Uint8Array {
  return bytesOf(user.command(randomOf(prng)));
}

/**
 * The machine for one process. While it applies a command, `Date` is the clock of its node and `Math.random` follows the seed.
 * So they differ between the nodes as they would in production, and the same seed fails in the same way.
 */
export function machineOf(user: UserMachine, clock: Clock, seed: string): StateMachine {
  const created = user.createMachine();
  const machine =
    typeof created === 'function' ? { apply: created, query: (query: Uint8Array) => query } : created;
  const apply = machine.apply.bind(machine);
  const real = { date: Date, random: Math.random };
  const random = randomOf(createPrng(seed));
  const date = new Proxy(Date, {
    construct: (target, given) => Reflect.construct(target, given.length === 0 ? [clock.wallMs()] : given),
    get: (target, name) => (name === 'now' ? () => clock.wallMs() : Reflect.get(target, name)),
  });
  machine.apply = (index, command) => {
    [globalThis.Date, Math.random] = [date, random];
    try {
      return apply(index, command);
    } finally {
      [globalThis.Date, Math.random] = [real.date, real.random];
    }
  };
  return machine;
}

function randomOf(prng: Prng): () => number {
  return () => nextUint32(prng) / 2 ** 32;
}
