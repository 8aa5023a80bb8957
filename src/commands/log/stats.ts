import * as Flags from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import { prose } from '../../cli/base-command.ts';
import { countFlag, dirFlags } from '../../cli/flags/flags.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { defineLogArgument, getReadablePath } from '../../cli/log/find-log.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import { loadMemberNames } from '../../cli/log/member-names.ts';
import { noteUntimedEntries, resolveSelection } from '../../cli/log/resolve-selection.ts';
import { describeSelection, selectionFlags, tailFlag } from '../../cli/log/selection-flags.ts';
import { logServerFlags } from '../../cli/log/server-flags.ts';
import { renderBackupStats, renderLogStats, renderSpaceReport } from '../../cli/log/stats-lines.ts';
import { chooseLogFinder, walDirFlag } from '../../cli/log/wal-dir-flag.ts';
import { createLogSource } from '../../inspect/log/create-source.ts';
import { createLogProgress } from '../../inspect/log/progress.ts';
import { listGroupsBySize } from '../../inspect/model/tally.ts';
import { loadForeignFor } from '../../inspect/open/foreign-files.ts';
import { computeLogStats } from '../../inspect/tools/report/stats.ts';
import { KEY_BYTES_MAX } from '../../lib/limits.ts';

export class LogStats extends LogCommand {
  static override summary = 'Show the top writers, the busiest keys, and what takes up space.';

  static override description =
    prose`Counts entries and bytes (including entry headers) by kind, operation, key prefix, client, key, term and size.
The keys of a transaction share its bytes in proportion to their size. Nomad's entries are also counted by message type
and job. Kubernetes keys are grouped by resource, not by prefix. etcd clients are identified by user, by Kubernetes
component or node, or by the member that received the request ("via"). Safe to run on a live node.

For an etcd or Vault data directory, also shows what takes up space in the database and how to free it, unless you
filter the entries. For the database file alone, or an etcd backup, shows only that report. For a Consul, Nomad or Vault
backup, counts rows by type or key prefix.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1',
    '<%= config.bin %> <%= command.id %> ./node1 --from 100000',
    `<%= config.bin %> <%= command.id %> node1 --where 'op == "put"' --json`,
    '<%= config.bin %> <%= command.id %> /var/lib/etcd',
    '<%= config.bin %> <%= command.id %> backup.db',
  ];

  static override args = defineLogArgument("Another system's database or backup");

  static override flags = {
    separators: Flags.string({
      description: 'The characters that end a key prefix. Default: /:.',
      helpValue: 'CHARACTERS',
    }),
    depth: countFlag({ description: 'End a key prefix at its Nth separator. Default: 1.', max: KEY_BYTES_MAX }),
    ...secretsFlags,
    ...selectionFlags,
    ...tailFlag,
    ...walDirFlag,
    ...dirFlags,
    ...logServerFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogStats);
    const log = await this.chooseLog(args.log, {
      command: 'log stats',
      flags,
      replay: 'none',
      describesMembers: !this.jsonEnabled(),
    });
    if (!log.stage && (await this.#reportStateFile(log.name, flags))) return;
    const { location, writerStatus } = await this.openLog(log, flags, chooseLogFinder(flags));
    const selection = await resolveSelection(location, flags, this.note);
    // Nobody expects secrets in statistics, so previews are masked in JSON too.
    const masker = this.createMasker(flags);
    const options = { separators: flags.separators, depth: flags.depth, writerStatus, selection, secrets: masker };
    const members = this.jsonEnabled() ? undefined : await loadMemberNames(location, flags.dir);
    const previewMax = process.stdout.columns || undefined;
    const stats = await withThroughputBar('Counting', async ({ update }) =>
      computeLogStats(location, {
        ...options,
        members,
        previewMax,
        progress: await createLogProgress(location, update),
      }),
    );
    // Also measure the database next to the log, unless the user selected entries and so wants only their statistics.
    const isUnfiltered = describeSelection(flags) === undefined;
    const space = isUnfiltered
      ? await withThroughputBar('Measuring', ({ update }) => createLogSource(location).measureDiskUsage(update, flags))
      : undefined;
    if (space?.doubts) this.markUnconfirmed(space.doubts);
    // The log may contradict a database that looks sound by itself.
    else if (space?.isExact) await this.checkSources(location, 'database');
    if (stats.problems > 0) await this.markIfDamaged(location);
    if (isUnfiltered) await this.warnIfDamaged(location);
    this.printResult({ ...stats, space: space ?? null }, () => {
      const statsText = renderLogStats(stats, process.stdout.columns);
      return space === undefined ? statsText : [statsText, '', renderSpaceReport(space)];
    });
    noteUntimedEntries(selection, this.note);
  }

  /** Reports the disk usage of another system's database or backup. Returns false for any other file. */
  async #reportStateFile(log: string, flags: InferredFlags<typeof LogStats.flags>): Promise<boolean> {
    const file = await getReadablePath(log);
    const foreign = await loadForeignFor(file);
    if (foreign === undefined) return false;
    const stateFileUsage = await withThroughputBar('Measuring', ({ update }) =>
      foreign.measureStateFile(file, update, flags),
    );
    const noteIgnoredFilters = () => {
      if (Object.keys({ ...selectionFlags, ...tailFlag }).some((name) => name in flags))
        this.note('Filters are ignored: this is not a log.');
    };
    if (stateFileUsage !== undefined) {
      noteIgnoredFilters();
      this.markUnconfirmed(stateFileUsage.doubts);
      const space = { ...stateFileUsage, file: log };
      this.printResult({ space }, () => renderSpaceReport(space));
      return true;
    }
    const { index = 0n, term, rows } = (await foreign.readStateFileKeys(file, () => false)) ?? {};
    if (rows !== undefined) {
      noteIgnoredFilters();
      const backup = { file: log, index, term, groups: listGroupsBySize(rows) };
      this.printResult({ backup }, () => renderBackupStats(log, index, backup.groups));
    }
    return rows !== undefined;
  }
}
