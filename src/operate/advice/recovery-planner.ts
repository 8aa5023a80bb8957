// Decides what to do about a cluster whose logs have been read.

import type { ExaminedNode, NodeRef } from './situation.ts';
import { type PlannedStep, planCheck, planStep } from './steps.ts';

/** What the logs of a cluster allow. */
export interface Examination {
  readonly isLocal: boolean;
  /** Known only for a local cluster. */
  readonly acceptsWrites?: boolean;
  /** See `judgeRisk`. */
  readonly isDataAtRisk?: boolean;
  /** The node with the best log. Undefined if even that one is damaged. */
  readonly best: ExaminedNode | undefined;
  /** Whether `best` is only the best of the nodes that the user has named, and others may have more. */
  readonly mayHaveBetterNode?: boolean;
  /** Whether `voting` and `repairable` together can elect a leader. */
  readonly canRegainQuorum: boolean;
  readonly voting: readonly ExaminedNode[];
  /** The best log has all that these lack. They would restore the quorum, or else have a longer log. */
  readonly repairable: readonly ExaminedNode[];
  /** All that have a damaged log. */
  readonly damaged: readonly ExaminedNode[];
  /** The nodes of a local cluster that are known to need a new copy of the data. */
  readonly lost: readonly NodeRef[];
  /** The voters whose data may still exist, but was not found or not given. */
  readonly missing: readonly NodeRef[];
  /** The local nodes that have a process. */
  readonly running: readonly NodeRef[];
}

export function isWorking({ acceptsWrites, isDataAtRisk }: Examination): boolean {
  return acceptsWrites === true && isDataAtRisk !== true;
}

/** Returns the steps that follow `raft recover plan`, which has read the logs. */
export function planRecoverySteps(examination: Examination): readonly PlannedStep[] {
  const { canRegainQuorum, mayHaveBetterNode, voting, lost, running } = examination;
  if (isWorking(examination)) {
    const isStopped = ({ id }: NodeRef) => running.every((node) => node.id !== id);
    return [
      ...planStep(voting.filter(isStopped), { action: 'start' }),
      ...lost.filter(isStopped).flatMap((node) => planStep([node], { action: 'rejoin', target: undefined })),
      ...planCheck(running, { check: 'status' }),
    ];
  }
  const steps = planFromBest(examination);
  if (canRegainQuorum || mayHaveBetterNode !== true) return steps;
  return [{ action: 'examine', nodes: [] }, ...steps.map((step) => ({ ...step, isFallback: true }))];
}

function planFromBest(examination: Examination): readonly PlannedStep[] {
  const { isLocal, best, canRegainQuorum, voting, repairable, damaged, lost, missing, running } = examination;
  const findMissing = planCheck(missing, { check: 'missing-data' });
  const isFallback = missing.length > 0;
  if (best === undefined) {
    const previews = damaged.flatMap((node) => planCheck([node], { check: 'repair', directory: node.directory }));
    return [...findMissing, ...previews, { action: 'restore', nodes: [], isFallback: true }];
  }
  // With data at risk, a stop is a decision, and there is none to make if nothing runs.
  const needsStop = isLocal && (running.length > 0 || examination.isDataAtRisk !== true);
  const stop: readonly PlannedStep[] = needsStop ? [{ action: 'stop', nodes: running }] : [];
  const repairs = repairable.flatMap((node) =>
    planStep([node], { action: 'repair', directory: node.directory, donor: best }),
  );
  if (canRegainQuorum) {
    const stopped = voting.filter(({ id }) => repairs.length > 0 || running.every((node) => node.id !== id));
    const steps = [
      // A directory that was not examined may be where the cluster was recovered.
      ...(isLocal ? [] : planCheck(missing.length > 0 ? [...stopped, ...repairable] : [], { check: 'before-start' })),
      ...(repairs.length > 0 ? [...stop, ...repairs] : []),
      ...planStep([...stopped, ...repairable], { action: 'start' }),
      ...lost.flatMap((node) => planStep([node], { action: 'rejoin', target: undefined })),
    ];
    return steps.length > 0 ? steps : planCheck(voting, { check: 'status' });
  }
  if (repairs.length > 0) return [...stop, ...repairs, ...planStep(repairable, { action: 'examine' })];
  const recovery = [...stop, ...planStep([best], { action: 'recover' })];
  return [...findMissing, ...recovery.map((step) => ({ ...step, isFallback }))];
}
