import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient, withReader } from '../../cli/cluster/find-cluster.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { printWarning } from '../../cli/io/paragraph.ts';
import { BulkWrite } from '../../cli/kv/bulk-write.ts';
import { countExistingKeys, fetchCapacity, fitIntoStore } from '../../cli/kv/import-capacity.ts';
import { FORMATS } from '../../cli/kv/import-items.ts';
import { planImport } from '../../cli/kv/import-plan.ts';
import { readJsonDocuments } from '../../cli/kv/json-documents.ts';
import { describeSkippedKeys } from '../../cli/kv/kv.ts';
import { countChangeBytes, requireAbsence } from '../../client/batch-writer.ts';
import { createUsageError, RaftError } from '../../lib/errors.ts';
import { SNAPSHOT_LOG_BYTES_MIN, TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { requireAccess } from '../../machines/kv/scope.ts';
import type { Caller } from '../../net/tls/roles.ts';
import type { Put } from '../../raft/model/transaction.ts';

export class KvImport extends BaseCommand {
  static override summary = 'Import keys that were exported from raft, etcd or Consul.';

  static override description =
    prose`Checks the whole file and the store's capacity before it writes. Keys keep their deadlines. Skips and names
those that have expired, or were exported with a lease. Up to ${TRANSACTION_ITEMS_MAX} keys are written atomically, if their transaction fits in 1 MiB.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> keys.json --dry-run',
    '<%= config.bin %> <%= command.id %> - --if-absent < keys.json',
  ];

  static override args = {
    file: requiredArgument(
      'The output of "raft kv list --json", "raft log state --json", "etcdctl get -w json" or "consul kv export", or - for standard input.',
    ),
  };

  static override flags = {
    'dry-run': Flags.boolean({ description: 'Check the file, and count its keys and those that it would replace.' }),
    'if-absent': Flags.boolean({ description: 'Keep existing keys instead of overwriting them.' }),
    yes: Flags.boolean({ description: 'Replace existing keys even if the import is too large to be undone.' }),
    format: Flags.option({
      description: 'Override the detected format: raft is text, consul has base64 values, and etcd also base64 keys.',
      options: ['raft', 'etcd', 'consul'] as const,
    })(),
    force: Flags.boolean({
      description: 'Accept an input without keys, and an etcd export that is incomplete or has only empty values.',
    }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvImport);
    const { 'dry-run': isDryRun = false, 'if-absent': ifAbsent = false } = flags;
    const options = { format: flags.format, isForced: flags.force, ifAbsent };
    const { puts, leased, expired, duplicates, formats, warnings } = planImport(
      await readJsonDocuments(args.file),
      options,
    );
    for (const format of formats) this.noteText(`Format: ${format} (${FORMATS[format].encoding}).`);
    for (const warning of warnings) printWarning(warning);
    const write = new BulkWrite('Imported', ifAbsent ? requireAbsence : undefined);
    let replaced: number | undefined;
    const send = () =>
      withClient(flags, async (client, credentials, servers) => {
        if (puts.size === 0) return;
        write.credentials = credentials;
        requireKeysInScope(credentials?.identity.caller, puts.keys());
        const capacity = await fetchCapacity(client, servers, credentials);
        if (capacity === undefined) printWarning("Cannot read the store's capacity, so the import may fill it.");
        const ordered = capacity ? await fitIntoStore(client, puts, { ...capacity, ifAbsent }) : puts.values();
        replaced = ifAbsent ? 0 : await countExistingKeys(client, puts).catch(warnOfUnknownCount);
        if (replaced !== 0 && !flags.yes) requireUndoable(puts, replaced);
        if (replaced) this.note(`Replacing ${pluralize(replaced, 'existing key')}.`);
        await write.sendChanges(client, ordered, puts.size);
      });
    if (!isDryRun) await this.sendWithInterruptNotice(send, write.describeInterruption);
    else
      replaced = ifAbsent
        ? 0
        : await withReader(flags, (client) => countExistingKeys(client, puts)).catch(warnOfUnknownCount);
    if (isDryRun && replaced) this.print(`It would replace ${pluralize(replaced, 'existing key')}.`);
    for (const line of [...describeSkippedKeys(leased, 'lease'), ...describeSkippedKeys(expired, 'expired')])
      this.print(line);
    const existing = ifAbsent && !isDryRun ? write.skippedKeys.length : undefined;
    if (existing) this.print(`Kept ${pluralize(existing, 'existing key')}.`);
    const keys = puts.size - write.skippedKeys.length;
    const verb = isDryRun ? `Without --dry-run, this imports${ifAbsent ? ' up to' : ''}` : 'Imported';
    this.printResult(
      {
        keys,
        skipped: leased.length + expired.length,
        leased,
        expired,
        duplicates,
        existing,
        replaced,
        dryRun: isDryRun,
        ...write.indexes,
      },
      () => `${verb} ${pluralize(keys, 'key')}.`,
    );
    this.note(write.suggestUndo());
  }
}

function warnOfUnknownCount(error: unknown): undefined {
  if (!(error instanceof RaftError)) throw error;
  printWarning(`Cannot count the keys that the import replaces. ${error.message}`);
  return undefined;
}

/** The undo needs the log from before the import, and nodes may compact that once the log has grown this much. */
function requireUndoable(puts: ReadonlyMap<string, Put>, replaced: number | undefined): void {
  if (puts.values().reduce((bytes, put) => bytes + countChangeBytes(put), 0) < SNAPSHOT_LOG_BYTES_MIN) return;
  const risk = replaced === undefined ? 'may replace keys' : `replaces ${pluralize(replaced, 'existing key')}`;
  throw createUsageError(`This import ${risk}, and is too large to be undone. Nothing was imported.`, [
    'To keep those keys, add --if-absent.',
    'To replace them, export them first, and add --yes.',
  ]);
}

/** The cluster would refuse such a key only after the transactions before it have been written. */
function requireKeysInScope(caller: Caller | undefined, keys: Iterable<string>): void {
  if (caller?.scope === undefined) return;
  const { name, scope } = caller;
  for (const key of keys) requireAccess({ name, scope }, { mode: 'write', type: 'key', name: key });
}
