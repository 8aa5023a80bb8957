import type { CheckedLog } from '../log-format.ts';
import type { MemberFiles } from './member-files.ts';

/** Why a member would not start, or would lose data. */
export interface Failure {
  readonly text: string;
  /** What else decides, each a line. */
  readonly notes?: readonly string[];
  /** Default: `replace`. */
  readonly remedy?: 'replace' | 'add again' | 'none';
}

/** The checks have the order in which etcd would find out. Undefined if it starts and has all data. */
export function failureOf(found: MemberFiles, log: CheckedLog): Failure | undefined {
  const { state, stop, gap, snapshotIndex, lastIndex, commit, removedAt } = found;
  const stateIndex = state?.consistentIndex ?? 0;
  if (state?.isReadable === false) return { text: 'Do not start etcd: its state is damaged.' };
  if (gap !== undefined)
    return refused(`log files between ${gap.join(' and ')} are missing`, stop?.error ?? 'file not found');
  if (stop?.error !== undefined) return refused('its log is damaged', stop.error);
  if (lastIndex === undefined)
    return refused(
      `its log lacks entries after ${snapshotIndex}`,
      found.hasStart ? 'wal: slice bounds out of range' : 'wal: file not found',
    );
  if (!found.hasMetadata) return refused('its log has no valid beginning', 'cannot use none as id');
  if (snapshotIndex > stateIndex && !found.hasSentState) {
    const error = 'failed to recover v3 backend from snapshot';
    if (state === undefined)
      return {
        ...refused('member/snap/db is missing or empty', error),
        notes: ['If this is only a copy of the log, copy that file too.'],
      };
    return refused(`its state ends with entry ${stateIndex}, before the snapshot ${snapshotIndex}`, error);
  }
  if (commit > lastIndex)
    return refused(
      `its log ends with entry ${lastIndex}, but entries up to ${commit} are committed`,
      `state.commit ${commit} is out of range`,
    );
  if (removedAt > 0)
    return {
      ...refused(
        `entry ${removedAt} removes it from its cluster`,
        'the member has been permanently removed from the cluster',
      ),
      remedy: 'add again',
    };
  if (stateIndex > lastIndex)
    return {
      text: `Do not start etcd: its log ends with entry ${lastIndex}, but its state has entry ${stateIndex}.`,
      notes: [
        ...(state?.members.length === 1
          ? []
          : [
              `While its leader runs on, it would end: "tocommit(${stateIndex}) is out of range [lastIndex(${lastIndex})]".`,
              'After a restart of all members, it would start and catch up.',
            ]),
        `Alone, it would start, but lose the next ${stateIndex - lastIndex} writes.`,
      ],
    };
  return deletion(found, lastIndex, log) ?? unnoticed(found, log);
}

function refused(why: string, error: string): Failure {
  return { text: `etcd would not start, because ${why}: "${error}"` };
}

/** etcd takes damage for the end of its log if a sector is zero, or if a record seems to go beyond the file. */
function deletion(
  { stop, state }: MemberFiles,
  lastIndex: number,
  { ok, last, committedThrough }: CheckedLog,
): Failure | undefined {
  if (ok || stop?.hasMore !== true) return undefined;
  // A member alone commits what is on its disk. One of several can learn of both in the same write.
  const wasOnDisk = state?.members.length === 1 && committedThrough > lastIndex;
  const readable = Number(last?.index ?? 0n);
  const entries =
    readable > lastIndex + 1 ? `entries ${lastIndex + 1} to ${readable}` : `entry ${lastIndex + 1}`;
  return {
    text: `When etcd starts, it deletes ${entries} from its log${readable > lastIndex ? '' : ', and all after it'}.`,
    notes: wasOnDisk
      ? ['They were committed, so its disk has lost data: do not start it.']
      : [
          'Did the machine lose power? Then this was its last write, which it had not confirmed to anybody: start etcd.',
          'If not, its disk has lost data: do not start it.',
        ],
  };
}

/** Damage that etcd does not notice. */
function unnoticed({ state }: MemberFiles, { ok }: CheckedLog): Failure | undefined {
  if (state?.ok === false)
    return { text: 'etcd would start, but the end of its state is missing, and maybe values with it.' };
  if (ok) return undefined;
  return {
    text: 'etcd would start: it does not need what is damaged. But something has changed its log, so check the disk.',
    remedy: 'none',
  };
}
