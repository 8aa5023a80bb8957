import * as Flags from '@oclif/core/flags';
import { prose } from '../../cli/base-command.ts';
import { renderClusterTable } from '../../cli/cluster/cluster-rows.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { countFlag, dirFlags } from '../../cli/flags/flags.ts';
import { MembershipCommand } from '../../cli/members/membership-command.ts';
import { requireLoadableMachine } from '../../cli/node/machine-checks.ts';
import { createUsageError } from '../../lib/errors.ts';
import { MEMBERS_MAX, MEMBERSHIP_CHANGE_TIMEOUT_MS } from '../../lib/limits.ts';
import { markEstablished, requireCluster } from '../../operate/local/cluster-file.ts';
import type { ClusterNode } from '../../operate/local/cluster-format.ts';
import { readLocalClusterStatus } from '../../operate/local/cluster-status.ts';
import { joinNode } from '../../operate/local/join-node.ts';
import { toTargetCluster } from '../../operate/target-cluster.ts';

export class ClusterAdd extends MembershipCommand {
  static override summary = 'Add nodes to a running local cluster.';

  static override description =
    prose`Creates nodes, starts them in the background, and returns once they are members. If raft cluster up is running
in another terminal, it shows their output and stops them with the others.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> -n 2',
    '<%= config.bin %> <%= command.id %> reader --learner',
  ];

  static override args = {
    name: optionalArgument('Name of the node. Default: the next name in sequence, such as node6 after node5.'),
  };

  static override flags = {
    nodes: countFlag({ char: 'n', max: MEMBERS_MAX, description: 'Number of nodes. Default: 1.' }),
    learner: Flags.boolean({ description: 'Add them as learners, which replicate the log but do not vote.' }),
    ...dirFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ClusterAdd);
    if (args.name !== undefined && flags.nodes !== undefined) throw createUsageError('Give a NAME or -n, not both.');
    // Record which nodes already have data, so that an empty data directory is later recognized as data loss.
    const cluster = await markEstablished(await requireCluster(flags.dir));
    await requireLoadableMachine(cluster);
    const memberKind = flags.learner ? 'learner' : 'voter';
    const addedNodes: ClusterNode[] = [];
    const { withProgress } = this;
    const options = {
      name: args.name,
      joins: memberKind,
      onOldDataMoved: (path: string) => this.note(`The data of the removed ${args.name} is now in ${path}.`),
      withProgress,
      timeoutMs: MEMBERSHIP_CHANGE_TIMEOUT_MS,
    } as const;
    for (let remaining = flags.nodes ?? 1; remaining > 0; remaining--) {
      // Reload the cluster, so that it includes the node added in the previous iteration.
      addedNodes.push(await joinNode(await requireCluster(cluster.dir), options));
    }
    const status = await readLocalClusterStatus(cluster, addedNodes);
    this.printResult(status, () =>
      renderClusterTable(status, new Map(addedNodes.map(({ id }) => [id, memberKind])), 'membership'),
    );
    if (!flags.learner) await this.noteFaultTolerance(toTargetCluster(cluster));
  }
}
