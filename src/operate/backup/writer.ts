import { existsSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { isOutage, OUTAGE_RETRY_MS } from '../../client/coordination/store.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import { sum } from '../../lib/sum.ts';
import type { Entry } from '../../raft/model/entry.ts';
import type { SnapshotInfo } from '../../raft/model/snapshot.ts';
import { gapPath, lastIndexOf, readBackup, spanFrom } from './directory.ts';
import { canPrecede, type End, extendEnd, readEnd } from './end.ts';
import type { Report } from './events.ts';
import { catchLoss, writeAnchor, writeEntries, writeMarker, writeSnapshot } from './files.ts';
import { isBehind, otherCluster, otherHistory, recognizeNodes } from './identity.ts';
import type { BackupSource } from './source.ts';

/** An idle cluster is not asked for a larger tail several times a second. In bytes. */
const POLLED_TAIL_BYTES_MAX = 64 * 1024;

const ATTEMPTS_MAX = 3;

/**
 * Adds entries and snapshots to a backup, and only those of its own history. Errors: `configuration` if the cluster has
 * another one, `no-such-file` if the directory is gone, outages, and those of the disk.
 */
export class BackupWriter {
  readonly #dir: string;
  readonly #source: BackupSource;
  readonly #report: Report;
  #end: End | undefined;
  /** The end, if the cluster had the same history and nothing after it when it was last asked. */
  #idleEnd: End | undefined;
  /** A file that is never deleted. Without it, this is no longer the directory of the backup. */
  #marker: string | undefined;

  constructor(dir: string, source: BackupSource, report: Report) {
    this.#dir = dir;
    this.#source = source;
    this.#report = report;
  }

  /** The last index that was saved; 0 if there is none. */
  get index(): number {
    return this.#end?.index ?? 0;
  }

  requireDirectory(): void {
    if (this.#marker === undefined || existsSync(this.#marker)) return;
    throw new RaftError(
      'no-such-file',
      `The backup in ${this.#dir} is gone: it was unmounted, emptied or replaced.`,
      {
        suggestions: ['Mount its disk again, then restart the backup.'],
      },
    );
  }

  /** Reads where the backup ends, if that is further than known: another process may have continued it. */
  async #load(): Promise<void> {
    this.requireDirectory();
    const backup = await readBackup(this.#dir);
    if (lastIndexOf(backup) <= this.index) return;
    const end = await readEnd(backup, lastIndexOf(backup));
    const { clusterId } = this.#source;
    if (end.clusterId !== clusterId)
      throw otherCluster(this.#dir, `its id is ${end.clusterId}, not ${clusterId}`);
    if (end.index > this.index) this.#end = end;
  }

  /** Checks that the cluster is the one of the backup, with the same history, and records its nodes. */
  async checkCluster(): Promise<void> {
    await this.#load();
    const end = this.#end;
    const view = await this.#source.findMembers();
    if (end !== undefined && isBehind(view, end))
      throw otherHistory(`it does not have entry ${end.index} of term ${end.term}`);
    const result = end && (await this.#compare(end).catch(catchOutage));
    this.requireDirectory();
    // A new cluster without a leader looks like an outage, so the nodes are checked first.
    this.#marker = await recognizeNodes(this.#dir, view, { isProven: result === true });
    if (result instanceof RaftError) throw result;
  }

  /** Whether the cluster's log proves that it has the same history. */
  async #compare({ index, tail, snapshot }: End): Promise<boolean> {
    if (tail.length > 0) return (await this.#source.readAfter(tail)) !== undefined;
    if (snapshot !== undefined && !canPrecede(await this.#source.readTail(index), snapshot))
      throw otherHistory(`its entry ${index} differs`);
    return false;
  }

  /** Saves the next page of entries, or a snapshot if no page can be tied to the end. One call at a time. */
  async advance(): Promise<'more' | 'current'> {
    this.requireDirectory();
    const after = this.#end;
    if (after !== undefined && (await this.#isStillIdle(after))) return 'current';
    const page = after && (await this.#source.readAfter(after.tail));
    if (after === undefined || page === undefined) return await this.#continueWithSnapshot(after);
    if (page.entries.length === 0) {
      this.#idleEnd = after;
      return 'current';
    }
    this.requireDirectory();
    await writeEntries(this.#dir, { ...page, after });
    this.#end = extendEnd(after, page.entries);
    return countBytes(after.tail) + page.frames.length >= LOG_PAGE_BYTES_MAX ? 'more' : 'current';
  }

  /** Asks only for new entries, if comparing would cost much: a large tail, or a snapshot for lack of one. */
  async #isStillIdle(end: End): Promise<boolean> {
    const isCheap = end.tail.length > 0 && countBytes(end.tail) <= POLLED_TAIL_BYTES_MAX;
    if (end !== this.#idleEnd || isCheap) return false;
    try {
      return (await this.#source.read(end.index + 1)).entries.length === 0;
    } catch (error) {
      if (toRaftError(error).code === 'compacted') return false;
      throw error;
    }
  }

  async #continueWithSnapshot(after: End | undefined): Promise<'more' | 'current'> {
    const { snapshot, tail } = await this.#download(async (info) => {
      await this.checkCluster();
      if (after !== undefined && !canFollow(info, after))
        throw otherHistory(`its state after index ${info.index} cannot follow entry ${after.index}`);
    });
    const { clusterId, index, term } = snapshot;
    const { entries, gaps, starts } = await readBackup(this.#dir);
    // Files can follow one that was lost. That loss is not a gap.
    const from =
      1 + [...entries, ...gaps].reduce((max, { last }) => Math.max(max, last), starts.at(-1)?.index ?? 0);
    if (from <= index) await writeMarker(gapPath(this.#dir, from, index));
    if (from < index) this.#report({ type: 'gap', from, to: index - 1 });
    // Last, so that a process that is killed before it leads to another snapshot, and the gap is always recorded.
    if (tail.length > 0) await writeAnchor(this.#dir, index, tail);
    this.#end = { clusterId, index, term, tail, snapshot };
    if (tail.length > 0) return 'more';
    this.#idleEnd = this.#end;
    return 'current';
  }

  /** Saves a snapshot beside `advance`. It counts only once `catchUp` has saved the entries that lead to it. */
  async addSnapshot(catchUp: (index: number) => Promise<void>): Promise<void> {
    const { snapshot, tail } = await this.#download(async ({ index }) => {
      await catchUp(index);
      await this.checkCluster();
    });
    if (tail.length > 0) await writeAnchor(this.#dir, snapshot.index, tail);
  }

  /** `tie` must show that the cluster has the backup's history. The tail then shows that the snapshot has it, too. */
  async #download(
    tie: (info: SnapshotInfo) => Promise<void>,
  ): Promise<{ snapshot: SnapshotInfo; tail: readonly Entry[] }> {
    this.requireDirectory();
    let tail: readonly Entry[] = [];
    const snapshot = await writeSnapshot(this.#dir, this.#source.snapshot(), async (info) => {
      // A short outage must not waste a long download.
      tail = await retryOutages(async () => {
        await tie(info);
        return await this.#source.readTail(info.index);
      });
      if (!canPrecede(tail, info))
        throw new RaftError(
          'unreachable',
          'The cluster was rolled back or replaced while it sent a snapshot.',
        );
    });
    this.#report({ type: 'snapshot', index: snapshot.index });
    return { snapshot, tail };
  }

  /** Fetches the entries of lost files after the newest snapshot again, as far as the nodes still have them. */
  async refill(): Promise<void> {
    for (;;) {
      const backup = await readBackup(this.#dir);
      const newest = backup.snapshots.at(-1);
      const reached = newest && spanFrom(newest, backup).last;
      if (reached === undefined || reached >= this.index) return;
      const after = await readEnd(backup, reached).catch(catchLoss);
      if (after instanceof RaftError) return;
      const page = await this.#source.readAfter(after.tail);
      if (page === undefined || page.entries.length === 0) return;
      // The page must also lead to the files after it.
      await this.checkCluster();
      await writeEntries(this.#dir, { ...page, after });
    }
  }
}

/** A snapshot has every acknowledged write, so in the same history it is never before the end of a backup. */
function canFollow(info: SnapshotInfo, { index, term, snapshot }: End): boolean {
  if (info.index !== index) return info.index > index && info.term >= term;
  return info.term === term && (snapshot === undefined || snapshot.timeMs === info.timeMs);
}

async function retryOutages<T>(action: () => Promise<T>): Promise<T> {
  for (let attempts = 1; attempts < ATTEMPTS_MAX; attempts++) {
    const result = await action().catch(catchOutage);
    if (!(result instanceof RaftError)) return result;
    await delay(OUTAGE_RETRY_MS);
  }
  return await action();
}

function countBytes(entries: readonly Entry[]): number {
  return sum(entries.map(({ command }) => command.length));
}

/** For `catch`: an outage becomes a value. */
export function catchOutage(error: unknown): RaftError {
  if (isOutage(error)) return error;
  throw error;
}
