import type { Machine } from '../raft/machine.ts';
import type { StateMachine } from '../raft/state-machine.ts';
import { DefinedAdapter } from './defined/defined-adapter.ts';
import { DefinedMachine } from './defined/defined-machine.ts';
import { KvMachine } from './kv/kv-machine.ts';
import { StoreAdapter } from './kv/store-adapter.ts';
import { type GuardedNode, PlainAdapter } from './plain/plain-adapter.ts';

/** Adapts any kind of state machine to the runtime. A tool that replays a log has no `node`. */
export function toMachine(machine: StateMachine, node?: GuardedNode): Machine {
  if (machine instanceof KvMachine) return new StoreAdapter(machine, node);
  return machine instanceof DefinedMachine ? new DefinedAdapter(machine) : new PlainAdapter(machine, node);
}
