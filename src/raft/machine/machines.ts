import type { LogIndex } from '../model/brands.ts';
import type { StateMachine } from '../state-machine.ts';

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
