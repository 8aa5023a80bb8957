import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { encodeOutdatedMark, findOutdatedReporter } from '../../logfmt/outdated-record.ts';
import { INDEX_ZERO, type NodeId, TERM_ZERO } from '../model/brands.ts';
import type { LocalIdentity, PeerMemory } from '../ports.ts';
import type { Disk } from './disk.ts';
import { OUTDATED_FILE } from './layout.ts';
import { readSmallFile, replaceFile } from './small-file.ts';

/**
 * The `outdated` file, which records that a peer found this node running on an older copy of its data
 * (`HardState.outdatedBy`). The fixed format of the `state` file has no room for this mark.
 *
 * The mark must be as durable as a vote. A data directory counts the node's starts, and peers detect an old copy
 * partly by its low count. Each restart raises the count, so the peers may not detect the same copy again.
 */
export class OutdatedMark {
  readonly #disk: Disk;
  readonly #self: LocalIdentity;
  readonly #peerMemory: PeerMemory;

  constructor(disk: Disk, self: LocalIdentity, peerMemory: PeerMemory) {
    this.#disk = disk;
    this.#self = self;
    this.#peerMemory = peerMemory;
  }

  /** Returns the peer that reported the data loss, or this node's id if the peer is unknown; undefined if no mark. */
  async read(): Promise<NodeId | undefined> {
    const fileBytes = await readSmallFile(this.#disk, OUTDATED_FILE, SMALL_BODY_BYTES_MAX);
    return findOutdatedReporter(this.#self, fileBytes, this.#peerMemory.recall(this.#self.id));
  }

  async save(reporterId: NodeId): Promise<void> {
    const { id, incarnation } = this.#self;
    // Store the mark in the `peers` file too, so that it survives if either file is damaged or lost. There it is a
    // record with the node's own id. Only its `incarnation` (the data directory's id) matters.
    const selfRecord = { incarnation, startCount: 0, run: '', term: TERM_ZERO, commitIndex: INDEX_ZERO };
    this.#peerMemory.remember(id, selfRecord);
    this.#peerMemory.save();
    await replaceFile(this.#disk, OUTDATED_FILE, encodeOutdatedMark(incarnation, reporterId));
  }
}
