import { toRaftError } from '../../../lib/errors.ts';
import { DISK_RESERVE_BYTES } from '../../../lib/limits.ts';
import type { Logger } from '../../../lib/logger.ts';
import { sleepOnClock } from '../../../lib/time.ts';
import { isSendingSnapshot } from '../../core/install-snapshot.ts';
import type { CoreState } from '../../core/state.ts';
import type { SessionMachine } from '../../machine/sessions.ts';
import type { Clock, SnapshotStore } from '../../ports.ts';
import type { DiskStats } from '../../stats.ts';
import type { Applier } from '../applier.ts';
import type { CoreDriver } from '../core-driver.ts';
import type { FreeSpace } from './free-space.ts';

/** If the newest snapshot is damaged, the one before it is used. */
const KEPT_SNAPSHOTS = 2;

/** While a snapshot is saved, the node pauses for this many times as long as it works on it. */
const PAUSE_RATIO = 3;
const PAUSE_MS_MAX = 50;

export interface SnapshotterParts {
  readonly core: CoreState;
  readonly driver: Pick<CoreDriver, 'enqueue'>;
  readonly applier: Pick<Applier, 'appliedBytes' | 'position'>;
  readonly machine: Pick<SessionMachine, 'hasSnapshots' | 'snapshot' | 'stateBytes'>;
  readonly snapshots: SnapshotStore;
  readonly freeSpace: Pick<FreeSpace, 'bytes' | 'measure'>;
  readonly clusterId: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Bytes of log between two snapshots; more if the snapshots are larger: see `usualLogBytes`. */
  readonly logBytesMin: number;
  /** Size of the last snapshot. */
  readonly lastBytes: number;
}

/**
 * Takes a snapshot of the machine now and then, so that old log can be deleted and a start is fast (§7).
 *
 * On a small or almost full disk, it takes them more often and keeps only one. The space for the next snapshot and some
 * log is reserved: a disk without it could never be freed again.
 */
export class Snapshotter {
  readonly #parts: SnapshotterParts;
  #lastBytes: number;
  /** `appliedBytes` when the last snapshot was taken. */
  #takenAtBytes = 0;
  #isSaving = false;
  /** The last attempt failed. The next measurement of the free space allows another. */
  #hasFailed = false;

  constructor(parts: SnapshotterParts) {
    this.#parts = parts;
    this.#lastBytes = parts.lastBytes;
  }

  /**
   * The free disk space that is not reserved, infinite if it is not known. Negative while the reserve is in use, and
   * negative infinity if little is left of it.
   */
  get spareBytes(): number {
    if (this.#parts.freeSpace.bytes < DISK_RESERVE_BYTES / 4) return Number.NEGATIVE_INFINITY;
    const { freeSpace, machine } = this.#parts;
    if (!machine.hasSnapshots) return freeSpace.bytes - DISK_RESERVE_BYTES;
    const sinceBytes = this.#bytesSinceLast();
    const nextBytes = Math.min(this.#lastBytes + sinceBytes, machine.stateBytes ?? Number.POSITIVE_INFINITY);
    return freeSpace.bytes - nextBytes - DISK_RESERVE_BYTES;
  }

  /** For the operator of the node. */
  get space(): Omit<DiskStats, 'logBytes'> {
    const { bytes } = this.#parts.freeSpace;
    return { freeBytes: Number.isFinite(bytes) ? bytes : null, isAlmostFull: this.spareBytes < 0 };
  }

  /** A leader's snapshot of this size has replaced the state. */
  replaced(bytes: number): void {
    this.#lastBytes = bytes;
    this.#takenAtBytes = this.#parts.applier.appliedBytes;
  }

  /** Measures the free space. On a disk that is almost full, a snapshot may be due because of it. */
  async checkSpace(): Promise<void> {
    await this.#parts.freeSpace.measure();
    this.#hasFailed = false;
    this.takeIfDue();
  }

  /** Takes a snapshot if one is due. The machine is between two commands. */
  takeIfDue(): void {
    const { core, applier, machine, logBytesMin } = this.#parts;
    const logBytes = this.#bytesSinceLast();
    if (this.#isSaving || this.#hasFailed || logBytes === 0 || !machine.hasSnapshots) return;
    const usualBytes = usualLogBytes(machine.stateBytes ?? this.#lastBytes, logBytesMin);
    const halfOfRestBytes = this.spareBytes / 2;
    if (logBytes < Math.min(usualBytes, halfOfRestBytes)) return;
    // A node that joins a cluster does not know the members before it has applied a configuration.
    const hasMembers = applier.position.configuration.configuration.voters.length > 0;
    if (!hasMembers || isSendingSnapshot(core)) return;
    void this.#take(halfOfRestBytes < usualBytes);
  }

  /** Replaces a damaged snapshot. */
  renew(): void {
    if (!this.#isSaving && !isSendingSnapshot(this.#parts.core)) void this.#take(false);
  }

  /** Bytes of log that were applied since the last snapshot. */
  #bytesSinceLast(): number {
    return this.#parts.applier.appliedBytes - this.#takenAtBytes;
  }

  /** The state is fixed before this function waits for the first time. */
  async #take(isScarce: boolean): Promise<void> {
    const { core, applier, machine, clusterId, snapshots, freeSpace, clock, logger, driver } = this.#parts;
    const { position, appliedBytes } = applier;
    this.#isSaving = true;
    try {
      const chunks = machine.snapshot();
      if (chunks === undefined) return;
      const snapshot = { clusterId, ...position };
      const { bytes, coveredThrough } = await snapshots.save(snapshot, chunks, {
        // A peer may have begun to receive the last one meanwhile.
        kept: () => (isScarce && !isSendingSnapshot(core) ? 1 : KEPT_SNAPSHOTS),
        pause: pacer(clock),
      });
      this.#lastBytes = bytes;
      this.#takenAtBytes = appliedBytes;
      await freeSpace.measure();
      logger.info(`saved a snapshot of the state after entry ${position.index}: ${bytes} bytes`);
      driver.enqueue({ type: 'snapshotSaved', snapshot, coveredThrough });
    } catch (error) {
      // The log still has everything.
      this.#hasFailed = true;
      const { code, message } = toRaftError(error);
      if (code !== 'stopping')
        logger.warn(`The snapshot after entry ${position.index} was not saved: ${message}`);
    } finally {
      this.#isSaving = false;
    }
  }
}

/**
 * The bytes of log between two snapshots. A snapshot of a large state takes long, so it waits for four times as much log,
 * unless the next start would then have to apply very much.
 */
function usualLogBytes(stateBytes: number, logBytesMin: number): number {
  return Math.max(logBytesMin, stateBytes, Math.min(4 * stateBytes, 4 * logBytesMin));
}

/** All nodes take their snapshots at about the same time. Without pauses, they would delay every write meanwhile. */
function pacer(clock: Clock): () => Promise<void> {
  let resumedMs = clock.nowMs();
  return async () => {
    const pauseMs = Math.min(PAUSE_RATIO * (clock.nowMs() - resumedMs), PAUSE_MS_MAX);
    await sleepOnClock(clock, pauseMs);
    resumedMs = clock.nowMs();
  };
}
