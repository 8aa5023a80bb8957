import { RaftError } from '../../../lib/errors.ts';
import { SNAPSHOT_PART_BYTES } from '../../../lib/limits.ts';
import type { Logger } from '../../../lib/logger.ts';
import { createOtherVersionError } from '../../../lib/other-version.ts';
import { containsEntry } from '../../core/install-snapshot.ts';
import type { InstallSnapshot } from '../../core/messages.ts';
import type { CoreState } from '../../core/state.ts';
import type { SnapshotStore } from '../../ports.ts';
import type { CoreDriver } from '../core-driver.ts';

const NO_DATA = new Uint8Array(0);

export interface SnapshotTransferParts {
  readonly core: CoreState;
  readonly driver: Pick<CoreDriver, 'enqueue'>;
  readonly snapshots: SnapshotStore;
  readonly clusterId: string;
  readonly logger: Logger;
}

/** Moves the data of a snapshot from the leader's disk to the follower's. The core decides which part is next. */
export class SnapshotTransfer {
  readonly #parts: SnapshotTransferParts;
  /** The snapshot that this node is receiving. Another leader's file may differ, so it begins again. */
  #source = '';
  #receivedBytes = 0;
  #isWriting = false;

  constructor(parts: SnapshotTransferParts) {
    this.#parts = parts;
  }

  /** Adds the data to a message that this node sends. */
  async load(message: InstallSnapshot, bytesMax = SNAPSHOT_PART_BYTES): Promise<InstallSnapshot> {
    const { lastIncludedIndex: index, offset } = message;
    const data = await this.#parts.snapshots.read(index, offset, bytesMax);
    if (data.length === 0 && offset === 0) throw new RaftError('damaged', `snapshot ${index} is missing`);
    return { ...message, data };
  }

  /** Stores the data of a message that has arrived. In the result, `offset` is where the next part has to begin. */
  async store(message: InstallSnapshot): Promise<InstallSnapshot> {
    const { core } = this.#parts;
    const { term, leaderId, lastIncludedIndex: index, lastIncludedTerm, offset } = message;
    if (term < core.currentTerm || containsEntry(core, index, lastIncludedTerm))
      return { ...message, data: NO_DATA };
    // The leader repeats this part.
    if (this.#isWriting) return { ...message, data: NO_DATA };
    const source = `${leaderId}/${term}/${index}`;
    if (this.#source !== source) this.#receivedBytes = 0;
    this.#source = source;
    // A message may arrive twice, or late.
    if (offset === this.#receivedBytes) {
      this.#isWriting = true;
      // After an error, the file begins anew: a second sync can succeed although the first one has dropped the data.
      this.#receivedBytes = 0;
      try {
        this.#receivedBytes = await this.#write(message);
      } finally {
        this.#isWriting = false;
      }
    }
    return { ...message, offset: this.#receivedBytes, data: NO_DATA };
  }

  /** Returns how much of the file is there. */
  async #write({ lastIncludedIndex: index, offset, data }: InstallSnapshot): Promise<number> {
    const { core, snapshots, clusterId, logger, driver } = this.#parts;
    if (data.length > 0) {
      await snapshots.receive(index, offset, data);
      return offset + data.length;
    }
    const snapshot = await snapshots.received(index);
    if ((snapshot?.level ?? 0) > core.options.levelMax)
      throw createOtherVersionError(`Could not read the leader's snapshot ${index}`);
    if (snapshot?.clusterId === clusterId) {
      logger.info(`received a snapshot of the state after entry ${index}: ${offset} bytes`);
      driver.enqueue({ type: 'snapshotReceived', snapshot });
      return offset;
    }
    logger.warn(`The snapshot of the state after entry ${index} arrived damaged. It is requested again.`);
    return 0;
  }
}
