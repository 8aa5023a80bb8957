import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import * as Args from '@oclif/core/args';
import * as Flags from '@oclif/core/flags';
import { loadRecoveryPlan, suggestSalvageCommands } from '../../cli/backup/recovery.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { suggestJoinCommand } from '../../cli/node/suggest-start.ts';
import { RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { moveDataAside } from '../../node/recovery/move-data-aside.ts';
import { editCluster } from '../../operate/local/cluster-file.ts';
import type { Cluster } from '../../operate/local/cluster-format.ts';
import { findNodeProcess } from '../../operate/local/node-process.ts';
import type { Survivor } from '../../operate/recovery/read-survivor.ts';
import { recoverNode } from '../../operate/recovery/recover-node.ts';
import { isContradictory, type RecoveryPlan } from '../../operate/recovery/recovery-plan.ts';

export class RecoverApply extends BaseCommand {
  static override summary = 'Start a new cluster from the best surviving node.';

  static override description =
    prose`Only for a cluster that has permanently lost a majority. To see what would be lost, use raft recover plan.
The best node becomes the only member of a new cluster, with everything in its log. On a local cluster, the others
join it again without their data. All old data is kept in subdirectories. Nodes of the old cluster that come back are
refused.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> /var/lib/raft',
  ];

  static override strict = false;

  static override args = {
    nodes: Args.string({
      description: 'As for raft recover plan.',
      ignoreStdin: true,
    }),
  };

  static override flags = {
    force: Flags.boolean({
      description: 'Continue even if the surviving nodes are a majority, or committed entries would be lost.',
    }),
    ...dirFlags,
  };

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(RecoverApply);
    const { plan, cluster } = await loadRecoveryPlan(argv.map(String), flags.dir);
    if (plan.isMajority && !flags.force)
      throw new RaftError(
        'answered-no',
        'The surviving nodes are a majority, so no recovery is needed. Start them, and nothing is lost.',
        {
          suggestions: cluster === undefined ? [] : ['raft cluster start'],
        },
      );
    const [best] = plan.survivors;
    const planCommand = ['raft recover plan', ...argv.map((name) => quoteShellArg(String(name)))].join(' ');
    if (plan.repairable.length > 0 && !flags.force)
      throw new RaftError(
        'answered-no',
        'Nothing was changed, because a damaged log can be repaired without losing data.',
        {
          suggestions: [planCommand],
        },
      );
    if (best.damage !== undefined)
      throw new RaftError(
        'damaged',
        `The log of ${best.name} is damaged: ${best.damage}. Nothing was changed.`,
        {
          suggestions: [
            ...suggestSalvageCommands(best),
            'raft snapshot restore --help   # starts a new cluster from a backup',
          ],
        },
      );
    const loss = describeDataLoss(plan);
    if (loss !== undefined && !flags.force)
      throw new RaftError('answered-no', `${loss} Nothing was changed.`, {
        suggestions: [`${planCommand}   # shows what each node has`, 'Or continue without them: --force'],
      });
    if (cluster !== undefined) await requireStopped(cluster);
    // After an interrupted attempt, the other nodes already expect the new cluster id, so reuse it.
    const isRetry = cluster !== undefined && cluster.clusterId !== best.identity.clusterId;
    const clusterId = isRetry ? cluster.clusterId : randomUUID();
    const url = getSurvivorUrl(best);
    if (cluster !== undefined) await resetOtherNodes(cluster, best, clusterId);
    const oldDataDir = await recoverNode(best, url, clusterId);
    this.printResult(
      { startFrom: best.name, clusterId, safeThrough: String(plan.safeThrough), kept: oldDataDir },
      () =>
        [
          `${best.name} is the only member of a new cluster. Its old data is in ${oldDataDir}.`,
          ...suggestNextSteps(best, url, cluster).map((line) => this.makePasteable(line)),
        ].join('\n'),
    );
  }
}

/** Describes the committed entries that the new cluster would lack. Returns undefined if there are none. */
function describeDataLoss(plan: RecoveryPlan): string | undefined {
  const { survivors, safeThrough, committedThrough } = plan;
  const [{ name, lastIndex }] = survivors;
  if (isContradictory(plan))
    return `The logs contradict each other, so ${name} lacks entries that were committed.`;
  if (committedThrough <= safeThrough) return undefined;
  return `${name} ${lastIndex > safeThrough ? 'may lack' : 'lacks'} entries that were committed: ${safeThrough + 1n} to ${committedThrough}.`;
}

async function requireStopped({ nodes }: Cluster): Promise<void> {
  for (const node of nodes) {
    if ((await findNodeProcess(node)).state === 'stopped') continue;
    throw new RaftError('already-running', `${node.name} is running. Nothing was changed.`, {
      suggestions: ['Stop all nodes: raft cluster down'],
    });
  }
}

/** Moves the data of the local cluster's other nodes aside, and configures them to join the new cluster. */
async function resetOtherNodes(cluster: Cluster, { identity }: Survivor, clusterId: string): Promise<void> {
  await editCluster(cluster, async (before) => ({
    ...before,
    clusterId,
    nodes: before.nodes.map((node) =>
      node.id === identity.id ? node : { ...node, joins: 'voter', established: false },
    ),
  }));
  for (const { id, dataDir } of cluster.nodes)
    if (id !== identity.id && existsSync(dataDir)) await moveDataAside(dataDir, id);
}

function getSurvivorUrl({ identity, configuration }: Survivor): string {
  const members = [...(configuration?.voters ?? []), ...(configuration?.learners ?? []), ...identity.peers];
  const url = members.find(({ id }) => id === identity.id)?.url;
  if (typeof url === 'string') return url;
  throw new RaftError('configuration', `The address of node ${identity.id} is not known.`);
}

function suggestNextSteps(
  { directory }: Survivor,
  url: string,
  cluster: Cluster | undefined,
): readonly string[] {
  if (cluster !== undefined) return ['Next: raft cluster start'];
  return [
    `Start it as before: raft node run --data-dir ${quoteShellArg(directory)}`,
    `Then, for each other node, on its machine: raft node rejoin --data-dir DIR --server=${url}`,
    `If its disk is empty: ${suggestJoinCommand(url)}`,
  ];
}
