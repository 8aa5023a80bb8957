import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { findCluster } from '../../cli/cluster/find-cluster.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { leaseTtlFlag, longDurationFlag, serverFlags } from '../../cli/flags/flags.ts';
import { paragraph } from '../../cli/io/paragraph.ts';
import { formatDuration } from '../../lib/text/format.ts';
import { escapeLineBreaks } from '../../lib/text/terminal-escape.ts';
import { releaseStopReservations, requestStopPermit } from '../../operate/stop-permit.ts';

export class NodeMayStop extends BaseCommand {
  static override summary = 'Check whether a node can be stopped without losing quorum.';

  static override description =
    prose`The exit code is 0 if enough healthy voters would remain to form a majority, and 3 if not. With --reserve,
later checks count this node as down, so that two operators cannot each stop a node when only one can be spared. A
reservation lasts until the node has restarted and caught up, or until it expires. Reservations require the key-value
store.`;

  static override usage = [
    'node may-stop NODE [--reserve TIME [--share]] [--wait TIME]',
    'node may-stop NODE --release',
  ];

  static override examples = [
    '<%= config.bin %> <%= command.id %> node2',
    '<%= config.bin %> <%= command.id %> node2 --reserve 10m --wait 5m',
  ];

  static override args = { node: requiredArgument('The node (name, ID, address or "leader").') };

  static override flags = {
    reserve: leaseTtlFlag({
      description: 'Reserve this node so that you can stop it safely. The reservation expires after this time.',
    }),
    share: Flags.boolean({
      description: 'With --reserve: succeed even if this node is already reserved.',
      dependsOn: ['reserve'],
    }),
    wait: longDurationFlag({ description: 'Wait up to this long for the node to be safe to stop.' }),
    release: Flags.boolean({
      description: "Release this node's reservations, including shared ones.",
      exclusive: ['reserve', 'wait'],
    }),
    ...serverFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NodeMayStop);
    const targetCluster = await findCluster(
      { ...flags, mayBeStopHook: true },
      flags.release || flags.reserve !== undefined ? 'change' : 'read',
    );
    if (flags.release) {
      const releaseResult = await releaseStopReservations(targetCluster, args.node);
      const wasReserved = releaseResult.index !== null;
      return this.printResult(releaseResult, () =>
        escapeLineBreaks(`${releaseResult.name} ${wasReserved ? 'is no longer' : 'was not'} reserved.`),
      );
    }
    const permit = await requestStopPermit(targetCluster, args.node, {
      reserveMs: flags.reserve,
      waitMs: flags.wait,
      canShareWith: () => flags.share,
      onWait: (reason) => this.noteText(escapeLineBreaks(`Waiting: ${reason}`)),
    });
    const reservationNote =
      flags.reserve === undefined
        ? ''
        : ` The node is reserved for ${formatDuration(flags.reserve)}, or until it has restarted.`;
    this.printResult(permit, () =>
      paragraph(escapeLineBreaks(`${permit.name} may stop: the other voters have a quorum.${reservationNote}`)),
    );
  }
}
