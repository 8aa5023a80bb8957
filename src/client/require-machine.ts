import type { RaftError } from '../lib/errors.ts';
import { suggest } from '../lib/text/suggestion.ts';
import { canMachinesMix, describeMismatch, WrongMachineError } from '../raft/model/machine-name.ts';

/** Throws `bad-request` if a request for the machine `expected` must not be sent to `actual`. */
export function requireMachine(expected: string | undefined, actual: string | undefined): void {
  if (expected === undefined || actual === undefined || canMachinesMix(expected, actual)) return;
  // A key-value request may go to `echo`: that machine returns it unchanged, and the caller rejects the response.
  if (expected !== 'kv' || actual !== 'echo') throw createWrongMachineError(expected, actual);
}

export function createWrongMachineError(expected: string, actual: string): RaftError {
  return new WrongMachineError(
    `This cluster runs ${describeMismatch(actual, expected)}. Nothing was sent.`,
    ['Check the address.', suggest('query', [{ help: true }], 'queries any state machine')],
    'bad-request',
  );
}
