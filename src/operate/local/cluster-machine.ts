// Checks and updates the state machine of a local cluster.

import { existsSync } from 'node:fs';
import { RaftError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import { describeMachine, isBuiltInName, WrongMachineError } from '../../raft/model/machine-name.ts';
import { editCluster } from './cluster-file.ts';
import type { Cluster } from './cluster-format.ts';

export type ClusterMachine = Pick<Cluster, 'machine' | 'machineFile'>;

/** Returns the value of `--machine` for the nodes. Throws `no-such-file` if the machine's file is gone. */
export function requireMachineArgument({ dir, machine, machineFile }: Cluster): string {
  if (isBuiltInName(machine)) return machine;
  if (machineFile !== undefined && existsSync(machineFile)) return machineFile;
  const problem = machineFile === undefined ? 'its file is not known' : `${machineFile} does not exist`;
  throw new RaftError('no-such-file', `The cluster in ${dir} runs ${describeMachine(machine)}, but ${problem}.`, {
    suggestions: [
      suggest('cluster up', [{ machine: 'FILE' }], 'if the cluster is stopped'),
      suggest('cluster restart', [{ machine: 'FILE' }], 'if it is running'),
    ],
  });
}

/** Throws `configuration` unless the cluster runs this machine. */
export function requireSameMachine(cluster: Cluster, { machine, machineFile }: ClusterMachine): void {
  if (machine === cluster.machine) return;
  const origin = machineFile === undefined ? '' : ` of ${machineFile}`;
  const command = isBuiltInName(cluster.machine) ? suggest('cluster up') : suggest('cluster up', [{ machine: 'FILE' }]);
  throw new WrongMachineError(
    `The cluster in ${cluster.dir} runs the state machine "${cluster.machine}", not "${machine}"${origin}.`,
    [`Continue with it: ${command}`, 'Or create another one: add --base-port 0 --dir DIR'],
  );
}

/** Saves the path of the machine file, which each node loads at its next start. Does nothing without a path. */
export async function saveMachineFile(cluster: Cluster, machineFile: string | undefined): Promise<Cluster> {
  if (machineFile === undefined || machineFile === cluster.machineFile) return cluster;
  return editCluster(cluster, async (current) => ({ ...current, machineFile }));
}
