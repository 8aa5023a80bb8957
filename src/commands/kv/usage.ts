import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withReader } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import type { Output } from '../../cli/io/output.ts';
import { alignRight, table } from '../../cli/io/table.ts';
import { checkStarPrefix } from '../../cli/kv/kv.ts';
import { readUsage, type Usage } from '../../client/kv-usage.ts';
import { formatBytes, groupDigits } from '../../lib/text/format.ts';
import { pluralizeNoun } from '../../lib/text/pluralize.ts';
import type { UsageSum } from '../../machines/kv/protocol.ts';

export class KvUsage extends BaseCommand {
  static override summary = 'Show which prefixes fill the store.';

  static override description =
    prose`Groups the keys up to their next / or :, and prints the 1,000 largest groups. A size is the estimated memory,
which counts toward the store's limit. The keys are read in steps from any node, so recent writes may be missing.`;

  static override examples = ['<%= config.bin %> <%= command.id %>', '<%= config.bin %> <%= command.id %> sessions/'];

  static override args = { prefix: optionalArgument('Count only keys with this prefix.') };

  static override flags = { ...requestFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvUsage);
    const prefix = args.prefix ?? '';
    await withReader(flags, async (client) => {
      for await (const { isComplete, ...usage } of readUsage(client, prefix))
        if (isComplete) this.printResult(usage, () => renderUsage(usage));
      await checkStarPrefix(client, prefix);
    });
  }
}

function renderUsage({ rows, rest, total }: Omit<Usage, 'isComplete'>): Output {
  const toCells = ({ bytes, keys, expiring }: UsageSum, name: string) => [
    formatBytes(bytes, 'binary'),
    groupDigits(keys),
    groupDigits(expiring),
    name,
  ];
  const cells = rows.map((row) => toCells(row, row.name));
  if (rest.rows > 0) cells.push(toCells(rest, `(${groupDigits(rest.rows)} more)`));
  return [
    rows.length > 0 ? table([...alignRight('size', 'keys', 'expiring'), { title: 'name' }], cells) : undefined,
    `Total: ${formatBytes(total.bytes, 'binary')} in ${groupDigits(total.keys)} ${pluralizeNoun(total.keys, 'key')}.`,
  ];
}
