// Checks the state machine of a local cluster before a command creates, stops or removes anything.

import type { Cluster } from '../../operate/local/cluster-format.ts';
import {
  type ClusterMachine,
  requireMachineArgument,
  requireSameMachine,
} from '../../operate/local/cluster-machine.ts';
import { canOwnSnapshot, describeMismatch, isBuiltInName, WrongMachineError } from '../../raft/model/machine-name.ts';
import type { Snapshot } from '../../raft/model/snapshot.ts';
import { getSnapshotMachineName } from '../../raft/sessions/session-snapshot.ts';
import { loadMachine } from '../flags/machine-flag.ts';

type LoadedMachine = ClusterMachine & { readonly warnings?: readonly string[] | undefined };

/** Loads a value of `--machine`, to learn the machine's name. Errors: `usage`. */
export async function loadClusterMachine(nameOrFile: string): Promise<LoadedMachine> {
  if (isBuiltInName(nameOrFile)) return { machine: nameOrFile };
  const { name, warnings } = await loadMachine(nameOrFile);
  return { machine: name, machineFile: nameOrFile, warnings };
}

/** Throws if the machine's file is missing or does not load, or if the cluster runs a different machine. */
export async function requireLoadableMachine(
  cluster: Cluster,
  nameOrFile = requireMachineArgument(cluster),
): Promise<LoadedMachine> {
  const loaded = await loadClusterMachine(nameOrFile);
  requireSameMachine(cluster, loaded);
  return loaded;
}

/** Throws `configuration` if `machine` cannot start from the snapshot. */
export function requireRestorable(snapshot: Snapshot, machine: string): void {
  const snapshotMachine = getSnapshotMachineName(snapshot);
  if (canOwnSnapshot(machine, snapshotMachine)) return;
  throw new WrongMachineError(
    `The state to restore is ${describeMismatch(snapshotMachine, machine, 'of')}. Nothing was created.`,
    [`Specify its state machine: --machine ${isBuiltInName(snapshotMachine) ? snapshotMachine : 'FILE'}`],
  );
}
