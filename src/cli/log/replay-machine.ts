// The `--machine` flag of the commands that replay a log.

import { Writable } from 'node:stream';
import { createLogSource } from '../../inspect/log/create-source.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import type { MachineType } from '../../machines/machine-type.ts';
import { describeMachine, WrongMachineError } from '../../raft/model/machine-name.ts';
import { createMachineFlag, loadMachine, redirectConsole } from '../flags/machine-flag.ts';

export const replayMachineFlag = {
  machine: createMachineFlag('The state machine that wrote the log. Default: kv.'),
};

/**
 * Loads the machine that `--machine` names; undefined for the key-value store. Redirects `console` to standard error,
 * or discards it if `isFullScreen`, so that the machine cannot corrupt the output. Errors: `usage`.
 */
export async function loadReplayMachine(flag = 'kv', isFullScreen = false): Promise<MachineType | undefined> {
  if (flag === 'kv') return undefined;
  redirectConsole(isFullScreen ? new Writable({ write: (_chunk, _encoding, done) => done() }) : process.stderr);
  return await loadMachine(flag);
}

/** Throws `configuration` if a machine is given for a log of etcd, Consul, Nomad or Vault. */
export function throwIfForeignLog(location: LogLocation, machine: MachineType | undefined): void {
  const { system } = createLogSource(location);
  if (machine !== undefined && system !== 'raft')
    throw createForeignDataError(`${location.path} is a log of ${system}`, machine);
}

export function createForeignDataError(problem: string, { name }: MachineType): WrongMachineError {
  return new WrongMachineError(`${problem}, not of ${describeMachine(name)}.`, ['Leave out --machine.']);
}
