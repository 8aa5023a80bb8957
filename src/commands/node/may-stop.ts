import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { leaseTtlFlag, longDurationFlag, serverFlags } from '../../cli/flags/flags.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { releaseStopReservations, requestStopPermit } from '../../operate/stop-permit.ts';

export class NodeMayStop extends BaseCommand {
  static override summary = 'Check whether the cluster keeps its quorum without a node.';

  static override description =
    prose`The exit code is 0 if the other voters that are up, caught up and not reserved are a majority, and otherwise
3. With --reserve, later checks count this node as down, so that two operators cannot both stop the last spare node. A
reservation lasts until the node has restarted and caught up, or until it expires.`;

  static override usage = [
    'node may-stop NODE [--reserve TIME [--share]] [--wait TIME]',
    'node may-stop NODE --release',
  ];

  static override examples = [
    '<%= config.bin %> <%= command.id %> node2',
    '<%= config.bin %> <%= command.id %> node2 --reserve 10m --wait 5m',
  ];

  static override args = { node: requiredArgument('The name, ID or address of the node.') };

  static override flags = {
    reserve: leaseTtlFlag({ description: 'Reserve the stop for this long.' }),
    share: Flags.boolean({
      description: 'With --reserve: go ahead even if this node is already reserved.',
      dependsOn: ['reserve'],
    }),
    wait: longDurationFlag({ description: 'Wait this long until the node may stop.' }),
    release: Flags.boolean({ description: 'Release the reservation of the node.', exclusive: ['reserve', 'wait'] }),
    ...serverFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NodeMayStop);
    const targetCluster = await findCluster(flags);
    if (flags.release) {
      const releaseResult = await releaseStopReservations(targetCluster, args.node);
      const wasReserved = releaseResult.index !== null;
      return this.printResult(releaseResult, () =>
        escapeLineIfTty(`${releaseResult.name} ${wasReserved ? 'is no longer' : 'was not'} reserved.`),
      );
    }
    const permit = await requestStopPermit(targetCluster, args.node, {
      reserveMs: flags.reserve,
      waitMs: flags.wait,
      canShareWith: () => flags.share,
      onWait: (reason) => this.note(escapeLineIfTty(`Waiting: ${reason}`, process.stderr)),
    });
    const reservationNote =
      flags.reserve === undefined ? '' : ` It is reserved for ${formatDuration(flags.reserve)}, or until it is back.`;
    this.printResult(permit, () =>
      escapeLineIfTty(`${permit.name} may stop: the others are a majority.${reservationNote}`),
    );
  }
}
