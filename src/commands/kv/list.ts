import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { countFlag, requestFlags } from '../../cli/flags/flags.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { createLineBreakWarner } from '../../cli/kv/line-breaks.ts';
import { spillKeys, spillPages } from '../../cli/kv/spill-pages.ts';
import { readKvListing } from '../../client/kv-list.ts';
import { createUsageError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';
import type { KvListItem } from '../../machines/kv/protocol.ts';

export class KvList extends BaseCommand {
  static override summary = 'List keys and their values, sorted by key.';

  static override description =
    prose`Prints each key, a tab and its value, which can have several lines. The list is one state of the store, even if
it is written to meanwhile.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> user/ --limit 10',
    '<%= config.bin %> <%= command.id %> --json | head -1',
  ];

  static override args = { prefix: optionalArgument('List only keys with this prefix.') };

  static override flags = {
    prefix: Flags.string({ description: 'Same as the PREFIX argument.', helpValue: 'PREFIX' }),
    keys: Flags.boolean({ description: 'Print only the keys.' }),
    expiry: Flags.boolean({ description: 'Print after each key when it expires: a UTC time, "lease" or "never".' }),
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
    const { pages } = await withReader(flags, (client) =>
      readKvListing(client, { prefix, limit: flags.limit, consistency }, flags.keys ? spillKeys : spillPages),
    );
    for await (const page of pages)
      for (const item of page) {
        const { key, value, expiresAtMs, lease } = item;
        const fields = [key, ...(flags.expiry ? [formatExpiry(item)] : []), ...(flags.keys ? [] : [value])];
        const json = flags.keys ? { key, ...(flags.expiry && { expiresAtMs, lease }) } : item;
        await this.writeResult(json, () => fields.map((text) => escapeLineIfTty(text)).join('\t'));
        warnOfLineBreak(key, fields);
      }
  }
}

function formatExpiry({ expiresAtMs, lease }: KvListItem): string {
  if (expiresAtMs !== undefined) return formatUtcTime(expiresAtMs);
  return lease === undefined ? 'never' : 'lease';
}
