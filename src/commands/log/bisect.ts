import * as Flags from '@oclif/core/flags';
import { prose } from '../../cli/base-command.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { escapeLineIfTty } from '../../cli/io/terminal.ts';
import { backupFlag } from '../../cli/log/backup-flag.ts';
import { formatKvValue } from '../../cli/log/change-lines.ts';
import { logArgument } from '../../cli/log/find-log.ts';
import { fitChange, formatValues, renderBelow } from '../../cli/log/fit-change.ts';
import { LogCommand, secretsFlags } from '../../cli/log/log-command.ts';
import { formatEntryTime, formatInspectHeading, formatInspectRow } from '../../cli/log/log-lines.ts';
import { loadMemberNames } from '../../cli/log/member-names.ts';
import { loadReplayMachine, replayMachineFlag, throwIfForeignLog } from '../../cli/log/replay-machine.ts';
import { logServerFlags } from '../../cli/log/server-flags.ts';
import { walDirFlag } from '../../cli/log/wal-dir-flag.ts';
import { measureText } from '../../cli/tui/screen/text-width.ts';
import { createLogSource } from '../../inspect/log/create-source.ts';
import type { InspectRow } from '../../inspect/log/entry/output-rows.ts';
import { omitMaskedValues } from '../../inspect/log/entry/secrets.ts';
import { getIndexName, type IndexName, type LogLocation } from '../../inspect/log/locate.ts';
import { createLogProgress } from '../../inspect/log/progress.ts';
import { qualifyKey } from '../../inspect/model/foreign-entry.ts';
import {
  type BisectChange,
  type BisectResult,
  bisectLog,
  bisectMachineLog,
  compileBisectCondition,
} from '../../inspect/tools/history/bisect.ts';
import { bisectLargeLog, isLargeHistory } from '../../inspect/tools/history/bisect-large.ts';
import { bisectRanges } from '../../inspect/tools/history/bisect-ranges.ts';
import { RaftError } from '../../lib/errors.ts';

export class LogBisect extends LogCommand {
  static override summary = 'Find the first entry after which a condition holds.';

  static override description =
    prose`Replays the log, from the first entry or from a snapshot, and tests the condition after each entry. Reports
the first entry that changes it from false to true. The exit code is 3 if there is no such entry, and 65 if damage may
hide it. Safe to run on a live node.

The Common Expression Language (CEL) variables are "state" (a map of keys to values) and the entry's "index", "term",
"kind", "op", "key" and "value". If the result depends on the value of a missing key, the condition is false. With
--machine FILE, "state" is your machine's state, and "text" replaces "key" and "value". The machine must be built with
defineMachine.`;

  static override examples = [
    `<%= config.bin %> <%= command.id %> node1 --when 'state["greeting"] == "hello"'`,
    `<%= config.bin %> <%= command.id %> node1 --when '!("user/ann" in state)'`,
    `<%= config.bin %> <%= command.id %> node1 --when 'size(state) > 1000' --json`,
    `<%= config.bin %> <%= command.id %> node1 --machine queue.js --when 'size(state.jobs) > 100'`,
  ];

  static override args = logArgument;

  static override flags = {
    when: Flags.string({ description: 'The condition, in CEL.', helpValue: 'CONDITION', required: true }),
    ...replayMachineFlag,
    ...backupFlag,
    ...walDirFlag,
    ...secretsFlags,
    ...dirFlags,
    ...logServerFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogBisect);
    const log = await this.chooseLog(args.log, {
      command: 'log bisect',
      args: [{ when: flags.when }],
      flags,
      replay: 'history',
    });
    const machine = await loadReplayMachine(flags.machine);
    const { location, writerStatus, earlierRanges = [], damage } = await this.openLog(log, flags);
    throwIfForeignLog(location, machine);
    const masker = this.createMasker(flags);
    const members = this.jsonEnabled() ? undefined : await loadMemberNames(location, flags.dir);
    let lostAfter: bigint | undefined;
    const onLoss = (index: bigint) => (lostAfter ??= index);
    const bisectRange = (range: LogLocation) =>
      withThroughputBar('Replaying', async ({ update }) => {
        const options = { writerStatus, members, onLoss, progress: await createLogProgress(range, update) };
        if (machine !== undefined) return await bisectMachineLog(range, flags.when, { ...options, machine });
        const condition = await compileBisectCondition(flags.when);
        const bisect = (await isLargeHistory(range)) ? bisectLargeLog : bisectLog;
        return await bisect(createLogSource(range), condition, { ...options, secrets: masker });
      });
    const result = await bisectRanges([...earlierRanges, location], bisectRange);
    await this.checkSources(location);
    // The replay reads ahead, and damage after the first match does not change it.
    if (
      lostAfter !== undefined &&
      (result.type === 'none' || result.row.type !== 'entry' || BigInt(result.row.index) > lostAfter)
    )
      await this.markIfDamaged(location);
    for (const gapNote of result.gaps) this.note(gapNote);
    if (result.type === 'none') throw damage ?? createNoMatchError(result, getIndexName(location));
    const { row, revision, changes, keys } = result;
    const json = changes.map(omitMaskedValues);
    masker.maskedCount = changes.filter(({ masked }) => masked).length || masker.maskedCount;
    const width = process.stdout.columns || Infinity;
    this.printResult({ ...row, revision: revision?.toString(), change: json[0] ?? null, changes: json, keys }, () =>
      [...formatMatch(row, revision, width), ...changes.map((change) => formatKeyChange(change, width))].join('\n'),
    );
    this.noteMasked(masker);
  }
}

function formatMatch(row: InspectRow, revision: number | undefined, width: number): readonly string[] {
  // A change that only a database or backup of etcd has comes without an index and a term.
  const isRevision = row.type === 'entry' && row.term === '0' && revision !== undefined;
  const table = isRevision
    ? [formatInspectHeading('revision'), formatInspectRow({ ...row, index: String(revision) }, 'revision')]
    : [formatInspectHeading(), formatInspectRow(row)];
  if (row.type !== 'entry' || table.every((line) => measureText(line) <= width)) return table;
  const position = isRevision ? `revision ${revision}` : `index ${row.index} (term ${row.term})`;
  const time = row.time === undefined ? '' : `, ${formatEntryTime(row.time, row.timeIs)}`;
  return [`${position}${time}${renderBelow(row.preview, width)}`];
}

function formatKeyChange(change: BisectChange, width: number): string {
  const { before, after, words: description } = change;
  const label = `${JSON.stringify(qualifyKey(change))}: `;
  const line = `${label}${description ?? `${formatKvValue(before)} -> ${formatKvValue(after)}`}`;
  if (measureText(line) <= width) return escapeLineIfTty(line);
  return fitChange(label, description ?? formatValues(change), width, change);
}

function createNoMatchError(
  { lastIndex, wasAlwaysTrue, heldBefore: wasTrueInitially }: Extract<BisectResult, { type: 'none' }>,
  indexName: IndexName,
): RaftError {
  if (lastIndex === 0n) return new RaftError('answered-no', 'The log has no entries.');
  if (wasTrueInitially && !wasAlwaysTrue)
    return new RaftError(
      'answered-no',
      `No entry up to ${indexName} ${lastIndex} made the condition true. It was already true in the earliest known state.`,
    );
  const verdict = wasAlwaysTrue ? 'always true' : 'never true';
  return new RaftError('answered-no', `The condition is ${verdict}, up to ${indexName} ${lastIndex}.`);
}
