import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { HELP_SUGGESTION } from '../../cli/failure.ts';
import { optionalArgument, requiredArgument } from '../../cli/flags/arguments.ts';
import { keyTtlFlag, requestFlags } from '../../cli/flags/flags.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { compareAndSwap } from '../../cli/kv/compare-and-swap.ts';
import { keyArgument, readValueArgument } from '../../cli/kv/kv.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';

export class KvCas extends BaseCommand {
  static override summary = 'Set a key if it has the expected value (compare-and-swap).';

  static override description =
    prose`If the condition does not hold, nothing changes and the exit code is 3. The key keeps its deadline, unless you
pass --ttl. A key of a lease is taken off it.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> greeting hello goodbye',
    '<%= config.bin %> <%= command.id %> --absent lock mine',
  ];

  static override args = {
    key: keyArgument,
    expected: requiredArgument('The expected value. Omit it if you pass --absent.'),
    value: optionalArgument('The new value, or - to read it from standard input.'),
  };

  static override flags = {
    absent: Flags.boolean({ description: 'Set the key only if it does not exist.' }),
    ttl: keyTtlFlag({ description: 'Expire the key after this time.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvCas);
    const { key } = args;
    const expectsAbsent = flags.absent === true;
    if (expectsAbsent !== (args.value === undefined))
      throw createUsageError('Give KEY EXPECTED VALUE, or --absent KEY VALUE.', [HELP_SUGGESTION]);
    const expectedValue = expectsAbsent ? null : args.expected;
    // With `--absent` there are only two arguments, so the new value arrives in `args.expected`.
    const value = await readValueArgument(args.value ?? args.expected);
    const result = await this.sendWithInterruptNotice(() =>
      withClient(flags, (client) => compareAndSwap(client, { key, expect: expectedValue, value }, flags.ttl)),
    );
    if (!result.swapped) {
      const current = result.value === undefined ? 'does not exist' : this.#describeValue(result.value, expectsAbsent);
      throw new RaftError('answered-no', `Nothing was changed: the key "${key}" ${current}.`);
    }
    const { index } = result;
    this.printResult({ key, index }, () => `${escapeLineIfTty(key)} was written at index ${index}`);
  }

  /** The stored value may be a secret, and other output often ends up in a CI log. */
  #describeValue(value: string, expectsAbsent: boolean): string {
    if (process.stderr.isTTY && !this.jsonEnabled()) return `is ${JSON.stringify(value)}`;
    return expectsAbsent ? 'exists' : 'has another value';
  }
}
