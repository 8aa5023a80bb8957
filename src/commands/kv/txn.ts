import { existsSync } from 'node:fs';
import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { HELP_SUGGESTION } from '../../cli/failure.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { keyTtlFlag, requestFlags } from '../../cli/flags/flags.ts';
import { paragraph, printWarning } from '../../cli/io/paragraph.ts';
import { isInputPiped, readFileOrStdin } from '../../cli/io/standard-input.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { suggestUndo } from '../../cli/kv/bulk-write.ts';
import { checkStarPrefix } from '../../cli/kv/kv.ts';
import {
  describeComparison,
  parseTransactionInput,
  throwIfStdinHasTransaction,
  transactionFlags,
} from '../../cli/kv/transaction-flags.ts';
import { applyTransaction } from '../../client/apply-transaction.ts';
import { createUsageError } from '../../lib/errors.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { hasLifetime } from '../../machines/kv/key-lifetime.ts';

/** So many changes come from a file or a script, and are hard to reverse by hand. */
const BULK_CHANGES_MIN = 10;

export class KvTxn extends BaseCommand {
  static override summary = 'Change several keys atomically, if all conditions hold.';

  static override description = prose`All changes share one log entry. The exit code is 3 if a condition does not hold.
Condition and change flags can be repeated. If a key contains "=", pass the transaction as JSON.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> --if ann=10 --if bob=0 --put ann=7 --put bob=3',
    '<%= config.bin %> <%= command.id %> --if-lock deploy=42 --put version=1.4 --delete pending',
    '<%= config.bin %> <%= command.id %> - < transaction.json',
  ];

  static override args = {
    file: optionalArgument(
      'A file with {"conditions":[…],"changes":[…]}, or - for standard input. Flags add to its contents.',
    ),
  };

  static override flags = {
    ...transactionFlags,
    ttl: keyTtlFlag({ description: 'The TTL for every key that the transaction puts, touches or creates.' }),
    'keep-ttl': Flags.boolean({
      description:
        'Keep the deadline or lease of each key that is put. A missing key gets --ttl, and without that the exit code is 3.',
    }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvTxn);
    const { file } = args;
    if (file?.includes('=') && !existsSync(file))
      throw createUsageError(`"${file}" needs a flag of its own, such as --put.`);
    if (file === undefined) throwIfStdinHasTransaction();
    const fileTransaction = file === undefined ? undefined : parseTransactionInput(await readFileOrStdin(file));
    const conditions = [
      fileTransaction?.conditions,
      flags.if,
      flags['if-index'],
      flags['if-exists'],
      flags['if-absent'],
      flags['if-lock'],
    ].flatMap((each) => each ?? []);
    for (const text of [...(flags.if ?? []), ...(flags['if-index'] ?? [])].map(describeComparison))
      if (text !== undefined) printWarning(text);
    const changes = [
      fileTransaction?.changes,
      flags.put,
      flags.delete,
      flags.increment,
      flags.touch,
      flags['delete-prefix'],
    ].flatMap((each) => each ?? []);
    if (conditions.length + changes.length === 0)
      throw createUsageError('Pass --put, --delete or a condition.', [HELP_SUGGESTION]);
    if (file === undefined && isInputPiped())
      this.note('Standard input was ignored. To read a transaction from it, add "-".');
    const transaction = {
      conditions,
      changes: changes.map((change) =>
        flags['keep-ttl'] && change.op === 'put' && !hasLifetime(change) ? { keepTtl: true, ...change } : change,
      ),
      ttlMs: flags.ttl ?? fileTransaction?.ttlMs,
      lease: fileTransaction?.lease,
    };
    if (flags.touch && transaction.ttlMs === undefined) throw createUsageError('--touch needs --ttl.');
    const { index, results, credentials } = await this.sendWithInterruptNotice(() =>
      withClient(flags, async (client, credentials) => {
        for (const change of changes) if (change.op === 'deletePrefix') await checkStarPrefix(client, change.prefix);
        return { ...(await applyTransaction(client, transaction)), credentials };
      }),
    );
    for (const [position, change] of changes.entries()) {
      if (change.op === 'increment') this.print(`${escapeLineIfTty(change.key)} is ${results?.[position]}`);
      if (change.op === 'touch' && results?.[position] === 0)
        this.print(`${escapeLineIfTty(change.key)} does not exist`);
      if (change.op === 'deletePrefix')
        this.print(`Deleted ${pluralize(results?.[position] ?? 0, 'key')} under ${escapeLineIfTty(change.prefix)}`);
    }
    this.printResult({ index, results }, () =>
      changes.length === 0
        ? paragraph(`All conditions hold at index ${index}. Nothing was changed.`)
        : `The transaction was applied at index ${index}`,
    );
    const isBulk = changes.length >= BULK_CHANGES_MIN;
    if (isBulk || changes.some(({ op }, position) => op === 'deletePrefix' && results?.[position]))
      this.note(suggestUndo(index, credentials));
  }
}
