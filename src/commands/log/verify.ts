import { BaseCommand, prose } from '../../cli/base-command.ts';
import { dirFlags, integerFlag } from '../../cli/flags/flags.ts';
import { STDIO_PATH } from '../../cli/flags/parse-values.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { findLog, getReadablePath, logArgument } from '../../cli/log/find-log.ts';
import {
  formatLogSummary,
  formatSnapshotReport,
  renderStateFileReport,
  renderVerifyReport,
  toLogSummaryJson,
  toStateFileJson,
} from '../../cli/log/log-lines.ts';
import { createLogSource } from '../../inspect/source/create-source.ts';
import { checkStateFile } from '../../inspect/source/foreign/state-file.ts';
import type { StateFileCheck } from '../../inspect/source/log-source.ts';
import { getExitCode } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';

export class LogVerify extends BaseCommand {
  static override summary = 'Check a log and report all damage.';

  static override description =
    prose`The exit code is 65 if a node would refuse to start with the log, otherwise 0. --json prints one object for
each file: {"file","bytes","entries","first","last","problems","ok"}, and {"file","snapshotOf","ok"} for snapshots.
Of etcd, Consul, Nomad and Vault, the last object says whether the server would start: {"system","ok","failure","advice"}.
The command is read-only and works while a node is writing: an unfinished write does not count as damage.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1',
    '<%= config.bin %> <%= command.id %> ./raft-data/node1 --json',
  ];

  static override args = logArgument;

  /** `--threads` is ignored, but older scripts may pass it. One thread is fast enough. */
  static override flags = { threads: integerFlag({ hidden: true, min: 1, max: 4 }), ...dirFlags };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogVerify);
    const stateFile = await this.#verifyStateFile(args.log);
    if (stateFile !== undefined) return this.#printStateFileReport(stateFile);
    const { location, writerStatus } = await findLog(args.log, flags.dir, this.note);
    const outcome = await withThroughputBar('Checking', async (bar) => {
      const reports = createLogSource(location).verify({ writerStatus, onProgress: bar.update });
      for (;;) {
        // The generator yields one report for each file, and returns the overall outcome.
        const { done, value } = await reports.next();
        if (done === true) return value;
        bar.clear();
        this.printResult(value, () =>
          'snapshotOf' in value ? formatSnapshotReport(value) : renderVerifyReport(value),
        );
      }
    });
    const { ok, summary: logSummary, states: databaseReports = [], failure, verdict, notChecked, advice } = outcome;
    for (const report of databaseReports)
      this.printResult(toStateFileJson(report), () => renderStateFileReport(report));
    if (logSummary !== undefined)
      this.printResult(toLogSummaryJson(logSummary, outcome), () => formatLogSummary(logSummary));
    if (failure !== undefined) this.print(failure);
    if (verdict !== undefined) this.print(verdict);
    if (notChecked !== undefined) this.print(`Not checked: ${notChecked.join(', ')}.`);
    for (const line of advice) this.print(this.rewriteSuggestedCommands(line));
    if (!ok) this.exit(getExitCode('damaged'));
  }

  /** Verifies the argument if it is a state file, such as a snapshot or database. Returns undefined if it is a log. */
  async #verifyStateFile(logName: string): Promise<StateFileCheck | undefined> {
    const path = await getReadablePath(logName);
    const quotedPath = logName === STDIO_PATH ? 'FILE' : quoteShellArg(logName);
    const stateFile = await withThroughputBar('Checking', (bar) => checkStateFile(path, quotedPath, bar.update));
    return stateFile && { ...stateFile, report: { ...stateFile.report, file: logName } };
  }

  #printStateFileReport({ report, advice }: StateFileCheck): void {
    this.printResult(toStateFileJson(report, advice), () => renderStateFileReport(report));
    for (const line of advice) this.print(line);
    if (!report.ok) this.exit(getExitCode('damaged'));
  }
}
