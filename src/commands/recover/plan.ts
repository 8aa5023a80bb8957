import {
  loadRecoveryPlan,
  renderRecoveryPlan,
  suggestRecoveryCommands,
  toRecoveryPlanJson,
} from '../../cli/backup/recovery.ts';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { createMachineFlag } from '../../cli/flags/machine-flag.ts';

export class RecoverPlan extends BaseCommand {
  static override summary = 'Show what survived the loss of a quorum, and which node to recover from.';

  static override description =
    prose`Compares the data directories of the surviving nodes, or copies of them from other machines. Shows which one
has the newest entry, up to which entry nothing can be missing, and how the logs differ. Changes nothing.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> ./from-host-a ./from-host-b',
  ];

  static override strict = false;

  static override args = {
    nodes: optionalArgument(
      'Data directories, or nodes of the local cluster. Default: all of its nodes that have data.',
    ),
  };

  static override flags = {
    machine: createMachineFlag('The file of your own state machine, for the commands that are printed.'),
    ...dirFlags,
  };

  async run(): Promise<void> {
    const { argv, flags } = await this.parse(RecoverPlan);
    const nodesOrDirs = argv.map(String);
    const loadedPlan = await loadRecoveryPlan(nodesOrDirs, flags.dir, flags.machine);
    const { plan } = loadedPlan;
    const nextCommands = suggestRecoveryCommands(loadedPlan, nodesOrDirs);
    this.printResult(toRecoveryPlanJson(plan), () =>
      [
        renderRecoveryPlan(plan, flags.machine),
        ...(nextCommands.length > 0
          ? ['', 'Next:', ...nextCommands.map((line) => `  ${this.rewriteSuggestedCommands(line)}`)]
          : []),
      ].join('\n'),
    );
  }
}
