// A survivor is a data directory that is left after a permanent loss of quorum. A plan lists the best one first.

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import * as Flags from '@oclif/core/flags';
import { loadRecoveryPlan, suggestSalvageCommands } from '../../cli/backup/recovery.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { createMachineFlag, getMachineFlagValue } from '../../cli/flags/machine-flag.ts';
import { suggestJoinCommand, suggestStartCommand } from '../../cli/node/suggest-start.ts';
import { RaftError } from '../../lib/errors.ts';
import { addReason, suggest } from '../../lib/text/suggestion.ts';
import { moveDataAside } from '../../node/recovery/move-data-aside.ts';
import { readStartupSettings } from '../../node/startup-settings.ts';
import { editCluster } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { findNodeProcess } from '../../operate/local/node-process.ts';
import type { Survivor } from '../../operate/recovery/read-survivor.ts';
import { recoverNode } from '../../operate/recovery/recover-node.ts';
import { hasCommittedConflict, type RecoveryPlan } from '../../operate/recovery/recovery-plan.ts';

export class RecoverApply extends BaseCommand {
  static override summary = 'Bootstrap a new cluster from the best surviving node.';

  static override description =
    prose`Use this only if the cluster has permanently lost its quorum, and run raft recover plan first to see what
would be lost. The node with the best log becomes the only member of a new cluster, and keeps its entire log. In a local
cluster, run raft cluster down first and raft cluster start afterwards; the other nodes then rejoin and copy the data.
All old data is kept in subdirectories. Nodes from the old cluster are rejected if they return.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> /var/lib/raft',
  ];

  static override strict = false;

  static override args = { nodes: optionalArgument('Data directories or local node names, as for raft recover plan.') };

  static override flags = {
    force: Flags.boolean({
      description:
        'Continue even if the surviving nodes are a majority, a log repair would restore the quorum, or committed entries would be lost.',
    }),
    machine: createMachineFlag('Your state machine file, to include in the suggested commands.'),
    ...dirFlags,
  };

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(RecoverApply);
    const { plan, cluster: localCluster } = await loadRecoveryPlan(argv.map(String), flags.dir, flags.machine);
    if (plan.isMajority && !flags.force)
      throw new RaftError(
        'answered-no',
        'The surviving nodes are a majority, so no recovery is needed. Start them. No data will be lost.',
        { suggestions: localCluster === undefined ? [] : [suggest('cluster start')] },
      );
    const [bestSurvivor] = plan.survivors;
    const planCommand = suggest('recover plan', argv.map(String));
    if (plan.repairable.length > 0 && !flags.force)
      throw new RaftError(
        'answered-no',
        'Nothing was changed, because a damaged log can be repaired without losing data.',
        { suggestions: [planCommand] },
      );
    if (bestSurvivor.damage !== undefined)
      throw new RaftError(
        'damaged',
        `The log of ${bestSurvivor.name} is damaged: ${bestSurvivor.damage}. Nothing was changed.`,
        {
          suggestions: [
            ...suggestSalvageCommands(bestSurvivor, flags.machine),
            suggest('snapshot restore', [{ help: true }], 'starts a new cluster from a backup'),
          ],
        },
      );
    const lossDescription = describeDataLoss(plan);
    if (lossDescription !== undefined && !flags.force)
      throw new RaftError('answered-no', `${lossDescription} Nothing was changed.`, {
        suggestions: [addReason(planCommand, 'shows what each node has'), 'Or continue without them: --force'],
      });
    if (localCluster !== undefined) await requireAllNodesStopped(localCluster);
    // If `cluster.json` and the survivor have different cluster ids, an interrupted recovery has already written a new
    // id to the file. Reuse that id, because the other nodes expect it.
    const isRetry = localCluster !== undefined && localCluster.clusterId !== bestSurvivor.identity.clusterId;
    const clusterId = isRetry ? localCluster.clusterId : randomUUID();
    const survivorUrl = getSurvivorUrl(bestSurvivor);
    // This throws if the settings are damaged, so it comes before any change.
    const hasSettings = (await readStartupSettings(bestSurvivor.directory)) !== undefined;
    const nextSteps =
      localCluster === undefined
        ? suggestNextSteps(bestSurvivor, survivorUrl, hasSettings, flags.machine)
        : [`Next: ${suggest('cluster start')}`];
    if (localCluster !== undefined) await resetOtherNodes(localCluster, bestSurvivor, clusterId);
    const oldDataDir = await recoverNode(bestSurvivor, survivorUrl, clusterId);
    this.printResult(
      { startFrom: bestSurvivor.name, clusterId, safeThrough: String(plan.safeThrough), kept: oldDataDir },
      () =>
        [
          `${bestSurvivor.name} is the only member of a new cluster. Its old data is in ${oldDataDir}.`,
          ...nextSteps.map((line) => this.renderSuggestions(line)),
        ].join('\n'),
    );
  }
}

/** The best survivor has all committed entries up to `safeThrough`. Entries up to `committedThrough` are committed. */
function describeDataLoss(plan: RecoveryPlan): string | undefined {
  const { survivors, safeThrough, committedThrough } = plan;
  const [{ name, lastIndex }] = survivors;
  if (hasCommittedConflict(plan))
    return `The logs contradict each other, so ${name} lacks entries that were committed.`;
  if (committedThrough <= safeThrough) return undefined;
  return `${name} ${lastIndex > safeThrough ? 'may lack' : 'lacks'} entries that were committed: ${safeThrough + 1n} to ${committedThrough}.`;
}

async function requireAllNodesStopped({ nodes }: Cluster): Promise<void> {
  for (const node of nodes) {
    if ((await findNodeProcess(node)).state === 'stopped') continue;
    throw new RaftError('already-running', `${node.name} is running. Nothing was changed.`, {
      suggestions: [`Stop all nodes: ${suggest('cluster down')}`],
    });
  }
}

/** Moves the data of the local cluster's other nodes aside, and configures them to join the new cluster. */
async function resetOtherNodes(
  localCluster: Cluster,
  { identity: survivorIdentity }: Survivor,
  newClusterId: string,
): Promise<void> {
  await editCluster(localCluster, async (current) => ({
    ...current,
    clusterId: newClusterId,
    nodes: current.nodes.map((node) =>
      // Clear `established` (the node has had data), or the empty data directory would count as data loss.
      node.id === survivorIdentity.id ? node : { ...node, joins: 'voter', established: false },
    ),
  }));
  for (const { id, dataDir } of localCluster.nodes)
    if (id !== survivorIdentity.id && existsSync(dataDir)) await moveDataAside(dataDir, id);
}

function getSurvivorUrl({ identity, configuration }: Survivor): string {
  const members = [...(configuration?.voters ?? []), ...(configuration?.learners ?? []), ...identity.peers];
  const url = members.find(({ id }) => id === identity.id)?.url;
  if (typeof url === 'string') return url;
  throw new RaftError('configuration', `The address of node ${identity.id} is not known.`);
}

function suggestNextSteps(
  { directory: dataDir, identity: { id }, machine: machineName }: Survivor,
  url: string,
  hasSettings: boolean,
  machineFlag: string | undefined,
): readonly string[] {
  const machine = getMachineFlagValue(machineFlag, machineName);
  const startCommand = hasSettings
    ? suggest('node run', [{ 'data-dir': dataDir, machine }])
    : suggestStartCommand({ id, url, dataDir }, machine);
  return [
    `Start it as before: ${startCommand}`,
    `Then, on each remaining node's host: ${suggest('node rejoin', [{ 'data-dir': 'DIR', server: url, machine }])}`,
    `If its disk is empty: ${suggestJoinCommand(url, 'DIR', machine)}`,
    'With --auto-join, start this node and the empty ones with their usual flags instead.',
    'Do not start a node on its old data: a majority of them would run the old cluster beside this one.',
    // `raft node run` would run the machine without the rest of the program, such as its `whileLeader` tasks.
    ...(machine === undefined
      ? []
      : ['If your program calls startNode, start it yourself, and omit `--machine` from rejoin.']),
  ];
}
