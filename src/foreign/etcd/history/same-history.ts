// Decides whether files of etcd belong together. A restore restarts the indexes and can repeat revisions, so neither
// number proves that.

import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import { canCause, type LogRun } from './log-run.ts';
import type { RevisionTrace } from './survey.ts';

/** How the revisions that two files both have compare. */
export type RevisionMatch = 'same' | 'different' | 'none-shared';

/**
 * Files of one cluster agree on the revisions that both have. If they have none in common, they share a member, unless
 * one has lost its member list.
 */
export function isSameCluster(
  revisions: RevisionMatch,
  members: readonly ForeignMember[],
  otherMembers: readonly ForeignMember[],
): boolean {
  if (revisions !== 'none-shared') return revisions === 'same';
  if (members.length === 0 || otherMembers.length === 0) return true;
  return members.some(({ id }) => otherMembers.some((other) => other.id === id));
}

/**
 * Whether a log can have led to a file that has applied the entry `index`. If the log has puts up to there, one of
 * those entries must have made the file's last change.
 */
export function mayHaveWritten(run: LogRun, index: bigint, lastChange: RevisionTrace | undefined): boolean {
  if (!run.continuesFrom(index)) return false;
  if (lastChange === undefined || run.firstPutIndex === undefined || run.firstPutIndex > index) return true;
  return run.writes.some((entry) => entry.index <= index && canCause(entry, lastChange));
}
