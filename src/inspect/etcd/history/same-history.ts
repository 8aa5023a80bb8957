// Decides whether files of etcd belong together. A restore restarts the indexes and can repeat revisions, so neither
// number proves that.

import { canCause, type LogRun } from './log-run.ts';
import type { RevisionTrace } from './survey.ts';

/**
 * Whether a log can have led to a file that has applied the entry `index`. If the log has puts up to there, one of
 * those entries must have made the file's last change.
 */
export function mayHaveWritten(run: LogRun, index: bigint, lastChange: RevisionTrace | undefined): boolean {
  if (!run.continuesFrom(index)) return false;
  if (lastChange === undefined || run.firstPutIndex === undefined || run.firstPutIndex > index) return true;
  return run.writes.some((entry) => entry.index <= index && canCause(entry, lastChange));
}
