import { toRaftError } from '../../lib/errors.ts';
import { MEMBERS_MAX, SMALL_BODY_BYTES_MAX } from '../../lib/limits.ts';
import { decodePeers, encodePeers } from '../../logfmt/peers-record.ts';
import type { NodeId } from '../model/brands.ts';
import type { PeerMemory, RememberedPeer } from '../ports.ts';
import type { Disk } from './disk.ts';
import { PEERS_FILE } from './layout.ts';
import { readSmallFile, replaceFile } from './small-file.ts';

/** How many former members are remembered in addition to the current ones. */
const FORMER_MEMBERS_MAX = 32;

/**
 * The `peers` file: the last known start count, term and commit index of each peer. It lets this node detect a peer
 * that returns with older data, even after this node restarts. If the file cannot be read or written, its content is
 * learned again from the peers.
 */
export class DiskPeerMemory implements PeerMemory {
  readonly #disk: Disk;
  readonly #known: Map<NodeId, RememberedPeer>;
  #saving: Promise<void> | undefined;
  #isDirty = false;
  #isClosed = false;
  /** The latest problem with reading or writing the file, as a message for the operator. */
  warning: string | undefined;

  private constructor(disk: Disk, known: ReadonlyMap<NodeId, RememberedPeer>) {
    this.#disk = disk;
    this.#known = new Map(known);
  }

  static async open(disk: Disk): Promise<DiskPeerMemory> {
    const bytes = await readSmallFile(disk, PEERS_FILE, SMALL_BODY_BYTES_MAX);
    const decoded = bytes === undefined ? undefined : decodePeers(bytes);
    const memory = new DiskPeerMemory(disk, decoded?.type === 'value' ? decoded.value : new Map());
    if (decoded?.type === 'damaged')
      memory.warning = `The file ${PEERS_FILE} is damaged (${decoded.detail}). It will be created again.`;
    return memory;
  }

  recall(peer: NodeId): RememberedPeer | undefined {
    return this.#known.get(peer);
  }

  remember(peer: NodeId, { incarnation, startCount, run, term, commitIndex }: RememberedPeer): void {
    const known = this.#known.get(peer);
    const isKnown = known?.run === run && known.term === term && known.commitIndex === commitIndex;
    if (isKnown || (known === undefined && this.#known.size >= MEMBERS_MAX + FORMER_MEMBERS_MAX)) return;
    this.#known.set(peer, { incarnation, startCount, run, term, commitIndex });
    this.#isDirty = true;
  }

  retain(peers: ReadonlySet<NodeId>): void {
    const former = [...this.#known].filter(([peer]) => !peers.has(peer));
    former.sort(([, a], [, b]) => b.commitIndex - a.commitIndex);
    for (const [peer] of former.slice(FORMER_MEMBERS_MAX)) this.#isDirty = this.#known.delete(peer);
    this.save();
  }

  save(): void {
    if (this.#isDirty && !this.#isClosed) this.#saving ??= this.#saveUntilClean();
  }

  /** Resolves when everything has been saved, or saving has failed. */
  async close(): Promise<void> {
    this.save();
    this.#isClosed = true;
    await this.#saving;
  }

  async #saveUntilClean(): Promise<void> {
    try {
      while (this.#isDirty) {
        this.#isDirty = false;
        await replaceFile(this.#disk, PEERS_FILE, encodePeers(this.#known));
      }
    } catch (error) {
      this.#isDirty = true;
      this.warning = `Could not write the file ${PEERS_FILE}: ${toRaftError(error).message}`;
    } finally {
      this.#saving = undefined;
    }
  }
}
