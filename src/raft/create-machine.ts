import { RaftError } from '../lib/errors.ts';
import type { BuiltInMachine } from './built-in-machine.ts';
import { KvMachine } from './kv/kv-machine.ts';
import { EchoMachine } from './machine/echo-machine.ts';

/** The built-in state machines, by the names that `--machine` accepts. The first is the default. */
export const MACHINE_NAMES = ['kv', 'echo'] as const;

/** Throws `usage` for an unknown name. */
export function createBuiltInMachine(name: string): BuiltInMachine {
  switch (name) {
    case 'kv':
      return new KvMachine();
    case 'echo':
      return new EchoMachine();
    default:
      throw new RaftError('usage', `Unknown state machine "${name}".`, {
        suggestions: MACHINE_NAMES.map((machineName) => `--machine ${machineName}`),
      });
  }
}
