import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { keyTtlFlag, requestFlags } from '../../cli/flags/flags.ts';
import { keyArgument, parseAmount, sendKvCommand } from '../../cli/kv/kv.ts';
import { RaftError } from '../../lib/errors.ts';
import { formatUtcTime } from '../../lib/sys/format-time.ts';

const boundFlag = Flags.custom<number>({ helpValue: 'N', parse: async (text) => parseAmount(text) });

export class KvIncrement extends BaseCommand {
  static override summary = 'Add to the integer in a key, and print the result.';

  static override description =
    prose`A missing key counts as 0. An existing key keeps its deadline or lease. If the amount would raise it to above
--max, or lower it to below --min, its value stays and the exit code is 3.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> visits',
    '<%= config.bin %> <%= command.id %> stock -2 --min 0',
    '<%= config.bin %> <%= command.id %> requests/ann --max 100 --ttl 1m',
  ];

  static override args = {
    key: keyArgument,
    amount: optionalArgument('The amount, which may be negative. Default: 1.'),
  };

  static override flags = {
    max: boundFlag({ description: 'The highest result of a positive amount.' }),
    min: boundFlag({ description: 'The lowest result of a negative amount.' }),
    ttl: keyTtlFlag({ description: 'The TTL of the key, if it has neither a deadline nor a lease.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvIncrement);
    const [{ key }, { max, min, ttl: ttlMs }] = [args, flags];
    const by = parseAmount(args.amount ?? '1');
    const { response } = await this.sendWithInterruptNotice(() =>
      withClient(flags, (client) => sendKvCommand(client, { op: 'increment', key, by, max, min, ttlMs })),
    );
    const { incremented, count, expiresAtMs } = response;
    const bound = by < 0 && min !== undefined ? `below ${min}` : `above ${max}`;
    const expiry = expiresAtMs === undefined ? '' : ` It expires at ${formatUtcTime(expiresAtMs)}.`;
    if (!incremented)
      throw new RaftError('answered-no', `The key "${key}" was not incremented: it would be ${bound}.${expiry}`);
    this.printResult({ key, count, expiresAtMs }, () => String(count));
  }
}
