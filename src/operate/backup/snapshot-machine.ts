// Tells which state machine a snapshot belongs to, and refuses any other.

import { RaftError } from '../../lib/errors.ts';
import type { MachineType } from '../../raft/create-machine.ts';
import {
  describeMachine,
  findSnapshotMachine,
  isBuiltInName,
  isDefinedName,
  UNNAMED_MACHINE,
  WrongMachineError,
} from '../../raft/machine/machine-name.ts';
import { decodeSessionSnapshot } from '../../raft/machine/session-snapshot.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';

/** Returns `kv`, the name of a defined machine, or `UNNAMED_MACHINE` if the state does not tell. */
export function getSnapshotOwner({ state }: Snapshot): string {
  return findSnapshotMachine(decodeSessionSnapshot(state).machineSnapshot) ?? UNNAMED_MACHINE;
}

/** Whether the machine `name` can have written a snapshot of `owner`. A plain machine may wrap the key-value store. */
export function canOwnSnapshot(name: string, owner: string): boolean {
  if (isDefinedName(name) || isDefinedName(owner)) return name === owner;
  return !isBuiltInName(name) || (name === 'kv') === (owner === 'kv');
}

/** Throws `configuration` if the snapshot is not of this machine. */
export function requireSnapshotOwner(snapshot: Snapshot, machine: MachineType): void {
  const owner = getSnapshotOwner(snapshot);
  if (!canOwnSnapshot(machine.name, owner))
    throw new WrongMachineError(
      `The snapshot is of ${describeMachine(owner)}, not of ${describeMachine(machine.name)}.`,
      [owner === 'kv' ? 'Omit --machine.' : 'Give the file of that machine: --machine FILE'],
    );
  if (machine.create().restore === undefined)
    throw new WrongMachineError('The machine of --machine has no restore(), so it cannot load a snapshot.');
}

/** Entries would have to be applied to `snapshot`, but the code of its machine was not given. */
export class MachineNeededError extends RaftError {
  readonly snapshot: Snapshot;

  constructor(snapshot: Snapshot) {
    const owner = describeMachine(getSnapshotOwner(snapshot));
    super('unsupported', `This backup is of ${owner}. Without --machine FILE, only its snapshots can be restored.`, {
      suggestions: [`Add --machine FILE, or take the nearest snapshot: --index ${snapshot.info.index}`],
    });
    this.snapshot = snapshot;
  }
}
