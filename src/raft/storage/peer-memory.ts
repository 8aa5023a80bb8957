import { toRaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX, SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { decodePeers, encodePeers } from '../../logfmt/peers-record.ts';
import type { NodeId } from '../model/brands.ts';
import type { PeerMemory, RememberedPeer } from '../ports.ts';
import type { Disk } from './disk.ts';
import { PEERS_FILE } from './layout.ts';
import { readSmallFile, replaceFile } from './small-file.ts';

const FORMER_MEMBERS_MAX = 32;

/**
 * The `peers` file: the last known start count, term and commit index of each peer. It lets this node detect a peer
 * that returns with older data, even after this node restarts. If the file is damaged or cannot be written, the node
 * learns these values again from the peers.
 */
export class DiskPeerMemory implements PeerMemory {
  readonly #disk: Disk;
  readonly #records: Map<NodeId, RememberedPeer>;
  #pendingSave: Promise<void> | undefined;
  #isDirty = false;
  #isClosed = false;
  #hasReportedFailure = false;
  /** A message for the operator if `load` found the file damaged. */
  warning: string | undefined;
  onSaveFailure?: (warning: string) => void;

  private constructor(disk: Disk, stored: ReadonlyMap<NodeId, RememberedPeer>) {
    this.#disk = disk;
    this.#records = new Map(stored);
  }

  static async load(disk: Disk): Promise<DiskPeerMemory> {
    const bytes = await readSmallFile(disk, PEERS_FILE, SMALL_BODY_BYTES_MAX);
    const decoded = bytes === undefined ? undefined : decodePeers(bytes);
    const memory = new DiskPeerMemory(disk, decoded?.type === 'value' ? decoded.value : new Map());
    if (decoded?.type === 'damaged')
      memory.warning = `The file ${PEERS_FILE} is damaged (${decoded.detail}). It will be created again.`;
    return memory;
  }

  recall(peer: NodeId): RememberedPeer | undefined {
    return this.#records.get(peer);
  }

  /** Updates a peer's record in memory. A new peer is ignored if the table is full. */
  remember(peer: NodeId, { incarnation, startCount, run, term, commitIndex }: RememberedPeer): void {
    const stored = this.#records.get(peer);
    const isUnchanged = stored?.run === run && stored.term === term && stored.commitIndex === commitIndex;
    if (isUnchanged || (stored === undefined && this.#records.size >= MEMBERS_MAX + FORMER_MEMBERS_MAX)) return;
    this.#records.set(peer, { incarnation, startCount, run, term, commitIndex });
    this.#isDirty = true;
  }

  /** Forgets former members, except for the `FORMER_MEMBERS_MAX` with the highest commit indexes. */
  retain(memberIds: ReadonlySet<NodeId>): void {
    const formerMembers = [...this.#records].filter(([peer]) => !memberIds.has(peer));
    formerMembers.sort(([, a], [, b]) => b.commitIndex - a.commitIndex);
    for (const [peer] of formerMembers.slice(FORMER_MEMBERS_MAX)) this.#isDirty = this.#records.delete(peer);
    this.save();
  }

  save(): void {
    if (this.#isDirty && !this.#isClosed) this.#pendingSave ??= this.#saveUntilClean();
  }

  /** Resolves when everything has been saved, or saving has failed. */
  async close(): Promise<void> {
    this.save();
    this.#isClosed = true;
    await this.#pendingSave;
  }

  async #saveUntilClean(): Promise<void> {
    try {
      while (this.#isDirty) {
        this.#isDirty = false;
        await replaceFile(this.#disk, PEERS_FILE, encodePeers(this.#records));
        this.#hasReportedFailure = false;
      }
    } catch (error) {
      this.#isDirty = true;
      if (this.#hasReportedFailure || this.onSaveFailure === undefined) return;
      this.#hasReportedFailure = true;
      this.onSaveFailure(`Could not write the file ${PEERS_FILE}: ${toRaftError(error).message}`);
    } finally {
      this.#pendingSave = undefined;
    }
  }
}
