import * as Flags from '@oclif/core/flags';
import { SecretMasker } from '../../inspect/entry/secrets.ts';
import { isRevisionLog, type LogLocation } from '../../inspect/source/locate.ts';
import { throwIfNotALog } from '../../inspect/source/require-log.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { BaseCommand } from '../base-command.ts';
import { addBackups } from './backup-flag.ts';
import { findEtcdDatabase, findLog, type ResolvedLog } from './find-log.ts';

/** The flag of commands whose output preserves the exact bytes. Secrets are shown by default. */
export const maskFlag = {
  mask: Flags.boolean({ description: "Mask passwords, tokens and private keys in other systems' logs." }),
};

/** The flags of commands with human-readable output. By default, secrets are masked in text and shown in JSON. */
export const secretsFlags = {
  secrets: Flags.boolean({
    description: "Show passwords, tokens and private keys in other systems' logs.",
    exclusive: ['mask'],
  }),
  mask: Flags.boolean({
    description: "Mask passwords, tokens and private keys in other systems' logs, even in JSON output.",
  }),
};

interface SecretsFlags {
  readonly secrets?: boolean;
  readonly mask: boolean;
}

/** The base class of the commands that show the content of a log, which may contain passwords, tokens and keys. */
export abstract class LogCommand extends BaseCommand {
  /** `BaseCommand` sets this too, but oclif's manifest reads the property only from a command's direct base class. */
  static override enableJsonFlag = true;

  /** Finds the log that an argument names. Throws `damaged` for a file that is not a log. */
  protected async requireLog(name: string, clusterDir: string | undefined, find = findLog): Promise<ResolvedLog> {
    const log = await find(name, clusterDir, this.note);
    await throwIfNotALog(log.location);
    return log;
  }

  /** Like `requireLog`, but also accepts a database or backup of etcd, and adds the files of `--backup`. */
  protected async requirePast(
    name: string,
    flags: { readonly dir?: string | undefined; readonly backup?: readonly string[] | undefined },
  ): Promise<ResolvedLog> {
    const log = (await findEtcdDatabase(name)) ?? (await this.requireLog(name, flags.dir));
    if (log.location.segments[0].format?.system === 'etcd') await this.#warnIfDatabaseMismatches(log.location, name);
    return { ...log, location: await addBackups(log.location, flags.backup) };
  }

  async #warnIfDatabaseMismatches(location: LogLocation, name: string): Promise<void> {
    const { isBesideMismatchedDatabase } = await import('../../inspect/source/foreign/etcd-past.ts');
    // The command may not need the database, so an unreadable one must not stop it here.
    if (await isBesideMismatchedDatabase(location).catch(() => false))
      this.note(
        `The log and the database in ${name} are from different clusters, or from before and after a restore, so this may mix their keys. See raft log verify ${quoteShellArg(name)}.`,
      );
  }

  /** Warns if the output reflects etcd's entries up to `lastIndex`, although a recovery might drop some of them. */
  protected async warnIfUncommitted(location: LogLocation, lastIndex: bigint): Promise<void> {
    if (location.segments[0].format?.system !== 'etcd' || isRevisionLog(location) || this.jsonEnabled()) return;
    const { readEtcdCommitIndex } = await import('../../inspect/report/key-comparison.ts');
    const commitIndex = await readEtcdCommitIndex(location);
    if (lastIndex > commitIndex)
      this.note(`This includes entries after index ${commitIndex}, which are not known to be committed.`);
  }

  /** Text for people is masked unless `--secrets` is given. Output for programs is masked only with `--mask`. */
  protected createMasker({ secrets = false, mask }: SecretsFlags, isForPrograms = this.jsonEnabled()): SecretMasker {
    return new SecretMasker(mask || (!isForPrograms && !secrets));
  }

  protected warnIfSecretsShown({ secrets = false }: SecretsFlags, { hasShownSecret }: SecretMasker): void {
    if (hasShownSecret && !secrets)
      this.note('Some entries contain passwords, tokens or keys. To mask them in the output, add --mask.');
  }
}
