import * as Flags from '@oclif/core/flags';
import { prose } from '../../cli/base-command.ts';
import { HELP_SUGGESTION } from '../../cli/failure.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { describeTimeFlags } from '../../cli/flags/time-flag.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { warnOfStarPrefix } from '../../cli/kv/star-prefix.ts';
import { backupFlag } from '../../cli/log/backup-flag.ts';
import {
  createNoChangeError,
  createNoChangeInScopeError,
  explainSwappedArguments,
} from '../../cli/log/blame-errors.ts';
import { formatKvValue, isForeignChange, KeyChangeRenderer } from '../../cli/log/change-lines.ts';
import type { ChosenLog, LogUse } from '../../cli/log/chosen-log.ts';
import { encryptionFlag, loadKeyring } from '../../cli/log/encryption-flag.ts';
import { logArgument } from '../../cli/log/find-log.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import { selectionFlags } from '../../cli/log/selection-flags.ts';
import { logServerFlags } from '../../cli/log/server-flags.ts';
import { walDirFlag } from '../../cli/log/wal-dir-flag.ts';
import { createLogSource } from '../../inspect/log/create-source.ts';
import { omitMaskedValues, type SecretMasker } from '../../inspect/log/entry/secrets.ts';
import { buildCommitField, type KnownCommitIndex } from '../../inspect/log/known-commit.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { createLogProgress } from '../../inspect/log/progress.ts';
import { formatLockChange } from '../../inspect/log/replay/lock-changes.ts';
import { valueToText } from '../../inspect/model/key-state.ts';
import type { WriteAudit } from '../../inspect/model/kubernetes-write.ts';
import { loadForeign } from '../../inspect/open/foreign-files.ts';
import {
  type BlameTarget,
  hasKnownTime,
  isInRange,
  type KeyHistory,
  type KeyHistoryOptions,
  readKeyHistory,
} from '../../inspect/tools/history/blame.ts';
import { requirePresent } from '../../lib/assert.ts';
import { createUsageError } from '../../lib/errors.ts';
import { sum } from '../../lib/math.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';

interface Blame {
  readonly target: BlameTarget;
  readonly log: ChosenLog;
  readonly flags: LogUse['flags'];
  readonly options: KeyHistoryOptions & { readonly secrets: SecretMasker };
  readonly audit: WriteAudit | undefined;
  readonly commitIndex: KnownCommitIndex;
}

interface PrintedRange {
  readonly history: KeyHistory;
  readonly hasChange: boolean;
  readonly isSuspect: boolean;
  /** How many writes of Kubernetes have no known user. */
  readonly unnamedCount: number;
  readonly untimedCount: number;
  /** The index of the last printed change; 0n without one. */
  readonly lastIndex: bigint;
}

export class LogBlame extends LogCommand {
  static override summary = 'Show the history of a key, a lock or a prefix, oldest change first.';

  static override description =
    prose`Replays the log, from the first entry or from a snapshot. In raft's own logs, commands that changed nothing,
such as a failed cas or a client's retry, are omitted. For etcd, Consul and Nomad, failed writes are listed with the
reason. The exit code is 3 if no successful write to the key is found, and 65 if damage may hide changes.
Authors are shown if the log records them, as
it does for clients with a certificate or token. Safe to run on a live node.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> greeting',
    '<%= config.bin %> <%= command.id %> user/ann node1 --json',
    '<%= config.bin %> <%= command.id %> --prefix flags/ ./backup --since 12h',
    '<%= config.bin %> <%= command.id %> /registry/pods/default/web-1 /var/lib/etcd',
    '<%= config.bin %> <%= command.id %> /registry/namespaces/shop /var/lib/etcd --audit-log audit.log',
  ];

  static override args = { key: optionalArgument('The key. Omit it if you pass --prefix.'), ...logArgument };

  static override flags = {
    prefix: Flags.string({
      description: 'Show all keys and locks with this prefix.',
      helpValue: 'PREFIX',
      exclusive: ['audit-log'],
    }),
    from: selectionFlags.from,
    since: selectionFlags.since,
    'audit-log': Flags.string({
      description: 'Look up users in this Kubernetes audit log, also in gzip or zstd. Can be repeated.',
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
    const [target, logName] = parseOperands(args, flags.prefix);
    const key = typeof target === 'string' ? target : undefined;
    const request = { command: 'log blame', args: [target], flags, replay: 'history' } as const;
    const log = await this.chooseLog(logName, { ...request, codeIfMissing: 'no-such-file' });
    const opened = await this.openLog(log, flags).catch(async (error: unknown) => {
      throw key === undefined ? error : await explainSwappedArguments(error, key, log.name, flags);
    });
    const { location, writerStatus, earlierRanges = [], damage } = opened;
    this.noteText(describeTimeFlags({ since: flags.since }));
    const keyring = await loadKeyring(flags);
    const blame: Blame = {
      target,
      log,
      flags,
      options: { writerStatus, secrets: this.createMasker(flags), decrypt: keyring?.decryptSelected },
      audit:
        flags['audit-log'] && (await (await loadForeign()).readAuditLogs(flags['audit-log'], key ?? '', this.note)),
      commitIndex: await this.readKnownCommitIndex(location),
    };
    const ranges: PrintedRange[] = [];
    for (const range of [...earlierRanges, location])
      ranges.push(await this.#printRange(range, blame, ranges.at(-1)?.history));
    if (damage !== undefined) throw damage;
    if (ranges.some(({ isSuspect }) => isSuspect)) await this.warnIfDamaged(location, true);
    this.warnIfUncommitted(ranges.findLast(({ lastIndex }) => lastIndex > 0n)?.lastIndex ?? 0n, blame.commitIndex);
    this.#noteUnnamed(sum(ranges.map(({ unnamedCount }) => unnamedCount)), blame);
    const untimedCount = sum(ranges.map((range) => range.untimedCount));
    if (flags.since !== undefined && untimedCount > 0)
      this.note(
        `${pluralize(untimedCount, 'change has', 'changes have')} no known time, and may be from before --since. To select by index, use --from.`,
      );
    this.noteMasked(blame.options.secrets);
    keyring?.throwIfEncrypted();
    if (ranges.some(({ hasChange }) => hasChange)) return;
    await warnOfStarPrefix(flags.prefix);
    if (key !== undefined && this.#printUnchanged(key, requirePresent(ranges.at(-1), 'a range').history)) return;
    const isFolder = key?.endsWith('/') || ranges.some(({ history }) => history.isFolder());
    if (key === undefined || isFolder || (flags.from ?? flags.since) !== undefined)
      throw createNoChangeInScopeError(location, log.args, target, flags, isFolder);
    throw await createNoChangeError(location, log.name, key, flags);
  }

  /** Prints the changes in a part of the log that has no gap. `beforeGap` is the history of the previous part. */
  #printRange(range: LogLocation, blame: Blame, beforeGap: KeyHistory | undefined): Promise<PrintedRange> {
    const { target, flags, options, audit, commitIndex } = blame;
    return withThroughputBar('Replaying', async (bar) => {
      const printed = { hasChange: false, isSuspect: false, unnamedCount: 0, untimedCount: 0, lastIndex: 0n };
      let hasLoss = false;
      const history = await readKeyHistory(createLogSource(range), target, {
        ...options,
        progress: await createLogProgress(range, bar.update),
        onDamage: () => (printed.isSuspect = true),
        onLoss: () => (hasLoss = true),
      });
      await this.checkSources(range);
      if (hasLoss) await this.markIfDamaged(range);
      this.#noteGaps(history, blame, beforeGap);
      const renderer = new KeyChangeRenderer(process.stdout.columns);
      for await (const change of history.changes) {
        if (!isInRange(change, flags)) continue;
        bar.clear();
        if (!hasKnownTime(change)) printed.untimedCount++;
        const write = isForeignChange(change) ? change.getKubernetesWrite?.() : undefined;
        const sender = write && isForeignChange(change) ? audit?.findUser(write, change) : undefined;
        if (write !== undefined && sender === undefined) printed.unnamedCount++;
        printed.lastIndex = BigInt(change.index);
        const added = { ...buildCommitField(printed.lastIndex, commitIndex), ...(audit && { audit: sender ?? null }) };
        options.secrets.count(isForeignChange(change) && change.masked);
        if (this.jsonEnabled()) await this.writeJson(omitMaskedValues({ ...change, ...added }));
        else await this.write(renderer.render(change, sender));
        // A change that the state machine rejected is listed, but does not count.
        printed.hasChange ||= change.refusal == null;
      }
      return { ...printed, history };
    });
  }

  #noteGaps(history: KeyHistory, { target, log, flags }: Blame, beforeGap: KeyHistory | undefined): void {
    const { note, startIndex, indexAfterLastGap } = history;
    // A backup starts at a later snapshot on purpose, and has already said what it covers.
    const isStartChosen =
      log.stage !== undefined && flags.server === undefined && (flags.from ?? flags.since) !== undefined;
    if (note) this.note(note);
    else if (startIndex > 0n && startIndex >= (flags.from ?? 0n) && beforeGap === undefined && !isStartChosen)
      this.note(`A snapshot has replaced the log up to index ${startIndex}. Earlier changes are gone.`);
    if (indexAfterLastGap !== undefined)
      this.note(
        `Entries are missing before index ${indexAfterLastGap}. Their changes are unknown. To check for damage: ${suggest('log verify', log.args)}`,
      );
    if (beforeGap !== undefined && typeof target === 'string')
      this.noteText(describeChangeInGap(target, beforeGap, history));
  }

  #noteUnnamed(count: number, { audit, target }: Blame): void {
    if (count > 0 && audit !== undefined)
      this.note(`The audit log does not prove who made ${pluralize(count, 'change')}.`);
    else if (count > 0 && !this.jsonEnabled())
      this.note(
        `Kubernetes records users only in its audit log. To see who made each change, ${typeof target === 'string' ? 'add' : 'blame one key with'} --audit-log FILE.`,
      );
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
}

/** Returns what to blame, and the name of the log. With `--prefix`, the only argument is that name. */
function parseOperands(
  { key, log }: { key?: string | undefined; log?: string | undefined },
  prefix: string | undefined,
): [BlameTarget, string | undefined] {
  if (prefix !== undefined && log !== undefined) throw createUsageError('Give KEY or --prefix, not both.');
  if (prefix !== undefined) return [{ prefix }, key];
  if (key === undefined) throw createUsageError('An argument is missing: KEY or --prefix.', [HELP_SUGGESTION]);
  return [key, log];
}

/** Call this before reading the changes of `after`, while it still has the state of its snapshot. */
function describeChangeInGap(key: string, before: KeyHistory, after: KeyHistory): string | undefined {
  const item = after.getFinalState();
  if (item?.index === before.getFinalState()?.index) return undefined;
  const change = item ? `set to ${formatKvValue(valueToText(item.value))} at index ${item.index},` : 'deleted';
  return `"${key}" was ${change} in the gap that ends at index ${after.startIndex}.`;
}
