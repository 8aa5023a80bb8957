import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { countFlag, requestFlags } from '../../cli/flags/flags.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { createLineBreakWarner } from '../../cli/kv/line-breaks.ts';
import { listKvItems } from '../../client/kv-list.ts';
import { createUsageError } from '../../lib/errors.ts';

export class KvList extends BaseCommand {
  static override summary = 'List keys and their values, sorted by key.';

  static override description =
    prose`Prints each key, a tab and its value, which can have several lines. A long list is read in pages, so it can
include writes made while the command runs.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> user/ --limit 10',
    '<%= config.bin %> <%= command.id %> --json | head -1',
  ];

  static override args = { prefix: optionalArgument('List only keys with this prefix.') };

  static override flags = {
    prefix: Flags.string({ description: 'Same as the PREFIX argument.', helpValue: 'PREFIX' }),
    keys: Flags.boolean({ description: 'Print only the keys.' }),
    limit: countFlag({ description: 'List at most this many keys.' }),
    stale: Flags.boolean({ description: 'Read from any node. The values may be stale.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvList);
    if (args.prefix !== undefined && flags.prefix !== undefined)
      throw createUsageError('Give PREFIX or --prefix, not both.');
    const prefix = args.prefix ?? flags.prefix ?? '';
    const consistency = flags.stale ? 'stale' : 'linearizable';
    const advice = `For one line per key, use ${flags.keys ? '' : '--keys or '}--json.`;
    const warnOfLineBreak = createLineBreakWarner(this.jsonEnabled(), advice);
    await withReader(flags, async (client) => {
      for await (const item of listKvItems(client, { prefix, limit: flags.limit, consistency })) {
        const fields = flags.keys ? [item.key] : [item.key, item.value];
        await this.writeResult(flags.keys ? { key: item.key } : item, () =>
          fields.map((text) => escapeLineIfTty(text)).join('\t'),
        );
        warnOfLineBreak(item.key, fields);
      }
    });
  }
}
