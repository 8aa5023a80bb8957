import * as Flags from '@oclif/core/flags';
import { prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { STDIO_PATH } from '../../cli/flags/parse-values.ts';
import { requireRedirectedOutput } from '../../cli/io/binary-streams.ts';
import { writeNewFile } from '../../cli/io/new-file.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { defineLogArgument, findLog, findNativeLog } from '../../cli/log/find-log.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import { noteUntimedEntries, resolveSelection } from '../../cli/log/resolve-selection.ts';
import { createIndexFlag, describeSelection, selectionFlags, tailFlag } from '../../cli/log/selection-flags.ts';
import { logServerFlags } from '../../cli/log/server-flags.ts';
import { readCommitHint } from '../../inspect/log/commit-hint.ts';
import type { LogLocation } from '../../inspect/log/locate.ts';
import { createLogProgress } from '../../inspect/log/progress.ts';
import { type ExportCounters, exportAsText, exportPeterbourgonLog } from '../../inspect/tools/report/export.ts';
import { exportParquet } from '../../inspect/tools/report/export-parquet.ts';
import { createUsageError } from '../../lib/errors.ts';
import { checkDestination } from '../../lib/sys/check-path.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { suggest } from '../../lib/text/suggestion.ts';

/** `original` is the log file format of peterbourgon/raft, the Go implementation. */
const FORMATS = ['ndjson', 'csv', 'parquet', 'original'] as const;

export class LogExport extends LogCommand {
  static override summary = 'Export a log as NDJSON, CSV, Parquet or a peterbourgon/raft log file.';

  static override description =
    prose`NDJSON, CSV and Parquet have one row per entry; docs/reference/output.md lists the columns. Damaged ranges
are skipped, and counted on standard error. Safe to run on a live node.

--format original works only on raft's own logs, and writes a log file for peterbourgon/raft. That library treats every
entry as committed, so only entries known to be committed are written. A log file does not record its commit index, so
pass a data directory or --committed.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1 --output log.ndjson',
    `<%= config.bin %> <%= command.id %> node1 --format csv --where 'op == "put"'`,
    '<%= config.bin %> <%= command.id %> node1 --output log.parquet',
    '<%= config.bin %> <%= command.id %> node1 --format original --output original.log',
  ];

  static override args = defineLogArgument();

  static override flags = {
    format: Flags.option({
      description: 'Output format. Default: csv or parquet if --output has that extension, and otherwise ndjson.',
      options: FORMATS,
    })(),
    output: Flags.string({
      char: 'o',
      parse: async (text) => checkDestination(text),
      description: 'Write to this new file. Default: - (standard output).',
      helpValue: 'FILE',
    }),
    committed: createIndexFlag('With --format original, treat entries up to this index as committed.'),
    'escape-formulas': Flags.boolean({
      description:
        'In CSV, put an apostrophe before each cell that a spreadsheet would run as a formula. This is the default. --no-escape-formulas writes the exact cells.',
      allowNo: true,
    }),
    ...secretsFlags,
    ...selectionFlags,
    ...tailFlag,
    ...dirFlags,
    ...logServerFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogExport);
    const log = await this.chooseLog(args.log, { command: 'log export', flags, replay: 'none' });
    const { format = inferFormat(flags.output), committed: committedIndex, 'escape-formulas': escapesFormulas } = flags;
    const outputPath = flags.output === STDIO_PATH ? undefined : flags.output;
    if (format === 'original' && describeSelection(flags) !== undefined)
      throw createUsageError(
        '--format original writes all committed entries, so it cannot be combined with a selection.',
      );
    if (format !== 'original' && committedIndex !== undefined)
      throw createUsageError('--committed needs --format original. For other formats, use --to INDEX.');
    if (format !== 'csv' && escapesFormulas) throw createUsageError('--escape-formulas needs --format csv.');
    if (outputPath === undefined && (format === 'original' || format === 'parquet'))
      requireRedirectedOutput(`--format ${format}`, suggest('log export', [...log.args, { format, output: 'FILE' }]));
    const { location, writerStatus } = await this.openLog(log, flags, format === 'original' ? findNativeLog : findLog);
    const selection = await resolveSelection(location, flags, this.note);
    const masker = this.createMasker(flags);
    const counters: ExportCounters = { entries: 0, problems: 0, nonCommands: 0 };
    await withThroughputBar('Exporting', async ({ update }) => {
      // Hide the progress bar if the rows go to the terminal too: they would overwrite each other.
      const progress =
        outputPath === undefined && process.stdout.isTTY ? undefined : await createLogProgress(location, update);
      const options = { writerStatus, selection, progress, secrets: masker, escapesFormulas };
      if (format === 'original') {
        const commitIndex = await resolveCommitIndex(location, committedIndex);
        await this.#writeOutput(exportPeterbourgonLog(location, commitIndex, counters, progress), outputPath);
      } else if (format === 'parquet') await this.#writeOutput(exportParquet(location, counters, options), outputPath);
      else await this.#writeOutput(exportAsText(location, format, counters, options), outputPath);
    });
    this.#reportCounts(location, counters);
    if (counters.problems > 0) await this.markIfDamaged(location);
    noteUntimedEntries(selection, this.note);
    this.noteMasked(masker);
  }

  async #writeOutput(chunks: AsyncIterable<string | Uint8Array>, path: string | undefined): Promise<void> {
    if (path !== undefined) return await writeNewFile(path, chunks);
    for await (const chunk of chunks) await this.write(chunk);
  }

  #reportCounts({ path }: LogLocation, { problems, nonCommands }: ExportCounters): void {
    if (problems > 0)
      this.note(`Skipped ${pluralize(problems, 'damaged range')}. To list them: ${suggest('log verify', [path])}`);
    if (nonCommands > 0)
      this.note(
        `${pluralize(nonCommands, 'no-op, configuration or session command', 'no-ops, configurations and session commands')} written. peterbourgon/raft will treat them as ordinary commands.`,
      );
  }
}

function inferFormat(path = '') {
  return (['csv', 'parquet'] as const).find((format) => path.toLowerCase().endsWith(`.${format}`)) ?? 'ndjson';
}

async function resolveCommitIndex(location: LogLocation, committedFlag: bigint | undefined): Promise<bigint> {
  const commitIndex = committedFlag ?? (await readCommitHint(location));
  if (commitIndex > 0n) return commitIndex;
  throw createUsageError(`${location.path} does not record which entries are committed.`, [
    'Use the data directory of a node, or give the last committed index: --committed INDEX',
    suggest('status', [], 'shows it for a running cluster'),
  ]);
}
