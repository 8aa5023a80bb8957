import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { createWriteError } from '../../lib/fs-errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { quoteShellArg } from '../../lib/text/quote.ts';
import type { FoundCluster } from '../found-cluster.ts';
import { buildRestoreChain, getLastBackupIndex, listBackup, requireBackupOrEmpty } from './directory.ts';
import type { BackupReporter } from './events.ts';
import { deleteLeftovers, isSnapshotDue, mergeSmallFiles } from './maintenance.ts';
import { Retention } from './retention.ts';
import { BackupSource } from './source.ts';
import { findRestoreProblem } from './state-at.ts';
import { BackupWriter, catchOutage } from './writer.ts';

/** How often new entries are fetched. This leaves time to try a second node within a second. */
const POLL_MS = 400;

/** Outages shorter than this, such as elections, are not reported. */
const OUTAGE_GRACE_MS = 3_000;

/** How often files are merged and deleted, and the member list is refreshed. */
const MAINTENANCE_INTERVAL_MS = 60_000;

/** How often the latest state is restored as a test. */
const TEST_RESTORE_INTERVAL_MS = 3_600_000;

export interface BackupOptions {
  readonly dir: string;
  /** The retention period: how far back a restore must be possible. Default: forever. */
  readonly keepMs?: number | undefined;
  /** Whether to return once everything that was committed at the start is saved. */
  readonly isOnce?: boolean;
  readonly stop: AbortSignal;
  readonly report: BackupReporter;
}

/**
 * Saves a snapshot of a cluster and then every committed entry. Waits through outages, and resolves only if the
 * latest state can be restored. Throws `no-leader` if no node responds at the start, `damaged`, and the errors of
 * `BackupWriter`.
 */
export async function runBackup(found: FoundCluster, options: BackupOptions): Promise<void> {
  const { dir, keepMs, isOnce, report } = options;
  const view = await fetchClusterView(found, CLIENT_TIMEOUT_MS);
  const { clusterId, commitIndex } = (isOnce === true ? undefined : view.source) ?? requireLeader(view);
  await makeDirectories(dir).catch((cause: unknown) => {
    throw createWriteError(dir, cause);
  });
  await requireBackupOrEmpty(dir);
  if (keepMs !== undefined) report({ type: 'keeping', keepMs });
  const source = new BackupSource({ ...found, clusterId }, view);
  try {
    const runner = new BackupRunner(source, options);
    await (isOnce === true ? runner.runOnce(commitIndex) : runner.run());
    await runner.finish();
  } finally {
    source.close();
  }
}

/** Schedules the work of a backup: fetching entries, taking snapshots and deleting old files. */
class BackupRunner {
  readonly #source: BackupSource;
  readonly #options: BackupOptions;
  readonly #writer: BackupWriter;
  readonly #retention: Retention | undefined;
  #state: 'starting' | 'following' | 'waiting' = 'starting';
  #stepQueue: Promise<unknown> = Promise.resolve();
  #hasPruned = false;
  /** Start time of the last step, or -Infinity if it failed. */
  #lastStepStartMs = Number.NEGATIVE_INFINITY;
  #lastSuccessMs = performance.now();
  #lastTestRestoreMs = Number.NEGATIVE_INFINITY;

  constructor(source: BackupSource, options: BackupOptions) {
    const { dir, keepMs, report } = options;
    this.#source = source;
    this.#options = options;
    this.#writer = new BackupWriter(dir, source, report);
    this.#retention = keepMs === undefined ? undefined : new Retention(dir, keepMs, report);
  }

  /**
   * Runs the fetch and maintenance loops concurrently, because a large snapshot takes long. If one fails, both stop.
   */
  async run(): Promise<void> {
    const loopExited = new AbortController();
    const stop = AbortSignal.any([this.#options.stop, loopExited.signal]);
    await Promise.all(
      [this.#runFetchLoop(stop), this.#runMaintenanceLoop(stop)].map((work) =>
        work.finally(() => loopExited.abort()),
      ),
    );
  }

  async runOnce(through: number): Promise<void> {
    await this.#catchUp(through);
    await this.#runMaintenance({ replays: false });
  }

  async finish(): Promise<void> {
    await this.#ensureRestorable({ replays: true });
    this.#options.report({ type: 'stopped', index: this.#writer.index });
  }

  async #runFetchLoop(stop: AbortSignal): Promise<void> {
    const { report } = this.#options;
    // Fetch one last time after `stop` is aborted.
    for (let isLast = false; !isLast; ) {
      isLast = stop.aborted;
      const startMs = performance.now();
      const result = await this.#step();
      if (result === 'more') continue;
      if (result === 'current') {
        if (this.#state !== 'following') report({ type: 'following', index: this.#writer.index });
        this.#state = 'following';
      } else if (this.#state !== 'waiting' && performance.now() - this.#lastSuccessMs >= OUTAGE_GRACE_MS) {
        report({ type: 'waiting', reason: result.message });
        this.#state = 'waiting';
      }
      await sleep(startMs + POLL_MS - performance.now(), stop);
    }
  }

  /**
   * Saves all entries up to `index`. Unlike `#runFetchLoop`, throws if an outage lasts longer than `OUTAGE_GRACE_MS`.
   */
  async #catchUp(index: number): Promise<void> {
    for (let failingSinceMs: number | undefined; ; ) {
      const result = await this.#step();
      if (result === 'current' && this.#writer.index >= index) return;
      failingSinceMs = result === 'more' ? undefined : (failingSinceMs ?? performance.now());
      if (failingSinceMs === undefined) continue;
      if (performance.now() - failingSinceMs >= OUTAGE_GRACE_MS)
        throw result instanceof RaftError
          ? result
          : new RaftError('unreachable', `No node has entry ${index}.`);
      await sleep(POLL_MS);
    }
  }

  /**
   * Saves the next page of entries. Returns an outage instead of throwing it. Steps are queued, because a snapshot
   * calls `#catchUp` while the fetch loop runs.
   */
  #step(): Promise<'more' | 'current' | RaftError> {
    const step = this.#stepQueue.then(() =>
      this.#advance()
        .catch(async (error: unknown) => {
          if (toRaftError(error).code !== 'disk-full') throw error;
          await this.#prune();
          return await this.#advance();
        })
        .catch(catchOutage),
    );
    this.#stepQueue = step;
    return step;
  }

  async #advance(): Promise<'more' | 'current'> {
    const startMs = performance.now();
    // After an outage, or if this process was suspended, the cluster or the directory may have been replaced.
    const isFresh = startMs - this.#lastStepStartMs < OUTAGE_GRACE_MS;
    this.#lastStepStartMs = Number.NEGATIVE_INFINITY;
    if (!isFresh) await this.#writer.checkCluster();
    if (!this.#hasPruned) await this.#prune();
    const result = await this.#writer.advance();
    [this.#lastStepStartMs, this.#lastSuccessMs] = [startMs, performance.now()];
    return result;
  }

  async #runMaintenanceLoop(stop: AbortSignal): Promise<void> {
    const pauseMs = Math.min(MAINTENANCE_INTERVAL_MS, (this.#options.keepMs ?? Number.POSITIVE_INFINITY) / 2);
    while (this.#state !== 'following' && !stop.aborted) await sleep(POLL_MS, stop);
    for (; !stop.aborted; await sleep(pauseMs, stop)) {
      const replays = performance.now() - this.#lastTestRestoreMs >= TEST_RESTORE_INTERVAL_MS;
      const outage = await this.#writer.checkCluster().catch(catchOutage);
      if (outage === undefined) await this.#runMaintenance({ replays });
    }
  }

  async #runMaintenance({ replays }: { readonly replays: boolean }): Promise<void> {
    const { dir, keepMs, isOnce, report } = this.#options;
    await this.#prune();
    try {
      await this.#ensureRestorable({ replays });
      if (await isSnapshotDue(dir, Date.now(), keepMs)) await this.#addSnapshot();
    } catch (error) {
      const outage = catchOutage(error);
      if (isOnce === true) throw outage;
      report({ type: 'snapshot-failed', reason: outage.message });
    }
    await mergeSmallFiles(dir);
  }

  async #prune(): Promise<void> {
    this.#hasPruned = true;
    await this.#retention?.prune({ clusterMs: await this.#source.readClock(), localMs: Date.now() });
    await deleteLeftovers(this.#options.dir, Date.now());
  }

  #addSnapshot(): Promise<void> {
    return this.#writer.addSnapshot((index) => this.#catchUp(index));
  }

  /**
   * Ensures that the latest state can be restored, by refetching entries or taking a new snapshot. Without `replays`,
   * detects only missing files.
   */
  async #ensureRestorable({ replays }: { readonly replays: boolean }): Promise<void> {
    const { dir, report } = this.#options;
    await this.#writer.refetchLostEntries().catch(catchOutage);
    const problem = await this.#findProblem(replays);
    if (problem !== undefined) {
      report({ type: 'damaged', reason: problem });
      await this.#addSnapshot();
      const remaining = await this.#findProblem(replays);
      if (remaining !== undefined)
        throw new RaftError('damaged', `The last state cannot be restored: ${remaining}`, {
          suggestions: [`raft backup verify ${quoteShellArg(dir)}   # shows what can be restored`],
        });
    }
    if (replays) this.#lastTestRestoreMs = performance.now();
  }

  async #findProblem(replays: boolean): Promise<string | undefined> {
    this.#writer.requireDirectory();
    const saved = this.#writer.index;
    const backup = await listBackup(this.#options.dir);
    const newest = backup.snapshots.at(-1);
    if (newest === undefined) return `${backup.dir} has no snapshot.`;
    const { last } = buildRestoreChain(newest, backup);
    if (last < Math.max(saved, getLastBackupIndex(backup)))
      return `The file with entry ${last + 1} is missing.`;
    return replays ? (await findRestoreProblem(backup, newest, last))?.message : undefined;
  }
}
