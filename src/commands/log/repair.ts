// A donor is the log of another node (`--from`), from which a repair copies damaged or missing entries.

import { realpath } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import * as Flags from '@oclif/core/flags';
import { BaseCommand, prose } from '../../cli/base-command.ts';
import { optionalArgument } from '../../cli/flags/arguments.ts';
import { dirFlags } from '../../cli/flags/flags.ts';
import { STDIO_PATH } from '../../cli/flags/parse-values.ts';
import { withThroughputBar } from '../../cli/io/progress-bar.ts';
import { checkEachLog, chooseLogs } from '../../cli/log/choose-log.ts';
import { findNativeLog, isStreamOrArchive, type ResolvedLog } from '../../cli/log/find-log.ts';
import { formatInspectRow } from '../../cli/log/log-lines.ts';
import { loadMemberNames } from '../../cli/log/member-names.ts';
import { listPeerLogs } from '../../cli/log/most-committed-node.ts';
import { formatRepairedFile, formatRepairLoss, type RepairLoss, renderRepairPlan } from '../../cli/log/repair-lines.ts';
import { applyRepair } from '../../inspect/repair/apply.ts';
import { Donor } from '../../inspect/repair/donor.ts';
import { findBetterDonor } from '../../inspect/repair/find-donor.ts';
import { planRepair, type RepairPlan, suggestRepairFromDonor } from '../../inspect/repair/plan.ts';
import { locateRepairedLog, readLostRows, toPlanReport } from '../../inspect/repair/report.ts';
import { surveyLog } from '../../inspect/repair/survey.ts';
import { requireSameCluster } from '../../inspect/source/cluster-id.ts';
import { getDataDirectory, type LogLocation } from '../../inspect/source/locate.ts';
import { createLogProgress, type OnProgress } from '../../inspect/source/progress.ts';
import { verifyLog } from '../../inspect/source/verify.ts';
import { createUsageError, getExitCode, RaftError } from '../../lib/errors.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import { createSystemProcessTable } from '../../raft/processes.ts';
import { acquireLock } from '../../raft/storage/lock.ts';

export class LogRepair extends BaseCommand {
  static override summary = 'Repair a damaged log, or preview the repair and any data loss.';

  static override description =
    prose`Without --apply, only shows the plan and every entry that would be lost. A repair drops stray bytes, copies
entries from another node's log, or truncates the damaged one. It never removes entries that this node recorded as
committed, and keeps a copy of each file that it changes. The exit code is 65 if no safe repair exists, and 73 if you
pass --apply while a node is using the log.`;

  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> node2',
    '<%= config.bin %> <%= command.id %> node2 --from node1',
    '<%= config.bin %> <%= command.id %> node2 --from node1 --apply',
  ];

  static override args = {
    log: optionalArgument(
      'A log file, a data directory, a cluster directory, or a local node name. Default: all local nodes. --apply and --from need a single log.',
    ),
  };

  static override flags = {
    // Ignored, but older scripts may pass it. Printing the plan is the default.
    plan: Flags.boolean({ hidden: true, exclusive: ['apply'] }),
    apply: Flags.boolean({ description: 'Repair the log.' }),
    from: Flags.string({
      description: "Copy missing entries from another member's log.",
      helpValue: 'LOG',
    }),
    ...dirFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(LogRepair);
    const names =
      flags.apply || flags.from !== undefined
        ? [requireNamedLog(args.log, flags)]
        : await chooseLogs(args.log, { command: 'raft log repair', program: 'raft', flags, note: this.note });
    const repair = async (name: string) => (await this.#repairLog(name, flags)) !== 'refused';
    if (!(await checkEachLog(names, repair))) this.exit(getExitCode('damaged'));
  }

  async #repairLog(name: string, flags: RepairFlags): Promise<RepairPlan['verdict']> {
    if (await isStreamOrArchive(name))
      throw createUsageError('A log from standard input or an archive cannot be repaired.', [
        `${name === STDIO_PATH ? 'Save it to a file' : 'Unpack or copy it to a plain file'} first: raft log repair FILE`,
      ]);
    if (flags.from !== undefined && (await isStreamOrArchive(flags.from)))
      throw createUsageError('--from cannot read standard input or an archive.', ['Save the log to a file first.']);
    const damagedLog = await findNativeLog(name, flags.dir, this.note);
    throwIfSegmentOfLog(damagedLog.location);
    if (flags.apply) throwIfInUse(damagedLog);
    const donorLog = flags.from === undefined ? undefined : await findNativeLog(flags.from, flags.dir, this.note);
    if (donorLog !== undefined) {
      await throwIfSameLog(damagedLog, donorLog);
      await requireSameCluster(damagedLog.location, donorLog.location);
    }
    if (flags.apply) return await this.#applyRepair(damagedLog.location, donorLog);
    const plan = await buildRepairPlan(damagedLog.location, donorLog);
    await this.#printPlan(plan, 'what would be lost:');
    if (plan.verdict === 'repairable' && !this.jsonEnabled()) await this.#suggestNextStep(plan, donorLog);
    return plan.verdict;
  }

  async #suggestNextStep(plan: RepairPlan, donorLog: ResolvedLog | undefined): Promise<void> {
    const { location } = plan.survey;
    const formatCommand = (donorPath: string | undefined) =>
      `raft log repair ${quoteShellArg(location.path)}${donorPath === undefined ? '' : ` --from ${quoteShellArg(donorPath)}`}`;
    this.note(`Nothing was changed. To apply this plan: ${formatCommand(donorLog?.location.path)} --apply`);
    if (plan.abstainThrough === undefined) return;
    const peers = await listPeerLogs(location);
    const donor = await withThroughputBar('Comparing', ({ update }) => findBetterDonor(plan, peers, update));
    if (donor !== undefined) this.note(`To keep more entries: ${formatCommand(donor.name)}`);
  }

  async #applyRepair(location: LogLocation, donorLog: ResolvedLog | undefined): Promise<RepairPlan['verdict']> {
    // A closed standard output must not interrupt the repair.
    this.continueWithoutOutput();
    const directory = getDataDirectory(location);
    const directoryLock =
      directory === undefined ? undefined : await acquireLock(directory, createSystemProcessTable(), { id: 'repair' });
    try {
      // Plan while holding the lock, because the log may change until the lock is taken.
      const plan = await buildRepairPlan(location, donorLog);
      await this.#printPlan(plan, 'this will be lost:');
      if (plan.verdict !== 'repairable') return plan.verdict;
      const files = await withThroughputBar('Writing', async ({ update }) => {
        // Open the donor again: a `Donor` can be read only once, and planning has consumed the first instance.
        await using donor = donorLog === undefined ? undefined : await openDonor(donorLog, () => {});
        return await applyRepair(plan, donor, update);
      });
      for (const file of files) await this.writeResult({ type: 'done', ...file }, () => formatRepairedFile(file));
      await this.#verifyRepaired(location, plan);
      return plan.verdict;
    } finally {
      await directoryLock?.release();
    }
  }

  /** Prints the plan and, under `lossHeading`, the entries that it drops. */
  async #printPlan(plan: RepairPlan, lossHeading: string): Promise<void> {
    // `survey` is the result of scanning the damaged log.
    const directory = getDataDirectory(plan.survey.location);
    const report = toPlanReport(await suggestLocalDonor(plan));
    this.printResult(report, () => this.rewriteSuggestedCommands(renderRepairPlan(report, directory !== undefined)));
    const loss: RepairLoss = { entryCount: 0, damagedRangeCount: 0, firstIndex: undefined, lastIndex: undefined };
    const members = this.jsonEnabled() ? undefined : await loadMemberNames(plan.survey.location);
    for await (const row of readLostRows(plan, members)) {
      if (loss.entryCount + loss.damagedRangeCount === 0) this.print(lossHeading);
      if (row.type === 'entry') {
        loss.entryCount++;
        loss.firstIndex ??= row.index;
        loss.lastIndex = row.index;
      } else loss.damagedRangeCount++;
      await this.writeResult({ ...row, type: 'lost' }, () => formatInspectRow(row));
    }
    if (loss.entryCount + loss.damagedRangeCount > 0) this.print(formatRepairLoss(loss));
  }

  async #verifyRepaired(location: LogLocation, { abstainThrough }: RepairPlan): Promise<void> {
    const repaired = await locateRepairedLog(location);
    await withThroughputBar('Checking', async ({ update }) => {
      for await (const { file, ok, problems } of verifyLog(repaired, { onProgress: update })) {
        if (ok) continue;
        throw new RaftError('damaged', `${file} is still damaged: ${problems[0]?.detail ?? 'the cause is unknown'}.`, {
          suggestions: ['The original files are kept as FILE.damaged-N.'],
        });
      }
    });
    this.print(
      // `abstainThrough` is set if the node may have lost acknowledged entries, and so must not start an election.
      abstainThrough === undefined
        ? 'The log is repaired.'
        : 'The log is repaired. The node can catch up only when another node is the leader. If none is elected, run: raft recover plan',
    );
  }
}

interface RepairFlags {
  readonly apply: boolean;
  readonly from?: string | undefined;
  readonly dir?: string | undefined;
}

/** A repair can discard entries, so it never runs on a log that the user did not name. */
function requireNamedLog(name: string | undefined, { apply }: RepairFlags): string {
  if (name !== undefined) return name;
  throw createUsageError(`With ${apply ? '--apply' : '--from'}, you must name the log to repair.`, [
    'raft log repair   # shows which local nodes are damaged',
  ]);
}

/** In a local cluster, replaces the general advice of a refusal with the node to copy from. */
async function suggestLocalDonor(plan: RepairPlan): Promise<RepairPlan> {
  const { survey } = plan;
  const peers = plan.verdict === 'refused' ? await listPeerLogs(survey.location) : [];
  const [peer] = peers;
  if (peer === undefined) return plan;
  const donor = await withThroughputBar('Comparing', ({ update }) => findBetterDonor(plan, peers, update));
  const suggestion =
    donor === undefined
      ? `raft log repair ${quoteShellArg(dirname(peer.name))}   # found no usable log to copy from; if the others are damaged too, repair them first`
      : suggestRepairFromDonor(survey, donor.name);
  const others = plan.suggestions.filter((line) => line !== suggestRepairFromDonor(survey));
  return { ...plan, suggestions: [suggestion, ...others] };
}

async function buildRepairPlan(location: LogLocation, donorLog: ResolvedLog | undefined): Promise<RepairPlan> {
  const survey = await withThroughputBar('Reading', async ({ update }) =>
    surveyLog(location, await createLogProgress(location, update)),
  );
  if (donorLog === undefined) return await planRepair(survey, undefined);
  return await withThroughputBar('Comparing', async ({ update }) => {
    await using donor = await openDonor(donorLog, update);
    return await planRepair(survey, donor);
  });
}

async function openDonor({ location, writerStatus }: ResolvedLog, onProgress: OnProgress): Promise<Donor> {
  const progress = await createLogProgress(location, onProgress);
  return await Donor.open({ name: location.path, location, writerStatus, progress });
}

/** Throws if the user named one segment file inside a data directory, instead of the directory. */
function throwIfSegmentOfLog(location: LogLocation): void {
  const directory = getDataDirectory(location);
  if (location.kind !== 'file' || directory === undefined) return;
  throw createUsageError(`${location.path} is only one segment of a log. Repair the whole log.`, [
    `raft log repair ${quoteShellArg(directory)}`,
  ]);
}

async function throwIfSameLog({ location }: ResolvedLog, donorLog: ResolvedLog): Promise<void> {
  const [path, donorPath] = await Promise.all(
    [location, donorLog.location].map(({ segments }) => realpath(segments[0].path)),
  );
  if (path === donorPath) throw createUsageError('--from must be the log of another node.');
}

function throwIfInUse({ location, writerStatus }: ResolvedLog): void {
  if (writerStatus === 'none') return;
  const nodeName = basename(getDataDirectory(location) ?? 'NODE');
  const subject = writerStatus === 'running' ? 'A node is using' : 'A node may be using';
  throw new RaftError('already-running', `${subject} ${location.path}. Nothing was changed.`, {
    suggestions: [
      `Stop the node first: raft cluster stop ${quoteShellArg(nodeName)}`,
      `To check it without changes: raft log verify ${quoteShellArg(location.path)}`,
    ],
  });
}
