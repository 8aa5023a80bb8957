// Writes a continuous backup. The resume point is the last saved log position. Its `tail` is the last timestamped
// entry and all later entries. Timestamps differ between histories, so a log with the same tail has the same history.

import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isTransientClusterError, OUTAGE_RETRY_MS } from '../../client/coordination/kv-connection.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import { sum } from '../../lib/math.ts';
import type { Entry } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import { buildRestoreChain, getGapMarkerPath, getLastBackupIndex, listBackup } from './directory.ts';
import type { BackupReporter } from './events.ts';
import { returnIfDamagedOrMissing, writeAnchor, writeBackupSnapshot, writeEntriesFile, writeMarker } from './files.ts';
import {
  createDivergedHistoryError,
  createOtherClusterBackupError,
  isClusterBehind,
  verifyAndRecordNodes,
} from './identity.ts';
import { advanceResumePoint, canTailPrecedeSnapshot, type ResumePoint, readResumePoint } from './resume-point.ts';
import type { BackupSource } from './source.ts';

/** Largest tail that is refetched from an idle cluster on every poll. Polls happen several times a second. */
const POLLED_TAIL_BYTES_MAX = 64 * 1024;

const OUTAGE_ATTEMPTS_MAX = 3;

/**
 * Appends entries and snapshots to a backup, after checking that they belong to the backup's history. Throws
 * `configuration` if the cluster has a different history, `no-such-file` if the directory is gone, and outage and
 * disk errors.
 */
export class BackupWriter {
  readonly #dir: string;
  readonly #source: BackupSource;
  readonly #report: BackupReporter;
  #resumePoint: ResumePoint | undefined;
  /** The resume point at which the last poll found the same history and no new entries. */
  #idleResumePoint: ResumePoint | undefined;
  /** A marker file that is never deleted. If it disappears, the directory is no longer this backup. */
  #markerPath: string | undefined;
  #hasLeftGap = false;

  constructor(dir: string, source: BackupSource, report: BackupReporter) {
    this.#dir = dir;
    this.#source = source;
    this.#report = report;
  }

  get lastSavedIndex(): number {
    return this.#resumePoint?.index ?? 0;
  }

  /** Whether this writer has reported a gap. Those of earlier runs do not count. */
  get hasLeftGap(): boolean {
    return this.#hasLeftGap;
  }

  throwIfDirectoryGone(): void {
    if (this.#markerPath === undefined || existsSync(this.#markerPath)) return;
    throw new RaftError('no-such-file', `The backup in ${this.#dir} is gone: it was unmounted, emptied or replaced.`, {
      suggestions: ['Mount its disk again, then restart the backup.'],
    });
  }

  /** Advances the resume point past files that another process wrote. Throws `configuration` for another cluster id. */
  async #reloadAndCheckResumePoint(): Promise<void> {
    this.throwIfDirectoryGone();
    const backup = await listBackup(this.#dir);
    if (getLastBackupIndex(backup) <= this.lastSavedIndex) return;
    const resumePoint = await readResumePoint(backup, getLastBackupIndex(backup));
    const { clusterId } = this.#source;
    if (resumePoint.clusterId !== clusterId)
      throw createOtherClusterBackupError(this.#dir, `its id is ${resumePoint.clusterId}, not ${clusterId}`);
    if (resumePoint.index > this.lastSavedIndex) this.#resumePoint = resumePoint;
  }

  /** Checks that the cluster is the one being backed up and has the same history, and records its nodes. */
  async checkCluster(): Promise<void> {
    await this.#reloadAndCheckResumePoint();
    const resumePoint = this.#resumePoint;
    const view = await this.#source.refreshMembers();
    if (resumePoint !== undefined && isClusterBehind(view, resumePoint))
      throw createDivergedHistoryError(`it does not have entry ${resumePoint.index} of term ${resumePoint.term}`);
    const historyMatch = resumePoint && (await this.#canProveSameHistory(resumePoint).catch(returnIfOutage));
    this.throwIfDirectoryGone();
    // Check the nodes before throwing an outage error, because a recreated cluster without a leader also looks like
    // an outage. A matching history proves the cluster's identity, even if the backup knows none of its nodes.
    this.#markerPath = await verifyAndRecordNodes(this.#dir, view, { isProven: historyMatch === true });
    if (historyMatch instanceof RaftError) throw historyMatch;
  }

  /** Whether the cluster's log proves that it has the backup's history. Throws `configuration` if it differs. */
  async #canProveSameHistory({ index, tail, snapshot }: ResumePoint): Promise<boolean> {
    if (tail.length > 0) return (await this.#source.readAfter(tail)) !== undefined;
    if (snapshot !== undefined && !canTailPrecedeSnapshot(await this.#source.readTail(index), snapshot))
      throw createDivergedHistoryError(`its entry ${index} differs`);
    return false;
  }

  /**
   * Saves the next page of entries, or a snapshot if no page provably continues the backup. Returns `current` if the
   * backup has caught up, or `more` if the caller should call again at once. Must not be called concurrently.
   */
  async saveNextPage(): Promise<'more' | 'current'> {
    this.throwIfDirectoryGone();
    const resumePoint = this.#resumePoint;
    if (resumePoint !== undefined && (await this.#isStillIdle(resumePoint))) return 'current';
    const page = resumePoint && (await this.#source.readAfter(resumePoint.tail));
    if (resumePoint === undefined || page === undefined) return await this.#continueWithSnapshot(resumePoint);
    if (page.entries.length === 0) {
      this.#idleResumePoint = resumePoint;
      return 'current';
    }
    this.throwIfDirectoryGone();
    await writeEntriesFile(this.#dir, { ...page, after: resumePoint });
    this.#resumePoint = advanceResumePoint(resumePoint, page.entries);
    return sumCommandBytes(resumePoint.tail) + page.frames.length >= LOG_PAGE_BYTES_MAX ? 'more' : 'current';
  }

  /**
   * Whether an idle cluster still has no new entries. Lets the caller skip the history check, which refetches a large
   * tail, or downloads a snapshot if the tail is empty. Always false for a small tail, which is cheap to check.
   */
  async #isStillIdle(resumePoint: ResumePoint): Promise<boolean> {
    const isComparisonCheap = resumePoint.tail.length > 0 && sumCommandBytes(resumePoint.tail) <= POLLED_TAIL_BYTES_MAX;
    if (resumePoint !== this.#idleResumePoint || isComparisonCheap) return false;
    try {
      return (await this.#source.readPage(resumePoint.index + 1)).entries.length === 0;
    } catch (error) {
      if (toRaftError(error).code === 'compacted') return false;
      throw error;
    }
  }

  /** Starts or continues the backup with a new snapshot, and records the skipped entries as a gap. */
  async #continueWithSnapshot(resumePoint: ResumePoint | undefined): Promise<'more' | 'current'> {
    const { snapshot, tail } = await this.#downloadSnapshot(async (info) => {
      await this.checkCluster();
      if (resumePoint !== undefined && !canSnapshotFollow(info, resumePoint))
        throw createDivergedHistoryError(
          `its snapshot at index ${info.index} is inconsistent with the backup's entry ${resumePoint.index}`,
        );
    });
    const { clusterId, index, term } = snapshot;
    const { entriesFiles, gaps, startMarkers } = await listBackup(this.#dir);
    // Start the gap (entries never saved) after the highest saved index, so that a lost file is not taken for a gap.
    const gapStartIndex =
      1 + [...entriesFiles, ...gaps].reduce((max, { last }) => Math.max(max, last), startMarkers.at(-1)?.index ?? 0);
    if (gapStartIndex <= index) await writeMarker(getGapMarkerPath(this.#dir, gapStartIndex, index));
    if (gapStartIndex < index) {
      this.#hasLeftGap = true;
      this.#report({ type: 'gap', from: gapStartIndex, to: index - 1 });
    }
    // Write the anchor (the file that stores the snapshot's tail) last. If the process is killed before this, the
    // next run takes another snapshot, so the gap is always recorded.
    if (tail.length > 0) await writeAnchor(this.#dir, index, tail);
    this.#resumePoint = { clusterId, index, term, tail, snapshot };
    if (tail.length > 0) return 'more';
    this.#idleResumePoint = this.#resumePoint;
    return 'current';
  }

  /** May run concurrently with `saveNextPage`. `catchUp` must save the entries that lead up to the snapshot. */
  async addSnapshot(catchUp: (index: number) => Promise<void>): Promise<void> {
    const { snapshot, tail } = await this.#downloadSnapshot(async ({ index }) => {
      await catchUp(index);
      await this.checkCluster();
    });
    if (tail.length > 0) await writeAnchor(this.#dir, snapshot.index, tail);
  }

  /** Downloads, checks and saves a snapshot. `verifyHistory` must throw if the cluster has another history. */
  async #downloadSnapshot(
    verifyHistory: (info: SnapshotInfo) => Promise<void>,
  ): Promise<{ snapshot: SnapshotInfo; tail: readonly Entry[] }> {
    this.throwIfDirectoryGone();
    let tail: readonly Entry[] = [];
    const snapshot = await writeBackupSnapshot(this.#dir, this.#source.downloadSnapshot(), async (info) => {
      // Retry, so that a short outage does not waste a long download.
      tail = await retryOnOutage(async () => {
        await verifyHistory(info);
        return await this.#source.readTail(info.index);
      });
      if (!canTailPrecedeSnapshot(tail, info))
        throw new RaftError('unreachable', 'The cluster was rolled back or replaced while it sent a snapshot.');
    });
    this.#report({ type: 'snapshot', index: snapshot.index });
    return { snapshot, tail };
  }

  /** Refetches the entries of lost files after the newest snapshot, if the nodes still have them. */
  async refetchLostEntries(): Promise<void> {
    for (;;) {
      const backup = await listBackup(this.#dir);
      const newestSnapshot = backup.snapshots.at(-1);
      const restorableThroughIndex = newestSnapshot && buildRestoreChain(newestSnapshot, backup).last;
      if (restorableThroughIndex === undefined || restorableThroughIndex >= this.lastSavedIndex) return;
      const resumePoint = await readResumePoint(backup, restorableThroughIndex).catch(returnIfDamagedOrMissing);
      if (resumePoint instanceof RaftError) return;
      const page = await this.#source.readAfter(resumePoint.tail);
      if (page === undefined || page.entries.length === 0) return;
      // The page continues the files before the lost one. Check that the cluster also has the later files' history.
      await this.checkCluster();
      await writeEntriesFile(this.#dir, { ...page, after: resumePoint });
    }
  }
}

/** A fresh snapshot contains every acknowledged write. If it is older than the backup, the histories differ. */
function canSnapshotFollow(info: SnapshotInfo, { index, term, snapshot }: ResumePoint): boolean {
  if (info.index !== index) return info.index > index && info.term >= term;
  return info.term === term && (snapshot === undefined || snapshot.timeMs === info.timeMs);
}

async function retryOnOutage<T>(action: () => Promise<T>): Promise<T> {
  for (let attempts = 1; attempts < OUTAGE_ATTEMPTS_MAX; attempts++) {
    const result = await action().catch(returnIfOutage);
    if (!(result instanceof RaftError)) return result;
    await delay(OUTAGE_RETRY_MS);
  }
  return await action();
}

function sumCommandBytes(entries: readonly Entry[]): number {
  return sum(entries.map(({ command }) => command.length));
}

/** A `catch` handler: returns the error if it shows an outage, and rethrows it otherwise. */
export function returnIfOutage(error: unknown): RaftError {
  if (isTransientClusterError(error)) return error;
  throw error;
}
