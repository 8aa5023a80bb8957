import * as Flags from '@oclif/core/flags';
import { prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { keyArgument } from '../../cli/kv/kv.ts';
import { backupFlag } from '../../cli/log/backup-flag.ts';
import { createNoChangeError, explainSwappedArguments } from '../../cli/log/blame-errors.ts';
import { formatKvValue, isForeignChange, KeyChangeRenderer } from '../../cli/log/change-lines.ts';
import { encryptionFlag, loadKeyring } from '../../cli/log/encryption-flag.ts';
import { logArgument } from '../../cli/log/find-log.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import { logServerFlags } from '../../cli/log/server-flags.ts';
import { walDirFlag } from '../../cli/log/wal-dir-flag.ts';
import { readAuditLog } from '../../inspect/etcd/history/audit-log.ts';
import { KeyAudit } from '../../inspect/etcd/kubernetes/key-audit.ts';
import { createLogSource } from '../../inspect/log/create-source.ts';
import { omitMaskedValues } from '../../inspect/log/entry/secrets.ts';
import { buildCommitField } from '../../inspect/log/known-commit.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { createLogProgress } from '../../inspect/log/progress.ts';
import { formatLockChange } from '../../inspect/log/replay/lock-changes.ts';
import { valueToText } from '../../inspect/model/key-state.ts';
import { type KeyHistory, readKeyHistory } from '../../inspect/tools/history/blame.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';

export class LogBlame extends LogCommand {
  static override summary = 'Show the history of a key or a lock, oldest change first.';

  static override description =
    prose`Replays the log, from the first entry or from a snapshot. In raft's own logs, commands that changed nothing,
such as a failed cas or a client's retry, are omitted. For etcd, Consul and Nomad, failed writes are listed with the
reason. The exit code is 3 if no successful write to the key is found. Authors are shown if the log records them, as
it does for clients with a certificate or token. Safe to run on a live node.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> greeting',
    '<%= config.bin %> <%= command.id %> user/ann node1 --json',
    '<%= config.bin %> <%= command.id %> /registry/pods/default/web-1 /var/lib/etcd',
    '<%= config.bin %> <%= command.id %> /registry/namespaces/shop /var/lib/etcd --audit-log audit.log',
  ];

  static override args = { key: keyArgument, ...logArgument };

  static override flags = {
    'audit-log': Flags.string({
      description: 'Look up users in this Kubernetes audit log, which may be gzipped. Can be repeated.',
      helpValue: 'FILE',
      multiple: true,
      // Otherwise the key and the log would be read as audit logs.
      multipleNonGreedy: true,
    }),
    ...backupFlag,
    ...walDirFlag,
    ...encryptionFlag,
    ...secretsFlags,
    ...dirFlags,
    ...logServerFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogBlame);
    const { key } = args;
    let hasFoundChange = false;
    const request = { command: 'log blame', args: [key], flags, replay: 'history' } as const;
    const log = await this.chooseLog(args.log, { ...request, codeIfMissing: 'no-such-file' });
    const {
      location,
      writerStatus,
      earlierRanges = [],
      damage,
    } = await this.openLog(log, flags).catch(async (error: unknown) => {
      throw await explainSwappedArguments(error, key, log.name, flags);
    });
    const masker = this.createMasker(flags);
    const keyring = await loadKeyring(flags);
    const audit = flags['audit-log'] && (await this.#readAuditLogs(flags['audit-log'], key));
    let unnamedCount = 0;
    let isSuspect = false;
    let lastIndex = 0n;
    const commitIndex = await this.readKnownCommitIndex(location);
    const printChanges = (range: LogLocation, beforeGap: KeyHistory | undefined) =>
      withThroughputBar('Replaying', async (bar) => {
        const progress = await createLogProgress(range, bar.update);
        const keyHistory = await readKeyHistory(createLogSource(range), key, {
          writerStatus,
          progress,
          onDamage: () => (isSuspect = true),
          secrets: masker,
          decrypt: keyring?.decryptSelected,
        });
        await this.checkSources(range);
        if (keyHistory.note) this.note(keyHistory.note);
        else if (keyHistory.startIndex > 0n && beforeGap === undefined)
          this.note(`A snapshot has replaced the log up to index ${keyHistory.startIndex}. Earlier changes are gone.`);
        if (keyHistory.indexAfterLastGap !== undefined)
          this.note(
            `Entries are missing before index ${keyHistory.indexAfterLastGap}. Their changes are unknown. To check for damage: ${suggest('log verify', log.args)}`,
          );
        if (beforeGap !== undefined) this.noteText(describeChangeInGap(key, beforeGap, keyHistory));
        const renderer = new KeyChangeRenderer(process.stdout.columns);
        for await (const change of keyHistory.changes) {
          bar.clear();
          const write = isForeignChange(change) ? change.getKubernetesWrite?.() : undefined;
          const sender = write && isForeignChange(change) ? audit?.findUser(write, change) : undefined;
          if (write !== undefined && sender === undefined) unnamedCount++;
          lastIndex = BigInt(change.index);
          const added = { ...buildCommitField(lastIndex, commitIndex), ...(audit && { audit: sender ?? null }) };
          masker.count(isForeignChange(change) && change.masked);
          if (this.jsonEnabled()) await this.writeJson(omitMaskedValues({ ...change, ...added }));
          else await this.write(renderer.render(change, sender));
          // A change that the state machine rejected is listed, but does not count.
          hasFoundChange ||= change.refusal == null;
        }
        return keyHistory;
      });
    let previous: KeyHistory | undefined;
    for (const range of earlierRanges) previous = await printChanges(range, previous);
    const history = await printChanges(location, previous);
    if (damage !== undefined) throw damage;
    if (isSuspect) await this.warnIfDamaged(location, isSuspect);
    this.warnIfUncommitted(lastIndex, commitIndex);
    if (unnamedCount > 0 && audit !== undefined)
      this.note(`The audit log does not prove who made ${pluralize(unnamedCount, 'change')}.`);
    else if (unnamedCount > 0 && !this.jsonEnabled())
      this.note('Kubernetes records users only in its audit log. To see who made each change, add --audit-log FILE.');
    this.noteMasked(masker);
    keyring?.throwIfEncrypted();
    if (!hasFoundChange && !this.#printUnchanged(key, history))
      throw await createNoChangeError(location, log.name, key, flags);
  }

  /** Prints a value or held locks that date from before the replay began. Returns false if there are none. */
  #printUnchanged(key: string, history: KeyHistory): boolean {
    const currentItem = history.getFinalState();
    const heldLocks = history.listHeldLocks();
    for (const lock of heldLocks) {
      const formatted = formatLockChange(lock);
      this.printResult({ key, holder: lock.after }, () =>
        escapeLineIfTty(`${formatted.key} is held by ${formatted.after}`),
      );
    }
    if (currentItem === undefined) return heldLocks.length > 0;
    this.printResult(currentItem, () =>
      escapeLineIfTty(
        `"${key}" was last written at index ${currentItem.index}: ${formatKvValue(valueToText(currentItem.value))}`,
      ),
    );
    return true;
  }

  async #readAuditLogs(paths: readonly string[], key: string): Promise<KeyAudit> {
    const audit = new KeyAudit(key);
    for (const path of paths) {
      const skippedCount = await readAuditLog(path, audit);
      if (skippedCount > 0)
        this.note(`Skipped ${pluralize(skippedCount, 'line')} of ${path}: truncated, or not an audit event.`);
    }
    return audit;
  }
}

/** Call this before reading the changes of `after`, while it still has the state of its snapshot. */
function describeChangeInGap(key: string, before: KeyHistory, after: KeyHistory): string | undefined {
  const item = after.getFinalState();
  if (item?.index === before.getFinalState()?.index) return undefined;
  const change = item ? `set to ${formatKvValue(valueToText(item.value))} at index ${item.index},` : 'deleted';
  return `"${key}" was ${change} in the gap that ends at index ${after.startIndex}.`;
}
