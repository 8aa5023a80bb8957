import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { BulkWrite } from '../../cli/kv/bulk-write.ts';
import { planImport } from '../../cli/kv/import-plan.ts';
import { readJsonDocuments } from '../../cli/kv/json-documents.ts';
import { TRANSACTION_ITEMS_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import type { Caller } from '../../net/tls/roles.ts';
import { requireAccess } from '../../raft/kv/scope.ts';

export class KvImport extends BaseCommand {
  static override summary = 'Import keys that were exported from raft, etcd or Consul.';

  static override description =
    prose`Checks the whole file before it writes. Overwrites existing keys, and skips keys that were exported with a
lease. Up to ${TRANSACTION_ITEMS_MAX} keys are written atomically, if their transaction fits in 1 MiB.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> keys.json --dry-run',
    '<%= config.bin %> <%= command.id %> - < keys.json',
  ];

  static override args = {
    file: requiredArgument(
      'The output of "raft kv list --json", "etcdctl get -w json" or "consul kv export", or - for standard input.',
    ),
  };

  static override flags = {
    'dry-run': Flags.boolean({ description: 'Check the file and count its keys, without contacting the cluster.' }),
    force: Flags.boolean({ description: 'Import an etcd export even if it is incomplete or has only empty values.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvImport);
    const { 'dry-run': isDryRun = false } = flags;
    const { puts, skipped, duplicates, flagged } = planImport(await readJsonDocuments(args.file), flags.force);
    if (duplicates > 0)
      this.note(`Warning: The file has ${pluralize(duplicates, 'duplicate key')}. The last value wins.`);
    if (flagged > 0) this.note(`Warning: The Consul flags of ${pluralize(flagged, 'key')} are not imported.`);
    const write = new BulkWrite('Imported');
    const send = () =>
      withClient(flags, (client, credentials) => {
        requireKeysInScope(credentials?.identity.caller, puts.keys());
        return write.send(client, puts.values(), puts.size);
      });
    if (!isDryRun) await this.sendWithInterruptNotice(send, write.describeInterruption);
    if (skipped > 0) this.print(`Skipped ${pluralize(skipped, 'key')} with a lease.`);
    this.printResult(
      { keys: puts.size, skipped, duplicates, dryRun: isDryRun, index: write.index },
      () => `${isDryRun ? 'Without --dry-run, this imports' : 'Imported'} ${pluralize(puts.size, 'key')}.`,
    );
  }
}

/** The cluster would refuse such a key only after the transactions before it have been written. */
function requireKeysInScope(caller: Caller | undefined, keys: Iterable<string>): void {
  if (caller?.scope === undefined) return;
  const { name, scope } = caller;
  for (const key of keys) requireAccess({ name, scope }, { mode: 'write', type: 'key', name: key });
}
