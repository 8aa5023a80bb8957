import { SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { encodeOutdatedMark, findOutdatedReporter } from '../../logfmt/outdated-record.ts';
import { INDEX_ZERO, type NodeId, TERM_ZERO } from '../model/brands.ts';
import type { LocalIdentity, PeerMemory } from '../ports.ts';
import type { Disk } from './disk.ts';
import { OUTDATED_FILE } from './layout.ts';
import { readSmallFile, replaceFile } from './small-file.ts';

/**
 * The `outdated` file, which stores `HardState.outdatedBy` because the fixed format of the `state` file has no room
 * for it. It must be as durable as a vote: peers may be unable to detect the data loss again after a restart, because
 * each start raises the old copy's start count.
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

  async read(): Promise<NodeId | undefined> {
    const file = await readSmallFile(this.#disk, OUTDATED_FILE, SMALL_BODY_BYTES_MAX);
    return findOutdatedReporter(this.#self, file, this.#peerMemory.recall(this.#self.id));
  }

  async save(by: NodeId): Promise<void> {
    const { id, incarnation } = this.#self;
    // Versions 0.1.0 and 0.2.0 look only for this record in `peers`, so write it too in case of a downgrade.
    const ownRecord = { incarnation, startCount: 0, run: '', term: TERM_ZERO, commitIndex: INDEX_ZERO };
    this.#peerMemory.remember(id, ownRecord);
    this.#peerMemory.save();
    await replaceFile(this.#disk, OUTDATED_FILE, encodeOutdatedMark(incarnation, by));
  }
}
