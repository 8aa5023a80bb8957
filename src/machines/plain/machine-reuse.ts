// A node applies its log to the machine that it is given, so an object that has run before applies commands twice.

import { createUsageError, RaftError } from '../../lib/errors.ts';
import { INDEX_ZERO } from '../../raft/model/brands.ts';
import type { StateMachine } from '../../raft/state-machine.ts';
import { PlainAdapter, tryCopyState } from './plain-adapter.ts';

const USED_MACHINES = new WeakSet<StateMachine>();

const ADVICE = {
  startNode: 'Pass a factory that creates a new one each time: machine: () => new MyMachine()',
  createServer: 'Create a new one for each server: apply: new MyMachine()',
};

/** Throws `usage` if the object has been claimed before. Returns a function that withdraws this claim. */
export function claimMachine(machine: StateMachine, call: keyof typeof ADVICE): () => void {
  if (USED_MACHINES.has(machine))
    throw createUsageError(
      `${call} got a machine object that was used for an earlier start, so its apply would get commands twice. ${ADVICE[call]}`,
    );
  USED_MACHINES.add(machine);
  return () => void USED_MACHINES.delete(machine);
}

/** Returns a function that puts the machine back into the state that it has now. */
export function createResetter(machine: StateMachine): () => Promise<StateMachine> {
  const initialState = machine.restore && tryCopyState(machine);
  return async () => {
    if (initialState === undefined)
      throw new RaftError('configuration', 'The old data was moved aside, but the machine cannot be reset.', {
        suggestions: ['Restart the process: the node then copies the data from the other nodes.'],
      });
    // A copy, because the machine may keep the bytes as its state.
    await new PlainAdapter(machine, undefined).restore(initialState.slice(), INDEX_ZERO);
    return machine;
  };
}
