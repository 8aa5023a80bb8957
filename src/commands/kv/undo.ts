import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { withClient } from '../../cli/cluster/find-cluster.ts';
import { requiredArgument } from '../../cli/flags/arguments.ts';
import { requestFlags } from '../../cli/flags/flags.ts';
import { parseRange } from '../../cli/flags/parse-values.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { BulkWrite } from '../../cli/kv/bulk-write.ts';
import { describeSkippedKeys } from '../../cli/kv/kv.ts';
import { chooseRemoteLog } from '../../cli/log/remote-log.ts';
import { createNotKvStoreError } from '../../client/kv-response.ts';
import { NewerVersionError } from '../../inspect/log/replay/replay.ts';
import { planUndo } from '../../inspect/tools/history/plan-undo.ts';
import { requirePresent } from '../../lib/assert.ts';
import { RaftError } from '../../lib/errors.ts';
import { INDEX_MAX } from '../../lib/limits.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { WrongMachineError } from '../../raft/model/machine-name.ts';

export class KvUndo extends BaseCommand {
  static override summary = 'Put back the keys that an earlier command has changed.';

  static override description =
    prose`Restores the old values and deadlines from the log, and deletes the keys that were new. Skips and names the keys
that have changed since, or that had a lease. A range covers only the entries from the client that wrote its first one.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> 14',
    '<%= config.bin %> <%= command.id %> 14..31 --dry-run',
  ];

  static override args = {
    entries: requiredArgument('A log index, FIRST..LAST, or FIRST.. for a range without an end.'),
  };

  static override flags = {
    'dry-run': Flags.boolean({ description: 'List the keys without changing them.' }),
    ...requestFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(KvUndo);
    const { 'dry-run': isDryRun = false } = flags;
    const [first, last] = parseRange(args.entries.replace(/\.\.$/, `..${INDEX_MAX}`), { min: 1, max: INDEX_MAX });
    const log = await chooseRemoteLog(undefined, { command: 'kv undo', flags, replay: 'history' }, this.noteText);
    const { location, writerStatus } = await log.stage();
    const range = [first, last === INDEX_MAX ? Infinity : last] as const;
    const { changes, conditions, skipped } = await planUndo(location, range, { writerStatus, nowMs: Date.now() }).catch(
      explainPlanError,
    );
    const write = new BulkWrite('Restored', (key) => requirePresent(conditions.get(key), 'a condition'));
    if (isDryRun) for (const { op, key } of changes) this.print(`${op} ${escapeLineIfTty(key)}`);
    else
      await this.sendWithInterruptNotice(
        () => withClient(flags, (client) => write.sendChanges(client, changes, changes.length)),
        write.describeInterruption,
      );
    const changed = [...skipped.changed, ...write.skippedKeys];
    for (const key of changed) this.print(`Skipped ${escapeLineIfTty(key)}, which has changed since.`);
    this.print([...describeSkippedKeys(skipped.leased, 'lease'), ...describeSkippedKeys(skipped.expired, 'expired')]);
    const keys = changes.length - write.skippedKeys.length;
    for (const key of skipped.large) this.print(`Skipped ${escapeLineIfTty(key)}, whose old value is too large.`);
    this.printResult(
      { keys, ...skipped, changed, dryRun: isDryRun, ...write.indexes },
      () => `${isDryRun ? 'Without --dry-run, this undoes' : 'Undid'} the change of ${pluralize(keys, 'key')}.`,
    );
    this.note(write.suggestUndo());
  }
}

/** The advice of the log tools is about their own flags. */
function explainPlanError(error: unknown): never {
  if (error instanceof WrongMachineError) throw createNotKvStoreError();
  if (!(error instanceof RaftError) || error.code !== 'unsupported' || error instanceof NewerVersionError) throw error;
  throw new RaftError('unsupported', 'The log no longer has the state before that entry. Nothing was changed.', {
    suggestions: [
      'To get the old values from a backup, see "Undo a wrong change or delete" in docs/troubleshooting.md.',
    ],
    cause: error,
  });
}
