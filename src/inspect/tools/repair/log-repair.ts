// Runs a repair from start to end: check the request, lock, plan, write, and verify.

import { realpath } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { createUsageError, RaftError } from '../../../lib/errors.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { createSystemProcessTable } from '../../../raft/processes.ts';
import { acquireLock } from '../../../raft/storage/lock.ts';
import { requireSameCluster } from '../../log/cluster-id.ts';
import { getDataDirectory, type LogLocation } from '../../log/locate.ts';
import type { NamedLog } from '../../log/log-cursor.ts';
import { createLogProgress, type OnProgress } from '../../log/progress.ts';
import { verifyLog } from '../../log/verify.ts';
import { applyRepair, type RepairedFile } from './apply.ts';
import { Donor } from './donor.ts';
import { findBetterDonor } from './find-donor.ts';
import { planRepair, type RepairPlan, suggestRepairFromDonor } from './plan.ts';
import { locateRepairedLog } from './report.ts';
import { surveyLog } from './survey.ts';

type Log = Pick<NamedLog, 'location' | 'writerStatus'>;

export interface RepairRequest {
  readonly log: Log;
  /** The log of another node, from which to copy damaged or missing entries. */
  readonly donor: Log | undefined;
  /** Lists the logs of the other nodes of a local cluster, to suggest a donor. */
  listPeers(): Promise<readonly NamedLog[]>;
  /** Runs a phase, and shows its progress. */
  runPhase<T>(label: string, run: (onProgress: OnProgress) => Promise<T>): Promise<T>;
}

interface RepairObserver {
  /** Called before any file changes, while the entries that the plan drops can still be read. */
  onPlan(plan: RepairPlan): Promise<void>;
  onFile(file: RepairedFile): Promise<void>;
}

/** Plans a repair, and changes nothing. Errors: `usage`, `configuration`. */
export async function previewRepair(request: RepairRequest): Promise<RepairPlan> {
  throwIfSegmentOfLog(request.log.location);
  await throwIfWrongDonor(request);
  return await buildPlan(request);
}

/** Repairs the log if that is safe, and returns the plan. Errors: also `already-running`, `damaged`. */
export async function repairLog(request: RepairRequest, observer: RepairObserver): Promise<RepairPlan> {
  const { log, donor, runPhase } = request;
  throwIfSegmentOfLog(log.location);
  throwIfInUse(log);
  await throwIfWrongDonor(request);
  const directory = getDataDirectory(log.location);
  const lock =
    directory === undefined ? undefined : await acquireLock(directory, createSystemProcessTable(), { id: 'repair' });
  try {
    // Plan while holding the lock, because the log may change until the lock is taken.
    const plan = await buildPlan(request);
    await observer.onPlan(plan);
    if (plan.verdict !== 'repairable') return plan;
    const files = await runPhase('Writing', async (onProgress) => {
      // Open the donor again: a `Donor` can be read only once, and planning has consumed the first instance.
      await using entries = donor && (await openDonor(donor, () => {}));
      return await applyRepair(plan, entries, onProgress);
    });
    for (const file of files) await observer.onFile(file);
    await runPhase('Checking', (onProgress) => throwIfStillDamaged(log.location, onProgress));
    return plan;
  } finally {
    await lock?.release();
  }
}

/** Returns a local node with which a repair would keep more entries than `plan`. */
export async function findLocalDonor(
  plan: RepairPlan,
  { listPeers, runPhase }: RepairRequest,
): Promise<NamedLog | undefined> {
  return await runPhase('Comparing', async (onProgress) => findBetterDonor(plan, await listPeers(), onProgress));
}

async function buildPlan(request: RepairRequest): Promise<RepairPlan> {
  const { log, donor, runPhase } = request;
  const survey = await runPhase('Reading', async (onProgress) =>
    surveyLog(log.location, await createLogProgress(log.location, onProgress)),
  );
  const plan = await runPhase('Comparing', async (onProgress) => {
    await using entries = donor && (await openDonor(donor, onProgress));
    return await planRepair(survey, entries);
  });
  return plan.verdict === 'refused' ? await suggestLocalDonor(plan, request) : plan;
}

/** In a local cluster, replaces the general advice of a refusal with the node to copy from. */
async function suggestLocalDonor(plan: RepairPlan, request: RepairRequest): Promise<RepairPlan> {
  const { survey } = plan;
  const [peer] = await request.listPeers();
  if (peer === undefined) return plan;
  const donor = await findLocalDonor(plan, request);
  const suggestion =
    donor === undefined
      ? suggest(
          'log repair',
          [dirname(peer.name)],
          'found no usable log to copy from; if the others are damaged too, repair them first',
        )
      : suggestRepairFromDonor(survey, donor.name);
  const others = plan.suggestions.filter((line) => line !== suggestRepairFromDonor(survey));
  return { ...plan, suggestions: [suggestion, ...others] };
}

async function openDonor({ location, writerStatus }: Log, onProgress: OnProgress): Promise<Donor> {
  const progress = await createLogProgress(location, onProgress);
  return await Donor.open({ name: location.path, location, writerStatus, progress });
}

/** Throws if the user named one segment file inside a data directory, instead of the directory. */
function throwIfSegmentOfLog(location: LogLocation): void {
  const directory = getDataDirectory(location);
  if (location.kind !== 'file' || directory === undefined) return;
  throw createUsageError(`${location.path} is only one segment of a log. Repair the whole log.`, [
    suggest('log repair', [directory]),
  ]);
}

async function throwIfWrongDonor({ log, donor }: RepairRequest): Promise<void> {
  if (donor === undefined) return;
  const firstSegments = [log, donor].map(({ location }) => location.segments[0]);
  const [path, donorPath] = await Promise.all(
    firstSegments.map((each) => realpath(each.isPlaceholder ? dirname(each.path) : each.path)),
  );
  if (path === donorPath) throw createUsageError('--from must be the log of another node.');
  await requireSameCluster(log.location, donor.location);
}

function throwIfInUse({ location, writerStatus }: Log): void {
  if (writerStatus === 'none') return;
  const nodeName = basename(getDataDirectory(location) ?? 'NODE');
  const subject = writerStatus === 'running' ? 'A node is using' : 'A node may be using';
  throw new RaftError('already-running', `${subject} ${location.path}. Nothing was changed.`, {
    suggestions: [
      `Stop the node first: ${suggest('cluster stop', [nodeName])}`,
      `To check it without changes: ${suggest('log verify', [location.path])}`,
    ],
  });
}

async function throwIfStillDamaged(location: LogLocation, onProgress: OnProgress): Promise<void> {
  for await (const { file, ok, problems } of verifyLog(await locateRepairedLog(location), { onProgress })) {
    if (ok) continue;
    throw new RaftError('damaged', `${file} is still damaged: ${problems[0]?.detail ?? 'the cause is unknown'}.`, {
      suggestions: ['The original files are kept as FILE.damaged-N.'],
    });
  }
}
