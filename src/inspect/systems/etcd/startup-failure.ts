import type { CheckedLog } from '../log-format.ts';
import type { MemberFiles } from './member-files.ts';

/** The reason why an etcd member would not start, would lose data, or would start despite damage. */
export interface StartupFailure {
  readonly text: string;
  /** Caveats, printed before the repair steps. */
  readonly notes?: readonly string[];
  /** What to suggest: `replace` the member (the default), `add again` if it was removed, or `none`. */
  readonly remedy?: 'replace' | 'add again' | 'none';
}

/** Predicts why etcd would fail on a member's files, checking in etcd's own order. Undefined if nothing is wrong. */
export function findStartupFailure(memberFiles: MemberFiles, log: CheckedLog): StartupFailure | undefined {
  const { database, stopPoint, sequenceGap, snapshotIndex, lastIndex, commitIndex, selfRemovalIndex } = memberFiles;
  const appliedIndex = database?.consistentIndex ?? 0;
  if (database?.isReadable === false) return { text: 'Do not start etcd: its state is damaged.' };
  if (sequenceGap !== undefined)
    return createWontStartFailure(
      `log files between ${sequenceGap.join(' and ')} are missing`,
      stopPoint?.error ?? 'file not found',
    );
  // `stopPoint` is where etcd would stop reading its log. Without an `error`, etcd truncates the log there and starts.
  if (stopPoint?.error !== undefined) return createWontStartFailure('its log is damaged', stopPoint.error);
  if (lastIndex === undefined)
    return createWontStartFailure(
      `its log lacks entries after ${snapshotIndex}`,
      memberFiles.hasWalAfterSnapshot ? 'wal: slice bounds out of range' : 'wal: file not found',
    );
  if (!memberFiles.hasMetadata)
    return createWontStartFailure('its log has no valid beginning', 'cannot use none as id');
  if (snapshotIndex > appliedIndex && !memberFiles.hasDatabaseFromLeader) {
    const error = 'failed to recover v3 backend from snapshot';
    if (database === undefined)
      return {
        ...createWontStartFailure('member/snap/db is missing or empty', error),
        notes: ['If this is only a copy of the log, copy that file too.'],
      };
    return createWontStartFailure(
      `its state ends with entry ${appliedIndex}, before the snapshot ${snapshotIndex}`,
      error,
    );
  }
  if (commitIndex > lastIndex)
    return createWontStartFailure(
      `its log ends with entry ${lastIndex}, but entries up to ${commitIndex} are committed`,
      `state.commit ${commitIndex} is out of range`,
    );
  if (selfRemovalIndex > 0)
    return {
      ...createWontStartFailure(
        `entry ${selfRemovalIndex} removes it from its cluster`,
        'the member has been permanently removed from the cluster',
      ),
      remedy: 'add again',
    };
  if (appliedIndex > lastIndex)
    return {
      text: `Do not start etcd: its log ends with entry ${lastIndex}, but its state has entry ${appliedIndex}.`,
      notes: [
        ...(database?.members.length === 1
          ? []
          : [
              `While its leader runs on, it would end: "tocommit(${appliedIndex}) is out of range [lastIndex(${lastIndex})]".`,
              'After a restart of all members, it would start and catch up.',
            ]),
        `Alone, it would start, but lose the next ${appliedIndex - lastIndex} writes.`,
      ],
    };
  return findSilentTruncation(memberFiles, lastIndex, log) ?? findUnnoticedDamage(memberFiles, log);
}

function createWontStartFailure(reason: string, etcdError: string): StartupFailure {
  return { text: `etcd would not start, because ${reason}: "${etcdError}"` };
}

/** Detects damage that etcd would truncate as a torn tail: a zeroed sector, or a record that overruns the file. */
function findSilentTruncation(
  { stopPoint, database }: MemberFiles,
  lastIndex: number,
  { ok: isLogIntact, last: lastReadableEntry, committedThrough: commitIndex }: CheckedLog,
): StartupFailure | undefined {
  if (isLogIntact || stopPoint?.hasTrailingData !== true) return undefined;
  // A sole member commits only what is already on its disk, so a commit index beyond the damage proves a loss. In a
  // larger cluster it proves nothing: an entry and the commit index that covers it can be in the same torn write.
  const isLossCertain = database?.members.length === 1 && commitIndex > lastIndex;
  const lastReadableIndex = Number(lastReadableEntry?.index ?? 0n);
  const deletedEntriesText =
    lastReadableIndex > lastIndex + 1 ? `entries ${lastIndex + 1} to ${lastReadableIndex}` : `entry ${lastIndex + 1}`;
  return {
    text: `When etcd starts, it deletes ${deletedEntriesText} from its log${lastReadableIndex > lastIndex ? '' : ', and all after it'}.`,
    notes: isLossCertain
      ? ['They were committed, so its disk has lost data: do not start it.']
      : [
          'Did the machine lose power? Then this was its last write, which it had not confirmed to anybody: start etcd.',
          'If not, its disk has lost data: do not start it.',
        ],
  };
}

function findUnnoticedDamage({ database }: MemberFiles, { ok: isLogIntact }: CheckedLog): StartupFailure | undefined {
  if (database?.ok === false)
    return { text: 'etcd would start, but the end of its state is missing, and maybe values with it.' };
  if (isLogIntact) return undefined;
  return {
    text: 'etcd would start: it does not need what is damaged. But something has changed its log, so check the disk.',
    remedy: 'none',
  };
}
