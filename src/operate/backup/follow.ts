import { fetchClusterView, requireLeader } from '../../client/admin/cluster-view.ts';
import { RaftError, toRaftError } from '../../lib/errors.ts';
import { createWriteError } from '../../lib/fs-errors.ts';
import { CLIENT_TIMEOUT_MS } from '../../lib/limits.ts';
import { makeDirectories } from '../../lib/sys/owner.ts';
import { sleep } from '../../lib/sys/sleep.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { FoundCluster } from '../found-cluster.ts';
import { lastIndexOf, readBackup, requireBackupOrEmpty, spanFrom } from './directory.ts';
import type { Report } from './events.ts';
import { Retention } from './retention.ts';
import { BackupSource } from './source.ts';
import { findRestoreProblem } from './state-at.ts';
import { deleteLeftovers, isSnapshotDue, mergeSmallFiles } from './upkeep.ts';
import { BackupWriter, catchOutage } from './writer.ts';

/** How often new entries are fetched, in milliseconds. This leaves time to try a second node within a second. */
const POLL_MS = 400;

/** Shorter outages, such as elections, are not reported. In milliseconds. */
const QUIET_MS = 3_000;

/** How often files are merged and deleted, and members are looked up, in milliseconds. */
const UPKEEP_MS = 60_000;

/** How often the last state is restored as a test, in milliseconds. */
const READ_BACK_MS = 3_600_000;

export interface FollowOptions {
  readonly dir: string;
  /** How far back it must be possible to restore, in milliseconds. Default: for ever. */
  readonly keepMs?: number | undefined;
  /** Ends when it has what was committed at its start. */
  readonly isOnce?: boolean;
  readonly stop: AbortSignal;
  readonly report: Report;
}

/**
 * Saves a snapshot of a cluster and then every committed entry. It waits through outages, and resolves only if the last
 * state can be restored. Errors: `no-leader` if no node answers at first, `damaged`, and those of `BackupWriter`.
 */
export async function followCluster(found: FoundCluster, options: FollowOptions): Promise<void> {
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
    const follower = new Follower(source, options);
    await (isOnce === true ? follower.runOnce(commitIndex) : follower.run());
    await follower.finish();
  } finally {
    source.close();
  }
}

/** Decides when entries are fetched, snapshots are taken, and files are deleted. */
class Follower {
  readonly #source: BackupSource;
  readonly #options: FollowOptions;
  readonly #writer: BackupWriter;
  readonly #retention: Retention | undefined;
  #state: 'starting' | 'following' | 'waiting' = 'starting';
  #steps: Promise<unknown> = Promise.resolve();
  #hasPruned = false;
  /** When the last step began, if it succeeded. */
  #steppedMs = Number.NEGATIVE_INFINITY;
  #servedMs = performance.now();
  #readBackMs = Number.NEGATIVE_INFINITY;

  constructor(source: BackupSource, options: FollowOptions) {
    const { dir, keepMs, report } = options;
    this.#source = source;
    this.#options = options;
    this.#writer = new BackupWriter(dir, source, report);
    this.#retention = keepMs === undefined ? undefined : new Retention(dir, keepMs, report);
  }

  /** A large snapshot takes long, so the upkeep runs beside the entries. If one of them fails, both stop. */
  async run(): Promise<void> {
    const ended = new AbortController();
    const stop = AbortSignal.any([this.#options.stop, ended.signal]);
    await Promise.all(
      [this.#follow(stop), this.#maintain(stop)].map((work) => work.finally(() => ended.abort())),
    );
  }

  async runOnce(through: number): Promise<void> {
    await this.#catchUp(through);
    await this.#upkeep({ replays: false });
  }

  async finish(): Promise<void> {
    await this.#repair({ replays: true });
    this.#options.report({ type: 'stopped', index: this.#writer.index });
  }

  async #follow(stop: AbortSignal): Promise<void> {
    const { report } = this.#options;
    // After a signal, it fetches once more.
    for (let isLast = false; !isLast; ) {
      isLast = stop.aborted;
      const beganMs = performance.now();
      const result = await this.#step();
      if (result === 'more') continue;
      if (result === 'current') {
        if (this.#state !== 'following') report({ type: 'following', index: this.#writer.index });
        this.#state = 'following';
      } else if (this.#state !== 'waiting' && performance.now() - this.#servedMs >= QUIET_MS) {
        report({ type: 'waiting', reason: result.message });
        this.#state = 'waiting';
      }
      await sleep(beganMs + POLL_MS - performance.now(), stop);
    }
  }

  /** Saves everything up to an index. Unlike `#follow`, it waits only through short outages. */
  async #catchUp(index: number): Promise<void> {
    for (let failingSinceMs: number | undefined; ; ) {
      const result = await this.#step();
      if (result === 'current' && this.#writer.index >= index) return;
      failingSinceMs = result === 'more' ? undefined : (failingSinceMs ?? performance.now());
      if (failingSinceMs === undefined) continue;
      if (performance.now() - failingSinceMs >= QUIET_MS)
        throw result instanceof RaftError
          ? result
          : new RaftError('unreachable', `No node has entry ${index}.`);
      await sleep(POLL_MS);
    }
  }

  /** Steps run one after another: a snapshot catches up beside `#follow`. An outage is returned. */
  #step(): Promise<'more' | 'current' | RaftError> {
    const step = this.#steps.then(() =>
      this.#advance()
        .catch(async (error: unknown) => {
          if (toRaftError(error).code !== 'disk-full') throw error;
          await this.#prune();
          return await this.#advance();
        })
        .catch(catchOutage),
    );
    this.#steps = step;
    return step;
  }

  async #advance(): Promise<'more' | 'current'> {
    const beganMs = performance.now();
    // After an outage, or if this process was frozen, the cluster or the directory may be another one.
    const isFresh = beganMs - this.#steppedMs < QUIET_MS;
    this.#steppedMs = Number.NEGATIVE_INFINITY;
    if (!isFresh) await this.#writer.checkCluster();
    if (!this.#hasPruned) await this.#prune();
    const result = await this.#writer.advance();
    [this.#steppedMs, this.#servedMs] = [beganMs, performance.now()];
    return result;
  }

  async #maintain(stop: AbortSignal): Promise<void> {
    const pauseMs = Math.min(UPKEEP_MS, (this.#options.keepMs ?? Number.POSITIVE_INFINITY) / 2);
    while (this.#state !== 'following' && !stop.aborted) await sleep(POLL_MS, stop);
    for (; !stop.aborted; await sleep(pauseMs, stop)) {
      const replays = performance.now() - this.#readBackMs >= READ_BACK_MS;
      const outage = await this.#writer.checkCluster().catch(catchOutage);
      if (outage === undefined) await this.#upkeep({ replays });
    }
  }

  async #upkeep({ replays }: { readonly replays: boolean }): Promise<void> {
    const { dir, keepMs, isOnce, report } = this.#options;
    await this.#prune();
    try {
      await this.#repair({ replays });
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

  /** Makes sure that the last state can be restored. Unless it `replays` that state, it notices only lost files. */
  async #repair({ replays }: { readonly replays: boolean }): Promise<void> {
    const { dir, report } = this.#options;
    await this.#writer.refill().catch(catchOutage);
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
    if (replays) this.#readBackMs = performance.now();
  }

  async #findProblem(replays: boolean): Promise<string | undefined> {
    this.#writer.requireDirectory();
    const saved = this.#writer.index;
    const backup = await readBackup(this.#options.dir);
    const newest = backup.snapshots.at(-1);
    if (newest === undefined) return `${backup.dir} has no snapshot.`;
    const { last } = spanFrom(newest, backup);
    if (last < Math.max(saved, lastIndexOf(backup))) return `The file with entry ${last + 1} is missing.`;
    return replays ? (await findRestoreProblem(backup, newest, last))?.message : undefined;
  }
}
