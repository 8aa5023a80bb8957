import { ExitError } from '@oclif/core/errors';
import * as Flags from '@oclif/core/flags';
import { describeBlankFile } from '../../inspect/log/blank-file.ts';
import { createLogSource } from '../../inspect/log/create-source.ts';
import type { DumpRow, InspectRow } from '../../inspect/log/entry/output-rows.ts';
import { SecretMasker } from '../../inspect/log/entry/secrets.ts';
import { findDamage, formatDamageWarning, hasDamagedEntries } from '../../inspect/log/find-damage.ts';
import {
  isPastCommitIndex,
  type KnownCommitIndex,
  readKnownCommitIndex,
  recordsCommitIndex,
} from '../../inspect/log/known-commit.ts';
import { type LogLocation, openHistory } from '../../inspect/log/locate.ts';
import type { DoubtBasis } from '../../inspect/model/history.ts';
import { throwIfNotALog } from '../../inspect/open/require-log.ts';
import { createUsageError, getExitCode, RaftError } from '../../lib/errors.ts';
import { toJsonLine } from '../../lib/text/json-line.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { BaseCommand } from '../base-command.ts';
import { getRequestedExitCode } from '../failure.ts';
import { explainFutureTime } from '../flags/future-time.ts';
import { hasFlag } from '../flags/words.ts';
import { addBackups } from './backup-flag.ts';
import { chooseLog } from './choose-log.ts';
import type { ChosenLog, LogUse, OpenedLog, SourceFlags } from './chosen-log.ts';
import { findEtcdDatabase, findLog, isBackupDirectory, type ResolvedLog } from './find-log.ts';
import { findServerFromEnv } from './server-flags.ts';
import { chooseLogFinder } from './wal-dir-flag.ts';

export const secretsFlags = {
  secrets: Flags.boolean({
    description: "Show passwords, tokens and private keys in other systems' logs.",
    exclusive: ['mask'],
  }),
  mask: Flags.boolean({
    description:
      'Mask secrets, which is the default. With log state --format yaml, also write masked objects to a file or pipe.',
  }),
};

export interface SecretsFlags {
  readonly secrets?: boolean;
}

/** The base class of the commands that show the content of a log, which may contain passwords, tokens and keys. */
export abstract class LogCommand extends BaseCommand {
  /** `BaseCommand` sets this too, but oclif's manifest reads the property only from a command's direct base class. */
  static override enableJsonFlag = true;

  readonly #doubts = new Set<string>();

  protected override async init(): Promise<void> {
    await super.init();
    // Only a warning, because the clock that wrote the log may have been ahead.
    const future = explainFutureTime(this);
    if (future !== undefined) this.noteText([future.message, future.suggestions.map(this.advise)]);
    if (!('server' in this.ctor.flags)) return;
    const operands = this.tokens.flatMap(({ flag, words }) => (flag === undefined ? words : []));
    const startsWithKey = 'key' in this.ctor.args && !hasFlag(this.tokens, '--prefix');
    const server = await findServerFromEnv(this.tokens, startsWithKey ? operands.slice(1) : operands);
    if (server !== undefined) this.argv = ['--server', server, ...this.argv];
  }

  /** A damaged source cannot prove that a key, a change or a match is absent. */
  protected override catch(error: unknown): Promise<never> {
    if (!this.isUnconfirmed || !(error instanceof RaftError) || error.code !== 'answered-no') return super.catch(error);
    return super.catch(new RaftError('damaged', error.message, { suggestions: error.suggestions, cause: error }));
  }

  /** An unconfirmed result is printed in full, but a script must not take it for a yes or a no. */
  protected override async finally(error: Error | undefined): Promise<void> {
    const hasAnswered = error === undefined || getRequestedExitCode(error) === getExitCode('answered-no');
    if (!this.isUnconfirmed || !hasAnswered) return await super.finally(error);
    const exit = new ExitError(getExitCode('damaged'));
    await super.finally(exit);
    if (error !== undefined) throw exit;
    // After an error, a slow reader would get only a few seconds for the rest of the result.
    process.exitCode = exit.oclif.exit;
  }

  /** Decides where the log of a command that reads a single one comes from. Pass the result to `openLog`. */
  protected async chooseLog(argument: string | undefined, use: LogUse): Promise<ChosenLog> {
    if (use.flags.server !== undefined)
      return await (await import('./remote-log.ts')).chooseRemoteLog(argument, use, this.noteText);
    const name = await chooseLog(argument, { ...use, note: this.note });
    if (!(await isBackupDirectory(name))) return { name, args: [name] };
    const { stageBackup } = await import('./stage-backup.ts');
    return { name, args: [name], stage: () => stageBackup(name, use, this.note) };
  }

  /** Stages the log, or else finds its files: with `find`, or by default as `requirePast` does. */
  protected async openLog({ name, stage }: ChosenLog, flags: SourceFlags, find?: typeof findLog): Promise<OpenedLog> {
    if (stage === undefined)
      return await (find ? this.requireLog(name, flags.dir, find) : this.requirePast(name, flags));
    for (const flag of ['backup', 'wal-dir'] as const)
      if (flags[flag] !== undefined) throw createUsageError(`--${flag} works only with etcd.`);
    const log = await stage();
    this.markUnconfirmed(log.doubts);
    return log;
  }

  /** Finds the log that an argument names. Throws `damaged` for a file that is not a log, and warns of a blank one. */
  protected async requireLog(name: string, clusterDir: string | undefined, find = findLog): Promise<ResolvedLog> {
    const log = await find(name, clusterDir, this.note);
    await throwIfNotALog(log.location);
    const problem = await describeBlankFile(log.location.segments[0].path);
    if (problem !== undefined) this.markUnconfirmed([`${name} is damaged: ${problem}.`]);
    return log;
  }

  /** Like `requireLog`, but also accepts a database or backup of etcd, and adds the files of `--backup`. */
  protected async requirePast(name: string, flags: SourceFlags): Promise<ResolvedLog> {
    const log = (await findEtcdDatabase(name)) ?? (await this.requireLog(name, flags.dir, chooseLogFinder(flags)));
    await this.checkSources(log.location, 'headers');
    return { ...log, location: await addBackups(log.location, flags.backup) };
  }

  /** Call this between reading a log's keys and printing them. See `markUnconfirmed`. */
  protected async checkSources(location: LogLocation, basis: DoubtBasis = 'replay'): Promise<void> {
    try {
      this.markUnconfirmed(await openHistory(location)?.listDoubts(basis));
    } catch (error) {
      // A command that needs an inaccessible database fails when it reads it.
      if (!(error instanceof RaftError)) throw error;
    }
  }

  /** Call this if a read has passed over damage that its result depends on. A running server can show such signs too. */
  protected async markIfDamaged(location: LogLocation): Promise<void> {
    if (!this.isUnconfirmed && (await hasDamagedEntries(location)))
      this.markUnconfirmed([formatDamageWarning(location)]);
  }

  /** Warns of damage, unless a doubt has done so. The result may still be right, so it gets no mark. */
  protected async warnIfDamaged(location: LogLocation, isSuspect = false): Promise<void> {
    if (!this.isUnconfirmed) this.note(await findDamage(location, isSuspect));
  }

  protected get isUnconfirmed(): boolean {
    return this.#doubts.size > 0;
  }

  /** Warns of each doubt once. From then on, each JSON object has `"unconfirmed": true`, and the exit code is 65. */
  protected markUnconfirmed(doubts: readonly string[] = []): void {
    for (const doubt of doubts) {
      if (!this.#doubts.has(doubt)) this.note(doubt);
      this.#doubts.add(doubt);
    }
  }

  protected override printJson(value: unknown): void {
    super.printJson(this.#addMark(value));
  }

  protected override writeJson(value: unknown): Promise<void> {
    return super.writeJson(this.#addMark(value));
  }

  /** These rows have no bigint, and looking for one would double the time. */
  protected formatJsonRow(row: DumpRow | InspectRow): string {
    return toJsonLine(JSON.stringify(this.#addMark(row)));
  }

  #addMark(value: unknown): unknown {
    return this.isUnconfirmed && typeof value === 'object' ? { ...value, unconfirmed: true } : value;
  }

  /** Call this before reading the entries: a running node may replace an entry, and then commit its successor. */
  protected async readKnownCommitIndex(location: LogLocation): Promise<KnownCommitIndex> {
    if (!recordsCommitIndex(location)) return undefined;
    // An unreadable commit index proves nothing. `raft log verify` reports it.
    const indexInLog = await createLogSource(location)
      .readCommitIndex()
      .catch(() => 0n);
    return await readKnownCommitIndex(location, indexInLog);
  }

  /** Warns if the text reflects entries up to `index`, although a new leader or a recovery might drop some of them. */
  protected warnIfUncommitted(index: bigint, commitIndex: KnownCommitIndex): void {
    if (isPastCommitIndex({ index }, commitIndex) && !this.jsonEnabled())
      this.note(`This includes entries after index ${commitIndex}, which are not known to be committed.`);
  }

  protected createMasker({ secrets = false }: SecretsFlags): SecretMasker {
    return new SecretMasker(!secrets);
  }

  protected noteMasked({ maskedCount }: SecretMasker): void {
    if (maskedCount > 0) this.note(`Masked ${pluralize(maskedCount, 'value')}. To show secrets, add --secrets.`);
  }
}
