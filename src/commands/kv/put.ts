import * as Args from '@oclif/core/args';
import { BaseCommand } from '../../cli/base-command.ts';
import { withClient } from '../../cli/find-cluster.ts';
import { serverFlags, timeoutFlags } from '../../cli/flags.ts';
import { keyArgument, sendKv, valueFrom } from '../../cli/kv.ts';
import { onceFlag } from '../../cli/old-flags.ts';
import { prose } from '../../cli/prose.ts';
import { lineFor } from '../../cli/terminal.ts';

export class KvPut extends BaseCommand {
  static override summary = 'Set the value of a key.';

  static override description = prose`Returns once a majority of the voters has the write on disk.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> greeting hello',
    '<%= config.bin %> <%= command.id %> motd - < motd.txt',
  ];

  static override args = {
    key: keyArgument,
    value: Args.string({
      description: 'The value, or - to read it from standard input.',
      required: true,
      ignoreStdin: true,
    }),
  };

  static override flags = { ...onceFlag, ...serverFlags, ...timeoutFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvPut);
    const { key } = args;
    const value = await valueFrom(args.value);
    const { index } = await this.whileSent(() =>
      withClient(flags, (client) => sendKv(client, { op: 'put', key, value })),
    );
    this.printResult({ key, index }, () => `${lineFor(key)} was written at index ${index}`);
  }
}
