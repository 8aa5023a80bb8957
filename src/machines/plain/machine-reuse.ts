// A node applies its log to the machine that it is given, so an object that has run before applies commands twice.

import { concatBytes, copyIfBytes, isBytes } from '../../lib/bytes.ts';
import { getErrorMessage, RaftError, toRaftError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { INDEX_ZERO } from '../../raft/model/brands.ts';
import type { StateMachine } from '../../raft/state-machine.ts';

const USED_MACHINES = new WeakSet<StateMachine>();

const ADVICE = {
  startNode: 'Pass a factory that creates a new one each time: machine: () => new MyMachine()',
  createServer: 'Create a new one for each server: apply: new MyMachine()',
};

/** Warns if the object has been claimed before. Returns a function that withdraws this claim. */
export function claimMachine(machine: StateMachine, call: keyof typeof ADVICE, logger: Logger): () => void {
  const wasUsed = USED_MACHINES.has(machine);
  const risk = 'Unless it has no state, or skips the indexes that it has seen, it applies commands twice.';
  if (wasUsed) logger.warn(`${call} got a machine object that was used for an earlier start. ${risk} ${ADVICE[call]}`);
  USED_MACHINES.add(machine);
  return () => void (wasUsed || USED_MACHINES.delete(machine));
}

/** Returns a function that puts the machine back into the state that it has now. */
export function createResetter(machine: StateMachine): () => Promise<StateMachine> {
  const initialState = machine.restore && tryCopyState(machine);
  return async () => {
    if (initialState === undefined)
      throw new RaftError('configuration', 'The old data was moved aside, but the machine cannot be reset.', {
        suggestions: ['Restart the process: the node then copies the data from the other nodes.'],
      });
    try {
      // A copy, because the machine may keep the bytes as its state.
      await machine.restore?.(initialState.slice(), INDEX_ZERO);
    } catch (cause) {
      throw new RaftError(toRaftError(cause).code, `The machine's restore failed: ${getErrorMessage(cause)}`, {
        cause,
      });
    }
    return machine;
  };
}

/** A faulty `snapshot` must not prevent the start. The node reports it when it needs a snapshot. */
function tryCopyState(machine: StateMachine): Uint8Array | undefined {
  try {
    const state = machine.snapshot?.();
    Promise.resolve(state).catch(() => {});
    if (!state?.[Symbol.iterator]) return undefined;
    // An iterator may refill one buffer.
    const chunks = isBytes(state) ? [state] : Array.from(state, copyIfBytes);
    return chunks.every((chunk) => chunk.BYTES_PER_ELEMENT === 1) ? concatBytes(chunks) : undefined;
  } catch {
    return undefined;
  }
}
