import * as Flags from '@oclif/core/flags';
import type { InferredFlags } from '@oclif/core/interfaces';
import { prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { getSignalExitCode } from '../../cli/io/signals.ts';
import { canUseFullScreen } from '../../cli/io/terminal.ts';
import { backupFlag } from '../../cli/log/backup-flag.ts';
import type { OpenedLog } from '../../cli/log/chosen-log.ts';
import { isClusterDirectory, isStreamOrArchive, logArgument } from '../../cli/log/find-log.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import { computeCommandWidth, formatInspectHeading, formatInspectRow } from '../../cli/log/log-lines.ts';
import { loadMemberNames } from '../../cli/log/member-names.ts';
import { loadReplayMachine, replayMachineFlag, throwIfForeignLog } from '../../cli/log/replay-machine.ts';
import { noteUntimedEntries, resolveSelection } from '../../cli/log/resolve-selection.ts';
import { describeNoMatch, describeSelection, selectionFlags } from '../../cli/log/selection-flags.ts';
import { explainIgnoredServer, logServerFlags } from '../../cli/log/server-flags.ts';
import { walDirFlag } from '../../cli/log/wal-dir-flag.ts';
import { MemberHistory } from '../../inspect/log/entry/members.ts';
import {
  type InspectRow,
  inspectLog,
  maskItemSecrets,
  moveToOrigin,
  type OutputRowOptions,
  readSelectedItems,
  toInspectRow,
} from '../../inspect/log/entry/output-rows.ts';
import type { SecretMasker } from '../../inspect/log/entry/secrets.ts';
import { MatchCount, Selector } from '../../inspect/log/entry/selection.ts';
import { isPastCommitIndex, type KnownCommitIndex } from '../../inspect/log/known-commit.ts';
import { getIndexName, type LogLocation } from '../../inspect/log/locate.ts';
import { requireLogMachine } from '../../inspect/log/log-machine.ts';
import { startReplay } from '../../inspect/log/replay/replay.ts';
import { tailLog } from '../../inspect/log/tail-log.ts';
import { createUsageError } from '../../lib/errors.ts';
import { suggest } from '../../lib/text/suggestion.ts';

export class LogInspect extends LogCommand {
  static override summary = 'Browse a log, including any damaged regions, or several logs side by side.';

  static override description =
    prose`In a terminal, opens a full-screen viewer: press ? for help and q to quit. Otherwise prints a table, or one
object per line with --json. Filters do not hide damage, except outside the range set by --from and --to. Safe to run
on a live node, where a write in progress does not count as damage.

With several logs or --all, shows a row for each index and a column for each log, with the term of its entry. It takes
the same logs as raft log diff, which also has the JSON output.`;

  static override strict = false;

  static override examples = [
    '<%= config.bin %> <%= command.id %> node1',
    '<%= config.bin %> <%= command.id %> node1 --follow',
    '<%= config.bin %> <%= command.id %> --follow --server host-a:7600',
    '<%= config.bin %> <%= command.id %> node1 node2 node3',
    '<%= config.bin %> <%= command.id %> --all --follow',
    '<%= config.bin %> <%= command.id %> ./node1 --from 100 --to 199',
    '<%= config.bin %> <%= command.id %> node1 --kind configuration --kind noop',
    `<%= config.bin %> <%= command.id %> node1 --where 'size > 1000 || key == "greeting"'`,
  ];

  static override args = logArgument;

  static override flags = {
    all: Flags.boolean({ description: 'Show the logs of all nodes of the cluster side by side.' }),
    follow: Flags.boolean({
      char: 'f',
      description:
        'Keep printing new entries until you press Ctrl-C. With --to, stop at that index, unless the log is stored in .wal files.',
    }),
    ...replayMachineFlag,
    ...backupFlag,
    ...walDirFlag,
    ...secretsFlags,
    ...selectionFlags,
    ...dirFlags,
    ...logServerFlags,
  };

  readonly #members = new MemberHistory();
  #commitIndex: KnownCommitIndex;
  #hasPassedCommitIndex = false;

  async run(): Promise<void> {
    const { args, argv, flags } = await this.parse(LogInspect);
    if (flags.all || argv.length > 1) return await this.#showSideBySide(argv.map(String), flags);
    const isFullScreen = canUseFullScreen() && !this.jsonEnabled();
    // Ink, the terminal UI library, is slow to load, so it loads only if needed, and while the log is being opened.
    const inspectorModule = isFullScreen ? import('../../cli/tui/inspector/run-inspector.ts') : undefined;
    const log = await this.chooseLog(args.log, {
      command: 'log inspect',
      flags,
      replay: isFullScreen ? 'on-demand' : 'none',
      describesMembers: !this.jsonEnabled(),
    });
    if (flags.follow && !log.stage && (await isStreamOrArchive(log.name)))
      throw createUsageError('--follow does not work with standard input or an archive.', [
        suggest('log inspect', log.args, 'shows the whole log'),
      ]);
    const { location, writerStatus, live, title: name = log.name } = await this.openLog(log, flags);
    using _ = live;
    const selection = await resolveSelection(location, flags, this.note);
    const machine = await loadReplayMachine(flags.machine, isFullScreen);
    throwIfForeignLog(location, machine);
    // Starting a replay throws if the machine does not match the log. Fail now, not when the user opens the state view.
    // A staged log may not have its snapshot yet.
    if (machine !== undefined)
      await (log.stage ? requireLogMachine(location, machine.name) : startReplay(location, { machine }));
    if (inspectorModule !== undefined) {
      const { runInspector } = await inspectorModule;
      const selectionLabel = describeSelection(flags);
      const selectionOptions = selectionLabel === undefined ? {} : { selection, selectionLabel };
      const sourceFlags = { 'wal-dir': flags['wal-dir'], backup: flags.backup };
      const request = { location, live, sourceFlags, writerStatus, machine, ...selectionOptions, name };
      const exit = await runInspector({ ...request, isFollowing: flags.follow, areSecretsMasked: !flags.secrets });
      noteUntimedEntries(selection, this.note);
      return exit === 'interrupted' ? this.exit(getSignalExitCode('SIGINT')) : undefined;
    }
    await loadMemberNames(location, this.#members);
    if (!this.jsonEnabled() && location.segments[0].format !== undefined)
      await (await import('../../inspect/log/names.ts')).loadServerNames(location, this.#members);
    this.#commitIndex = await this.readKnownCommitIndex(location);
    this.print(formatInspectHeading(getIndexName(location)));
    const masker = this.createMasker(flags);
    if (flags.follow) {
      // Following never finishes, so the existing entries are checked for timestamps first.
      if (selection.hasTimeRange) for await (const _ of readSelectedItems(location, { writerStatus, selection }));
      noteUntimedEntries(selection, this.note);
      const selector = new Selector(selection, location, { isFollowing: true });
      return await this.#printAndFollow({ location, live }, selector, masker, () =>
        this.warnIfSecretsShown(flags, masker),
      );
    }
    const matchCount = new MatchCount();
    const options = { writerStatus, selection, matches: matchCount, secrets: masker, ...this.#rowOptions };
    for await (const row of inspectLog(location, options)) await this.#printRow(row, location);
    this.warnIfSecretsShown(flags, masker);
    this.note(describeNoMatch(flags, matchCount));
    noteUntimedEntries(selection, this.note);
  }

  async #showSideBySide(names: readonly string[], flags: InferredFlags<typeof LogInspect.flags>): Promise<void> {
    if (this.jsonEnabled())
      throw createUsageError('Several logs side by side have no JSON output.', [
        suggest('log diff', [
          ...names,
          { entries: true, json: true, server: flags.server?.join(','), tls: flags.tls?.join(',') },
        ]),
      ]);
    const singleLogFlags = Object.keys({ ...selectionFlags, ...backupFlag, ...walDirFlag, ...replayMachineFlag });
    const singleLogFlag = singleLogFlags.find((name) => name in flags);
    if (singleLogFlag !== undefined) throw createUsageError(`--${singleLogFlag} works only with a single log.`);
    if (flags.all && !names.every(isClusterDirectory))
      throw createUsageError('--all shows a whole cluster. Omit it, or the names of the logs.');
    if (flags.follow && !canUseFullScreen()) throw createUsageError('--follow needs a terminal to show several logs.');
    if (flags.server !== undefined) return await this.#showMembers(names, flags);
    this.noteText(await explainIgnoredServer(this.argv, { command: 'log inspect', flags, names }));
    const { formatLogTable, openLogTable } = await import('../../cli/log/log-table.ts');
    const { dir } = flags;
    const table = await openLogTable(names, {
      dir,
      note: this.note,
      skipsMissing: names.length <= 1 && canUseFullScreen(),
      requireLog: (name) => this.requireLog(name, dir),
    });
    if (!canUseFullScreen()) {
      for await (const text of formatLogTable(table, this.createMasker(flags))) await this.write(text);
      return;
    }
    const { runTable } = await import('../../cli/tui/inspector/table/run-table.ts');
    const exit = await runTable(table, { isFollowing: flags.follow, areSecretsMasked: !flags.secrets });
    if (exit === 'interrupted') this.exit(getSignalExitCode('SIGINT'));
  }

  async #showMembers(names: readonly string[], flags: InferredFlags<typeof LogInspect.flags>): Promise<void> {
    if (!canUseFullScreen()) {
      const { formatRemoteTable } = await import('../../cli/log/member-logs.ts');
      for await (const text of formatRemoteTable(flags, names, this.createMasker(flags), this.note))
        await this.write(text);
      return;
    }
    const { inspectMembers } = await import('../../cli/tui/inspector/remote-views.ts');
    const exit = await inspectMembers(flags, names, { isFollowing: flags.follow, areSecretsMasked: !flags.secrets });
    if (exit === 'interrupted') this.exit(getSignalExitCode('SIGINT'));
  }

  /** `--json` keeps the raw preview and its default limit: `raft log dump` is for full entries. */
  get #rowOptions(): OutputRowOptions {
    if (this.jsonEnabled()) return { commitIndex: this.#commitIndex };
    const previewMax = process.stdout.isTTY ? computeCommandWidth(process.stdout.columns) : Number.POSITIVE_INFINITY;
    return { previewMax, members: this.#members };
  }

  async #printAndFollow(
    { location, live }: Pick<OpenedLog, 'location' | 'live'>,
    selector: Selector,
    masker: SecretMasker,
    warnIfSecretsShown: () => void,
  ): Promise<void> {
    const onCaughtUp = async () => {
      // The commit index was read at the start, so it does not apply to entries that arrive later.
      this.#commitIndex = undefined;
      this.noteText(await live?.poll());
    };
    let nextIndex = location.segments[0].firstIndex ?? 1n;
    for await (const event of tailLog(location, { onCaughtUp })) {
      if (event.type === 'cut') {
        const { name, firstIndex = 1n } = event.segment;
        const where = location.isStaged ? 'its log' : `${name} at offset ${event.offset}`;
        this.note(
          firstIndex > nextIndex
            ? `The node compacted entries ${nextIndex} to ${firstIndex - 1n} before they could be read.`
            : `The node truncated ${where}. The entries below replace the removed ones.`,
        );
        continue;
      }
      if (event.item.type === 'entry') nextIndex = event.item.frame.index + 1n;
      this.#members.observeItem(event);
      const placed = moveToOrigin(event, location);
      const { isShown, shouldStop } = selector.evaluate(placed.item);
      const hasWarned = masker.hasShownSecret;
      if (isShown) await this.#printRow(toInspectRow(maskItemSecrets(placed, masker), this.#rowOptions), location);
      if (!hasWarned) warnIfSecretsShown();
      if (shouldStop) return;
    }
  }

  async #printRow(row: InspectRow, location: LogLocation): Promise<void> {
    const isPast = row.type === 'entry' && isPastCommitIndex({ index: BigInt(row.index) }, this.#commitIndex);
    if (isPast && !this.#hasPassedCommitIndex && !this.jsonEnabled())
      this.note(`The entries after index ${this.#commitIndex} are not known to be committed.`);
    this.#hasPassedCommitIndex ||= isPast;
    await this.writeResult(row, () => formatInspectRow(row, getIndexName(location)));
  }
}
