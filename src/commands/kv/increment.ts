import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { leaseTtlFlag, requestFlags } from '../../cli/flags/flags.ts';
import { keyArgument, parseAmount } from '../../cli/kv/kv.ts';
import { RaftError } from '../../lib/errors.ts';

export class KvIncrement extends BaseCommand {
  static override summary = 'Add to the integer in a key, and print the result.';

  static override description =
    prose`A missing key counts as 0. An existing key keeps its deadline or lease. If the result would be above --max,
nothing changes and the exit code is 3.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> visits',
    '<%= config.bin %> <%= command.id %> stock -2',
    '<%= config.bin %> <%= command.id %> requests/ann --max 100 --ttl 1m',
  ];

  static override args = {
    key: keyArgument,
    amount: optionalArgument('The amount, which may be negative. Default: 1.'),
  };

  static override flags = {
    max: Flags.custom<number>({ parse: async (text) => parseAmount(text) })({
      description: 'The highest allowed result.',
      helpValue: 'N',
    }),
    ttl: leaseTtlFlag({ description: 'The TTL of the key, if this command creates it.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvIncrement);
    const [{ key }, { max, ttl: ttlMs }] = [args, flags];
    const amount = parseAmount(args.amount ?? '1');
    const count = await this.sendWithInterruptNotice(() =>
      withClient(flags, (client) => client.increment(key, amount, { max, ttlMs })),
    );
    if (count === undefined)
      throw new RaftError('answered-no', `Nothing was changed: the key "${key}" would be above ${max}.`);
    this.printResult({ key, count }, () => String(count));
  }
}
