import { setTimeout as delay } from 'node:timers/promises';
import { isOutage } from '../../client/coordination/store.ts';
import { makeDirectories } from '../../files/owner.ts';
import { equalBytes } from '../../lib/bytes.ts';
import { asRaftError, RaftError } from '../../lib/errors.ts';
import { unwritable } from '../../lib/fs-errors.ts';
import { CLIENT_TIMEOUT_MS, LOG_PAGE_BYTES_MAX } from '../../lib/limits.ts';
import { shellWord } from '../../lib/shell-word.ts';
import type { Entry } from '../../raft/model/entry.ts';
import { type FoundCluster, requireLeader, viewCluster } from '../cluster-view.ts';
import { gapPath, lastIndexOf, readBackup, requireBackupOrEmpty, spansOf } from './directory.ts';
import {
  damageOf,
  endOf,
  type Position,
  readEntries,
  readSnapshotInfo,
  timeOfEntry,
  writeEntries,
  writeMarker,
  writeSnapshot,
} from './files.ts';
import { otherCluster, recognizeNodes } from './identity.ts';
import { BackupSource } from './source.ts';
import { isSnapshotDue, tidy } from './upkeep.ts';

/** How often new entries are fetched, in milliseconds. This leaves time to try a second node within a second. */
const POLL_MS = 400;

/** Shorter outages, such as elections, are not reported. In milliseconds. */
const QUIET_MS = 3_000;

/** How often files are merged and deleted, and members are looked up, in milliseconds. */
const UPKEEP_MS = 60_000;

/** How often the files that the last state needs are read back, in milliseconds. */
const READ_BACK_MS = 3_600_000;

export type BackupEvent =
  /** `following` and `stopped`: it has everything up to this index. */
  | { readonly type: 'snapshot' | 'following' | 'stopped'; readonly index: number }
  /** The states after these indexes cannot be restored. */
  | { readonly type: 'gap'; readonly from: number; readonly to: number }
  | { readonly type: 'waiting' | 'snapshot-failed'; readonly reason: string };

export interface FollowOptions {
  readonly dir: string;
  /** How far back it must be possible to restore, in milliseconds. Default: for ever. */
  readonly keepMs?: number | undefined;
  /** Ends when it has what was committed at its start. */
  readonly isOnce?: boolean;
  readonly stop: AbortSignal;
  report(event: BackupEvent): void;
}

/** Where a backup continues. */
interface End extends Position {
  /** The entry there, unless the backup has only a snapshot of it. */
  readonly entry?: Entry | undefined;
}

/**
 * Saves a snapshot of a cluster and then every committed entry. It waits through outages. Errors: `configuration` if the
 * directory belongs to another cluster, `no-leader` if no node answers at first, and those of the disk.
 */
export async function followCluster(found: FoundCluster, options: FollowOptions): Promise<void> {
  const { dir } = options;
  const view = await viewCluster(found, CLIENT_TIMEOUT_MS);
  const { clusterId, commitIndex } =
    (options.isOnce === true ? undefined : view.source) ?? requireLeader(view);
  await makeDirectories(dir).catch((cause: unknown) => {
    throw unwritable(dir, cause);
  });
  await requireBackupOrEmpty(dir);
  const end = await endIn(dir);
  if (end !== undefined && end.clusterId !== clusterId)
    throw otherCluster(dir, `its id is ${end.clusterId}, not ${clusterId}`);
  const source = new BackupSource({ ...found, clusterId }, view);
  try {
    await new Follower(source, end, options).run(
      options.isOnce === true ? commitIndex : Number.POSITIVE_INFINITY,
    );
  } finally {
    source.close();
  }
}

/** The end of the last entries. Unless a gap is recorded, a later snapshot was taken while they were being fetched. */
async function endIn(dir: string): Promise<End | undefined> {
  const backup = await readBackup(dir);
  const [last, before] = spansOf(backup).toReversed();
  const isAhead = last?.files.length === 0 && !backup.gaps.some((gap) => gap.last === last.last);
  const span = isAhead ? (before ?? last) : last;
  if (span === undefined) return undefined;
  const file = span.files.at(-1);
  try {
    if (file === undefined) return await readSnapshotInfo(span.snapshot);
    const content = await readEntries(file);
    return { ...endOf(content), entry: content.entries.at(-1) };
  } catch (error) {
    const path = shellWord((file ?? span.snapshot).path);
    throw new RaftError('damaged', damageOf(error).message, {
      suggestions: [`mv ${path} ${path}.damaged   # then start the backup again`],
    });
  }
}

class Follower {
  readonly #source: BackupSource;
  readonly #options: FollowOptions;
  #end: End | undefined;
  #state: 'starting' | 'following' | 'waiting' = 'starting';
  #readBackMs = Number.NEGATIVE_INFINITY;
  /** False after each outage: another cluster may come back in its place. */
  #isRecognized = false;
  #servedMs = performance.now();

  constructor(source: BackupSource, end: End | undefined, options: FollowOptions) {
    this.#source = source;
    this.#end = end;
    this.#options = options;
  }

  /** A large snapshot takes long, so the upkeep runs beside the entries. If one of them fails, both end. */
  async run(through: number): Promise<void> {
    const ended = new AbortController();
    const stop = AbortSignal.any([this.#options.stop, ended.signal]);
    await Promise.all(
      [this.#follow(through, stop), this.#maintain(stop)].map((work) => work.finally(() => ended.abort())),
    );
    if (this.#options.isOnce === true) await this.#upkeep();
    // A new snapshot can be ahead of the entries.
    const last = lastIndexOf(await readBackup(this.#options.dir));
    if (last > (this.#end?.index ?? last)) await this.#follow(last, this.#options.stop);
    if (this.#end !== undefined) this.#options.report({ type: 'stopped', index: this.#end.index });
  }

  async #follow(through: number, stop: AbortSignal): Promise<void> {
    // After a signal, it fetches once more.
    for (let isLast = false; !isLast; ) {
      isLast = stop.aborted;
      const beganMs = performance.now();
      const result = await this.#advance().catch((error: unknown) => this.#endure(error));
      if (result === 'current' && (this.#end?.index ?? 0) >= through) return;
      if (result !== 'more') await pause(beganMs + POLL_MS - performance.now(), stop);
    }
  }

  async #advance(): Promise<'more' | 'current'> {
    const { dir, report } = this.#options;
    if (!this.#isRecognized) await this.#recognize();
    this.#end ??= await this.#snapshot();
    const after = this.#end;
    const page = await this.#source.read(after.index + 1).catch(unlessCompacted);
    if (page === undefined) {
      await this.#skipGap(after.index);
      return 'more';
    }
    if (page.entries.length > 0) {
      await writeEntries(dir, { ...page, after });
      this.#end = { ...endOf({ ...page, after }), entry: page.entries.at(-1) };
    }
    this.#servedMs = performance.now();
    if (page.frames.length >= LOG_PAGE_BYTES_MAX) return 'more';
    if (this.#state !== 'following' && this.#options.isOnce !== true)
      report({ type: 'following', index: this.#end.index });
    this.#state = 'following';
    return 'current';
  }

  /** Continues with a later snapshot: one that is there, or a new one. */
  async #skipGap(after: number): Promise<void> {
    const { dir, report } = this.#options;
    await recognizeNodes(dir, await this.#source.findMembers());
    const { snapshots, entries } = await readBackup(dir);
    // Files can follow one that was lost. That loss is not a gap.
    const from = entries.reduce((highest, { last }) => Math.max(highest, last), after) + 1;
    const file = snapshots.findLast(({ index }) => index >= from);
    const saved = file && (await readSnapshotInfo(file).catch(damageOf));
    const end = saved === undefined || saved instanceof RaftError ? await this.#snapshot() : saved;
    if (from <= end.index) await writeMarker(gapPath(dir, from, end.index));
    if (from < end.index) report({ type: 'gap', from, to: end.index - 1 });
    this.#end = end;
  }

  async #recognize(): Promise<void> {
    const view = await this.#source.findMembers();
    const entry = this.#end?.entry;
    const result = entry && (await this.#compare(entry).catch(outageOf));
    // A new cluster with a shorter log looks like an outage, so the nodes are checked first.
    await recognizeNodes(this.#options.dir, view, { isProven: result === true });
    if (result instanceof RaftError) throw result;
    this.#isRecognized = true;
  }

  /** Whether an entry proves that this is the same cluster. One without a time can be equal in two clusters. */
  async #compare(entry: Entry): Promise<boolean> {
    const { index, term, command } = entry;
    const page = await this.#source.read(index).catch(unlessCompacted);
    if (page === undefined) return false;
    const [there] = page.entries;
    if (there === undefined) throw new RaftError('unreachable', `No node has entry ${index} of the backup.`);
    if (there.term !== term || !equalBytes(there.command, command))
      throw otherCluster(this.#options.dir, `entry ${index} differs`);
    return timeOfEntry(entry) !== undefined;
  }

  #endure(error: unknown): undefined {
    if (!isOutage(error)) throw error;
    this.#isRecognized = false;
    if (performance.now() - this.#servedMs < QUIET_MS) return;
    if (this.#options.isOnce === true) throw error;
    if (this.#state !== 'waiting') this.#options.report({ type: 'waiting', reason: error.message });
    this.#state = 'waiting';
  }

  async #snapshot(): Promise<Position> {
    const info = await writeSnapshot(this.#options.dir, this.#source.snapshot());
    this.#options.report({ type: 'snapshot', index: info.index });
    return info;
  }

  async #maintain(stop: AbortSignal): Promise<void> {
    const pauseMs = Math.min(UPKEEP_MS, (this.#options.keepMs ?? Number.POSITIVE_INFINITY) / 2);
    for (await pause(pauseMs, stop); !stop.aborted; await pause(pauseMs, stop))
      await this.#upkeep().catch(outageOf);
  }

  async #upkeep(): Promise<void> {
    const { dir, keepMs } = this.#options;
    await tidy(dir, { keepMs, nowMs: Date.now() });
    if (!this.#isRecognized) return;
    await this.#recognize();
    const readsFiles = performance.now() - this.#readBackMs >= READ_BACK_MS;
    if (await isSnapshotDue(dir, { keepMs, nowMs: Date.now() }, { readsFiles }))
      await this.#snapshot().catch((error: unknown) => {
        // In the other cases, the error ends the command.
        if (isOutage(error) && this.#options.isOnce !== true)
          this.#options.report({ type: 'snapshot-failed', reason: error.message });
        throw error;
      });
    if (readsFiles) this.#readBackMs = performance.now();
  }
}

function outageOf(error: unknown): RaftError {
  if (isOutage(error)) return error;
  throw error;
}

function unlessCompacted(error: unknown): undefined {
  if (asRaftError(error).code !== 'compacted') throw error;
}

function pause(ms: number, signal: AbortSignal): Promise<void> {
  return delay(Math.max(0, ms), undefined, { signal }).catch(() => {});
}
