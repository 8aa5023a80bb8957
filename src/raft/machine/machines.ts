import { RaftError } from '../../lib/errors.ts';
import { KvMachine } from '../kv/kv.ts';
import type { LogIndex } from '../model/brands.ts';
import type { BuiltInMachine, StateMachine } from '../state-machine.ts';

/** The built-in machines, by the names that `--machine` accepts. The first is the default. */
export const MACHINE_NAMES = ['kv', 'echo'] as const;

/** Creates a machine in its initial state. Throws a `RaftError` (`usage`) for an unknown name. */
export function createMachine(name: string): BuiltInMachine {
  switch (name) {
    case 'kv':
      return new KvMachine();
    case 'echo':
      return new EchoMachine();
    default:
      throw new RaftError('usage', `Unknown state machine "${name}".`, {
        suggestions: MACHINE_NAMES.map((known) => `--machine ${known}`),
      });
  }
}

/** Returns each command as its response, and has no state. */
export class EchoMachine implements StateMachine {
  apply(_index: LogIndex, command: Uint8Array): Uint8Array {
    return command;
  }

  query(query: Uint8Array): Uint8Array {
    return query;
  }

  snapshot(): Iterable<Uint8Array> {
    return [];
  }

  restore(): void {
    // There is no state to restore.
  }
}
