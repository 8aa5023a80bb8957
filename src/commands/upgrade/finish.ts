import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { paragraph } from '../../cli/io/paragraph.ts';

export class UpgradeFinish extends BaseCommand {
  static override summary = 'Enable new features. Upgrade all nodes, backups and log tools first.';

  static override description =
    prose`Until you run this, you can roll back to the old version. Once new features are enabled, older versions cannot
read the data. The exit code is 78 if there are features to enable and a member is not running the new version. This
also migrates your own state machine to its newest version; if that fails, the state is unchanged and the exit code is 2.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --server http://10.0.0.1:7600',
  ];

  static override flags = requestFlags;

  async run(): Promise<void> {
    const { flags } = await this.parse(UpgradeFinish);
    const result = await withClient(flags, (client) => client.finishUpgrade());
    const { isRaised, machineVersion } = result;
    const text = isRaised
      ? 'The upgrade is finished. Older versions can no longer run in this cluster.'
      : "Nothing to finish: all features of the nodes' version are enabled.";
    const versionText = machineVersion === undefined ? '' : ` The state machine is at version ${machineVersion}.`;
    this.printResult(result, () => paragraph(text + versionText));
    if (isRaised)
      this.note(
        'If you did not upgrade backups and log tools first, do so now: an older backup can stop, and older log tools can show a wrong state.',
      );
  }
}
