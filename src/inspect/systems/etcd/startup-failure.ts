import type { CheckedLog } from '../log-format.ts';
import type { MemberFiles } from './member-files.ts';

/** The reason why an etcd member would not start or would lose data. */
export interface StartupFailure {
  readonly text: string;
  /** Additional lines with caveats that affect what to do. */
  readonly notes?: readonly string[];
  /** Which repair steps to suggest. Defaults to `replace`. */
  readonly remedy?: 'replace' | 'add again' | 'none';
}

/**
 * Predicts why etcd would fail on a member's files. The checks run in the order in which etcd would hit them. Returns
 * undefined if etcd would start with all its data.
 */
export function findStartupFailure(memberFiles: MemberFiles, log: CheckedLog): StartupFailure | undefined {
  const { state, stop, gap, snapshotIndex, lastIndex, commit, removedAt } = memberFiles;
  const stateIndex = state?.consistentIndex ?? 0;
  if (state?.isReadable === false) return { text: 'Do not start etcd: its state is damaged.' };
  if (gap !== undefined)
    return createRefusal(
      `log files between ${gap.join(' and ')} are missing`,
      stop?.error ?? 'file not found',
    );
  if (stop?.error !== undefined) return createRefusal('its log is damaged', stop.error);
  if (lastIndex === undefined)
    return createRefusal(
      `its log lacks entries after ${snapshotIndex}`,
      memberFiles.hasStartFile ? 'wal: slice bounds out of range' : 'wal: file not found',
    );
  if (!memberFiles.hasMetadata)
    return createRefusal('its log has no valid beginning', 'cannot use none as id');
  if (snapshotIndex > stateIndex && !memberFiles.hasLeaderSnapshot) {
    const error = 'failed to recover v3 backend from snapshot';
    if (state === undefined)
      return {
        ...createRefusal('member/snap/db is missing or empty', error),
        notes: ['If this is only a copy of the log, copy that file too.'],
      };
    return createRefusal(
      `its state ends with entry ${stateIndex}, before the snapshot ${snapshotIndex}`,
      error,
    );
  }
  if (commit > lastIndex)
    return createRefusal(
      `its log ends with entry ${lastIndex}, but entries up to ${commit} are committed`,
      `state.commit ${commit} is out of range`,
    );
  if (removedAt > 0)
    return {
      ...createRefusal(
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
  return findSilentTruncation(memberFiles, lastIndex, log) ?? findUnnoticedDamage(memberFiles, log);
}

function createRefusal(why: string, error: string): StartupFailure {
  return { text: `etcd would not start, because ${why}: "${error}"` };
}

/**
 * Detects damage that etcd would mistake for a torn tail and truncate: a zeroed sector, or a record that seems to
 * extend past the end of the file.
 */
function findSilentTruncation(
  { stop, state }: MemberFiles,
  lastIndex: number,
  { ok, last, committedThrough }: CheckedLog,
): StartupFailure | undefined {
  if (ok || stop?.hasMore !== true) return undefined;
  // A sole member commits only what is already on its disk. In a larger cluster, one write can carry both an entry
  // and its commit index.
  const wasOnDisk = state?.members.length === 1 && committedThrough > lastIndex;
  const lastReadableIndex = Number(last?.index ?? 0n);
  const entries =
    lastReadableIndex > lastIndex + 1
      ? `entries ${lastIndex + 1} to ${lastReadableIndex}`
      : `entry ${lastIndex + 1}`;
  return {
    text: `When etcd starts, it deletes ${entries} from its log${lastReadableIndex > lastIndex ? '' : ', and all after it'}.`,
    notes: wasOnDisk
      ? ['They were committed, so its disk has lost data: do not start it.']
      : [
          'Did the machine lose power? Then this was its last write, which it had not confirmed to anybody: start etcd.',
          'If not, its disk has lost data: do not start it.',
        ],
  };
}

/** Detects damage that etcd would not notice at startup. */
function findUnnoticedDamage({ state }: MemberFiles, { ok }: CheckedLog): StartupFailure | undefined {
  if (state?.ok === false)
    return { text: 'etcd would start, but the end of its state is missing, and maybe values with it.' };
  if (ok) return undefined;
  return {
    text: 'etcd would start: it does not need what is damaged. But something has changed its log, so check the disk.',
    remedy: 'none',
  };
}
