import type { LogIndex } from '../raft/model/brands.ts';
import type { StateMachine } from '../raft/state-machine.ts';

/**
 * A state machine without state that responds to each command with the command itself.
 *
 * @example
 * ```ts
 * const machine = new EchoMachine();
 * const server = createServer({ id: '1', dataDir: './data/server1', apply: machine });
 * ```
 */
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
