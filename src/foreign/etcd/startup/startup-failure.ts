import type { CheckedLog } from '../../../inspect/model/log-format.ts';
import type { MemberFiles, StartFromSnapshot } from './member-files.ts';

/** The reason why an etcd member would not start, would lose data, or would start despite damage. */
export interface StartupFailure {
  readonly text: string;
  /** The error with which the known versions of etcd exit. */
  readonly etcdError?: string;
  /** Caveats, printed before the repair steps. */
  readonly notes?: readonly string[];
  /** What to suggest: `replace` the member (the default), `add again` if it was removed, `free space`, or `none`. */
  readonly remedy?: 'replace' | 'add again' | 'free space' | 'none';
  /** Set if the fault is the cluster's, and the member's own data is good. */
  readonly isIntact?: boolean;
}

/** Predicts why etcd would fail on a member's files. An unknown version fails only if all known ones do. */
export function findStartupFailure(memberFiles: MemberFiles, log: CheckedLog): StartupFailure | undefined {
  const failures = memberFiles.starts.map((start) => findFailureFrom({ ...memberFiles, ...start }, log));
  const failure = failures.includes(undefined) ? undefined : failures[0];
  if (failure?.etcdError === undefined) return failure;
  // Versions fail on the same files with different errors.
  return {
    ...failure,
    text: memberFiles.isVersionKnown ? `${failure.text}: "${failure.etcdError}"` : `${failure.text}.`,
  };
}

/** Makes the checks in etcd's own order. */
function findFailureFrom(memberFiles: MemberFiles & StartFromSnapshot, log: CheckedLog): StartupFailure | undefined {
  const { database, wal, sequenceGap, snapshotIndex, lastIndex } = memberFiles;
  const { stopPoint, commitIndex, selfRemovalIndex } = wal;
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
  if (wal.memberId === undefined)
    return createWontStartFailure('its log has no valid beginning', 'cannot use none as id');
  if (snapshotIndex > appliedIndex && !memberFiles.hasDatabaseFromLeader) {
    const error = 'failed to recover v3 backend from snapshot';
    if (database === undefined)
      return {
        ...createWontStartFailure('member/snap/db is missing or empty', error),
        notes: ['If this is only a copy of the log, copy that file too.'],
      };
    return createWontStartFailure(`its state is at entry ${appliedIndex}, before the snapshot ${snapshotIndex}`, error);
  }
  if (commitIndex > lastIndex)
    return createWontStartFailure(
      `its log ends at entry ${lastIndex}, but entries up to ${commitIndex} are committed`,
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
  return (
    findFatalEntry(memberFiles) ??
    findLostEnd(memberFiles, lastIndex) ??
    findSilentTruncation(memberFiles, lastIndex, log) ??
    findAlarm(memberFiles, log) ??
    findUnnoticedDamage(memberFiles, log)
  );
}

/** etcd decodes every entry after its snapshot, but applies only those that its database lacks. */
function findFatalEntry(memberFiles: MemberFiles & StartFromSnapshot): StartupFailure | undefined {
  const { database, wal, snapshotIndex, version, isVersionKnown } = memberFiles;
  if (wal.undecodableIndex > snapshotIndex)
    return createWontStartFailure(`entry ${wal.undecodableIndex} cannot be decoded`, 'unmarshal should never fail');
  if (!isVersionKnown || wal.unknownRequestIndex <= Math.max(snapshotIndex, database?.consistentIndex ?? 0))
    return undefined;
  const reason = `entry ${wal.unknownRequestIndex} has a request type that etcd ${version} does not support`;
  return {
    ...createWontStartFailure(reason, 'not implemented'),
    notes: ['If a newer version of etcd wrote this entry, start that version instead.'],
  };
}

function findLostEnd({ database, wal }: MemberFiles, lastIndex: number): StartupFailure | undefined {
  const appliedIndex = database?.consistentIndex ?? 0;
  if (appliedIndex > lastIndex)
    return {
      text: `Do not start etcd: its log ends at entry ${lastIndex}, but its database is at entry ${appliedIndex}.`,
      notes: [
        ...(database?.members.length === 1
          ? []
          : [
              `While its leader keeps running, it would exit: "tocommit(${appliedIndex}) is out of range [lastIndex(${lastIndex})]".`,
              'After a restart of all members, it would start and catch up.',
            ]),
        `As the only member, it would start, but lose the next ${appliedIndex - lastIndex} writes.`,
      ],
    };
  if (wal.commitIndex > 0 || appliedIndex === 0) return undefined;
  return { text: 'Do not start etcd: its log has lost its term, its vote and its commit index.' };
}

function findAlarm({ database, alarms }: MemberFiles, { metadata }: CheckedLog): StartupFailure | undefined {
  if (database?.ok === false || alarms.length === 0) return undefined;
  const corruptIds = alarms.filter(({ isCorrupt }) => isCorrupt).map(({ memberId }) => memberId);
  if (corruptIds.length === 0)
    return {
      text: 'etcd would start, but refuse writes: it has a NOSPACE alarm.',
      remedy: 'free space',
      isIntact: true,
    };
  const isCulprit = corruptIds.includes(metadata.member ?? '');
  const culprit = isCulprit ? 'this member' : `member ${corruptIds.join(', ')}`;
  // The only member has no other to get better data from.
  const isIntact = !isCulprit || database?.members.length === 1;
  return {
    text: `etcd would start, but refuse reads and writes: it has a CORRUPT alarm for ${culprit}.`,
    notes: [`The alarm means that the data of ${culprit} differed from the other members' data.`],
    remedy: isIntact ? 'none' : 'replace',
    isIntact,
  };
}

function createWontStartFailure(reason: string, etcdError: string): StartupFailure {
  return { text: `etcd would not start, because ${reason}`, etcdError };
}

/** Detects damage that etcd would truncate as a torn tail: a zeroed sector, or a record that overruns the file. */
function findSilentTruncation(
  { wal, database }: MemberFiles,
  lastIndex: number,
  { ok: isLogIntact, last: lastReadableEntry, committedThrough: commitIndex }: CheckedLog,
): StartupFailure | undefined {
  if (isLogIntact || wal.stopPoint?.hasTrailingData !== true) return undefined;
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
          'If the host lost power, only the last, unacknowledged write is lost: start etcd.',
          'If not, its disk has lost data: do not start it.',
        ],
  };
}

function findUnnoticedDamage({ database }: MemberFiles, { ok: isLogIntact }: CheckedLog): StartupFailure | undefined {
  if (database?.ok === false)
    return {
      // bbolt does not look for a duplicate when it loads its free list. Other damage can crash etcd at once.
      text: database.hasOnlyDuplicateFreePage
        ? 'etcd would start, but do not start it: later writes may use a page twice, crashing etcd or destroying keys.'
        : 'Do not start etcd: its state is damaged, so it can crash or overwrite values.',
      notes: [
        'Its keys are still readable. If etcdutl fails or hangs on this database, give it the last backup instead.',
      ],
    };
  if (isLogIntact) return undefined;
  return {
    text: 'etcd would start: it does not need the damaged data.',
    notes: [
      'It can fail later if it must start from an older snapshot. Something changed its files, so check the disk.',
    ],
    remedy: 'none',
  };
}
