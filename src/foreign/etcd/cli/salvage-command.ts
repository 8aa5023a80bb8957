import { existsSync, rmSync } from 'node:fs';
import { realpath } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as Flags from '@oclif/core/flags';
import { BaseCommand } from '../../../cli/base-command.ts';
import { optionalArgument } from '../../../cli/flags/arguments.ts';
import { formatMibPerSecond, ProgressBar } from '../../../cli/io/progress-bar.ts';
import { backupFlag } from '../../../cli/log/backup-flag.ts';
import { chooseInstalledLog } from '../../../cli/log/choose-log.ts';
import { isDirectory } from '../../../cli/log/compared-logs.ts';
import { getReadablePath, resolveLogPath } from '../../../cli/log/find-log.ts';
import { walDirFlag } from '../../../cli/log/wal-dir-flag.ts';
import { createUsageError } from '../../../lib/errors.ts';
import { createWriteError } from '../../../lib/fs-errors.ts';
import { createExistsError, writeFileAtomic } from '../../../lib/sys/atomic-write.ts';
import { checkDestination } from '../../../lib/sys/check-path.ts';
import { formatJsonLine } from '../../../lib/text/json-line.ts';
import { findRemains } from './find-remains.ts';

export abstract class SalvageCommand extends BaseCommand {
  static override strict = false;

  static override args = {
    data: optionalArgument(
      'The data directory of an etcd member, or a damaged database or backup. Pass every copy that you have. In a terminal, defaults to the installed etcd.',
    ),
  };

  static override flags = {
    output: Flags.string({
      char: 'o',
      parse: async (text) => checkDestination(text),
      description: 'Write the backup to this new file (mode 0600).',
      helpValue: 'FILE',
      required: true,
    }),
    doubtful: Flags.string({
      description: 'What to do with keys that may have been deleted.',
      options: ['keep', 'drop'],
      default: 'keep',
    }),
    'without-users': Flags.boolean({
      description: 'If the users and roles are lost, write a backup without authentication.',
    }),
    ...backupFlag,
    ...walDirFlag,
  };

  async run(): Promise<void> {
    const { operands, flags } = await this.parse(SalvageCommand);
    const { output, backup: backups = [], 'wal-dir': walDirectory } = flags;
    const request = { command: 'log salvage', args: [{ output }], flags, note: this.note } as const;
    const paths = operands.length > 0 ? operands : [await chooseInstalledLog({ ...request, program: 'etcd' })];
    if (walDirectory !== undefined && paths.filter(isDirectory).length !== 1)
      throw createUsageError('--wal-dir names the log of one data directory.');
    const names = { output, report: `${output}.report.ndjson` };
    const inputs = [];
    for (const name of new Set([...paths, ...backups]))
      inputs.push(await findRemains(await getReadablePath(await resolveLogPath(name, undefined)), name, walDirectory));
    await throwIfUnwritable([output, names.report], paths.concat(walDirectory ?? []));
    const { salvage } = await import('../salvage/salvage.ts');
    const { isComplete, listReportLines, renderSalvage } = await import('./salvage-lines.ts');
    let bar: ProgressBar | undefined;
    const beginPhase = (label: string) => {
      bar?.clear();
      bar = new ProgressBar(label, formatMibPerSecond);
      return bar.update;
    };
    const options = { output, dropsDoubtful: flags.doubtful === 'drop', mayLackUsers: flags['without-users'] };
    const report = await salvage(inputs, { ...options, beginPhase }).finally(() => bar?.clear());
    const lines = [...listReportLines(report, names)];
    await writeReport(names.report, lines, output);
    if (this.jsonEnabled()) for (const line of lines) await this.writeResult(line, () => '');
    else this.print(renderSalvage(report, names, this.advise));
    this.exitIfFailed(isComplete(report) ? undefined : 'damaged');
  }
}

/** Removes the backup if an error or a signal prevents its report, because it would pass for a complete one. */
async function writeReport(path: string, lines: readonly object[], backup: string): Promise<void> {
  const removeBackup = () => rmSync(backup, { force: true });
  process.once('exit', removeBackup);
  // Millions of lines are too long for one string.
  const chunks: string[] = [];
  for (const [i, line] of lines.entries()) chunks.push((i % 1024 === 0 ? '' : chunks.pop()) + formatJsonLine(line));
  await writeFileAtomic(path, chunks).catch((cause: unknown) => {
    throw createWriteError(path, cause);
  });
  process.off('exit', removeBackup);
}

/** Checks the outputs first, because reading a large database takes minutes. */
async function throwIfUnwritable(outputs: readonly [string, string], inputs: readonly string[]): Promise<void> {
  const [output] = outputs;
  if (output === '-') throw createUsageError('--output needs a file name.');
  const taken = outputs.find((path) => existsSync(path));
  if (taken !== undefined) throw createWriteError(taken, createExistsError(taken));
  const directory = await realpath(dirname(output)).catch((cause: unknown) =>
    Promise.reject(createWriteError(output, cause)),
  );
  for (const input of inputs.filter((path) => existsSync(path)))
    if (join(directory, '/').startsWith(join(await realpath(input), '/')))
      throw createUsageError(`${output} would be inside ${input}, which must not be modified.`, [
        'Write it elsewhere, if possible to another disk.',
      ]);
}
