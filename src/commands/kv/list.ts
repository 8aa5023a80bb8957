import * as Args from '@oclif/core/args';
import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { integerFlag, serverFlags, timeoutFlags } from '../../cli/flags/flags.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { type KvListItem, listKvItems } from '../../client/kv-list.ts';

export class KvList extends BaseCommand {
  static override summary = 'List keys and their values in order.';

  static override description =
    prose`Prints one key per line, with a tab before its value. A long list is not a snapshot: it can include writes that happen
while it is read.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> user/ --limit 10',
    '<%= config.bin %> <%= command.id %> --json | head -1',
  ];

  static override args = {
    prefix: Args.string({ description: 'List only keys with this prefix.', ignoreStdin: true }),
  };

  static override flags = {
    limit: integerFlag({
      min: 1,
      max: Number.MAX_SAFE_INTEGER,
      description: 'List at most this many keys.',
      helpValue: 'N',
    }),
    stale: Flags.boolean({ description: 'Read from any node. The values may be outdated.' }),
    ...serverFlags,
    ...timeoutFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvList);
    const consistency = flags.stale ? 'stale' : 'linearizable';
    await withClient(flags, async (client) => {
      for await (const item of listKvItems(client, { prefix: args.prefix ?? '', limit: flags.limit, consistency }))
        await this.#printItem(item);
    });
  }

  async #printItem(item: KvListItem): Promise<void> {
    if (this.jsonEnabled()) await this.writeJson(item);
    else await this.write(`${escapeLineIfTty(item.key)}\t${escapeLineIfTty(item.value)}\n`);
  }
}
