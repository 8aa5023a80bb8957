// Replaces a follower's state with its leader's. Its log stays, and it votes and acknowledges throughout.

import { concatBytes, EMPTY_BYTES } from '../../../lib/bytes.ts';
import { getErrorMessage, RaftError } from '../../../lib/errors.ts';
import { encodeSnapshot, readSnapshotInfo } from '../../../logfmt/snapshot.ts';
import { getTermAt } from '../../core/log.ts';
import type { CoreView } from '../../core/state.ts';
import type { LeaderState } from '../../machine-service.ts';
import type { NodeId } from '../../model/brands.ts';
import type { SnapshotInfo } from '../../model/snapshot.ts';
import { deriveTimeouts } from '../../model/timing.ts';
import type { Clock, Connection, SnapshotStore } from '../../ports.ts';
import type { SessionMachine } from '../../sessions/session-machine.ts';
import type { KeptState, StateDifference } from '../../stats.ts';
import { pollUntil } from '../../waiting.ts';
import type { Applier } from '../applier.ts';
import type { LeaderRouter } from '../leader-router.ts';
import type { Snapshotter } from './snapshotter.ts';

interface StateDownloadDeps {
  readonly core: CoreView;
  readonly applier: Pick<Applier, 'pause' | 'reload' | 'position' | 'lastApplied' | 'unappliedCount'>;
  readonly machine: Pick<SessionMachine, 'snapshot'>;
  readonly snapshotter: Pick<Snapshotter, 'isSaving' | 'suspendDuring' | 'saveDownload'>;
  readonly snapshots: Pick<SnapshotStore, 'keepState' | 'findKeptState'>;
  readonly router: Pick<LeaderRouter, 'forwardUntilLeaderChanges'>;
  readonly connection: Pick<Connection, 'forward'>;
  readonly clusterId: string;
  readonly clock: Clock;
}

export class StateDownload implements LeaderState {
  readonly #deps: StateDownloadDeps;

  constructor(deps: StateDownloadDeps) {
    this.#deps = deps;
  }

  get isBusy(): boolean {
    return this.#deps.snapshotter.isSaving;
  }

  findKeptState(): Promise<KeptState | undefined> {
    return this.#deps.snapshots.findKeptState();
  }

  async take(difference: StateDifference, signal: AbortSignal): Promise<number> {
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    void this.#deps.snapshotter.suspendDuring(() => this.#replaceState(difference, signal).then(resolve, reject));
    return await promise;
  }

  /**
   * The leader's state is on disk before it is in memory, and nothing is applied in between. So a restart at any point
   * finds a newest snapshot that matches the results recorded after it.
   */
  async #replaceState(difference: StateDifference, stopSignal: AbortSignal): Promise<number> {
    const { applier, router, clock } = this.#deps;
    const resume = applier.pause();
    let reloaded: Promise<boolean> | undefined;
    let downloadMs = 0;
    try {
      await router.forwardUntilLeaderChanges(difference.id, stopSignal, async (signal) => {
        await this.#keepState(difference, signal);
        const startedAtMs = clock.nowMs();
        await this.#download(difference.id, signal, () => {
          reloaded = applier.reload();
        });
        downloadMs = clock.nowMs() - startedAtMs;
      });
    } catch (error) {
      // Once the file is durable, there is no way back, even if this node has become the leader.
      if (reloaded === undefined) throw error;
    } finally {
      resume();
    }
    if (await reloaded) return downloadMs;
    throw new RaftError('stopping', "The node stopped while it was loading the leader's state.");
  }

  /** This node may be the one that is right, so its state must survive the first repair. */
  async #keepState(range: StateDifference, signal: AbortSignal): Promise<void> {
    const { snapshots, machine, applier, clusterId } = this.#deps;
    try {
      if ((await snapshots.findKeptState()) !== undefined) return;
      const file = encodeSnapshot({ clusterId, ...applier.position }, machine.snapshot() ?? []);
      await snapshots.keepState(range, readUntilAborted(file, signal));
    } catch (cause) {
      throw new RaftError('disk-failed', `It could not keep a copy of its state. ${getErrorMessage(cause)}`, { cause });
    }
  }

  async #download(leaderId: NodeId, signal: AbortSignal, onDurable: () => void): Promise<void> {
    const { connection, snapshotter } = this.#deps;
    const download = connection.forward.snapshot(leaderId, signal);
    try {
      const { info, file } = await peekSnapshotInfo(download);
      await this.#requireInLog(info, signal);
      await snapshotter.saveDownload(info, file, onDurable);
    } finally {
      await download.return();
    }
  }

  /** The log stays, so it must have the snapshot's last entry, durable and committed, or the next start would fail. */
  async #requireInLog({ clusterId, index, term }: SnapshotInfo, signal: AbortSignal): Promise<void> {
    const { core, applier, clock } = this.#deps;
    const isReached = () => applier.lastApplied + applier.unappliedCount >= index && core.disk.durableIndex >= index;
    await pollUntil(clock, () => isReached() || signal.aborted, deriveTimeouts(core.options).requestMs);
    signal.throwIfAborted();
    if (!isReached()) throw new RaftError('unreachable', `Its log has not reached entry ${index} yet.`);
    if (clusterId !== this.#deps.clusterId || index < applier.lastApplied || getTermAt(core.log, index) !== term)
      throw new RaftError('damaged', `The leader's snapshot at index ${index} does not match its log.`);
  }
}

function* readUntilAborted(chunks: Iterable<Uint8Array>, signal: AbortSignal): Generator<Uint8Array> {
  for (const chunk of chunks) {
    signal.throwIfAborted();
    yield chunk;
  }
}

/** Reads the metadata at the start of a download. `file` still yields all its bytes. */
async function peekSnapshotInfo(download: AsyncGenerator<Uint8Array, void>) {
  let head = EMPTY_BYTES;
  const info = await readSnapshotInfo(async (position, length) => {
    while (head.length < position + length) {
      const { done, value } = await download.next();
      if (done === true) break;
      head = concatBytes([head, value]);
    }
    return head.subarray(position, position + length);
  });
  if (info === undefined) throw new RaftError('damaged', "The leader's snapshot is damaged.");
  async function* readAll() {
    yield head;
    yield* download;
  }
  return { info, file: readAll() };
}
