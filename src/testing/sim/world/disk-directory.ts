import { nextChance, nextInteger, type Prng } from '../../../lib/prng.ts';
import type { FakeFileContent } from './disk-file.ts';

export type FakeInode = FakeFileContent | FakeDirectory;

/** A change to a directory's entries. A rename sets both fields. */
interface DirectoryChange {
  readonly remove?: string;
  readonly set?: { readonly name: string; readonly inode: FakeInode };
}

/**
 * A simulated directory: the entries that readers see, the durable entries, and the unsynced changes between them. A
 * power loss keeps an arbitrary subset of those changes, because file systems do not guarantee their order.
 */
export class FakeDirectory {
  #visibleEntries = new Map<string, FakeInode>();
  readonly #durableEntries = new Map<string, FakeInode>();
  #unsyncedChanges: DirectoryChange[] = [];
  #syncedCount = 0;

  get names(): readonly string[] {
    return [...this.#visibleEntries.keys()].sort();
  }

  get inodes(): readonly FakeInode[] {
    return [...this.#visibleEntries.values()];
  }

  /** The total number of changes so far. A sync that starts now makes exactly these durable. */
  get changeCount(): number {
    return this.#syncedCount + this.#unsyncedChanges.length;
  }

  hasSynced(changeCount: number): boolean {
    return this.#syncedCount >= changeCount;
  }

  get(name: string): FakeInode | undefined {
    return this.#visibleEntries.get(name);
  }

  set(name: string, inode: FakeInode): void {
    this.#recordChange({ set: { name, inode } });
  }

  remove(name: string): void {
    this.#recordChange({ remove: name });
  }

  rename(from: string, to: string, inode: FakeInode): void {
    this.#recordChange({ remove: from, set: { name: to, inode } });
  }

  /** Makes the first `changeCount` changes durable, which are the ones made before the sync started. */
  syncThrough(changeCount: number): void {
    const synced = this.#unsyncedChanges.splice(0, Math.max(0, changeCount - this.#syncedCount));
    for (const change of synced) applyDirectoryChange(change, this.#durableEntries);
    this.#syncedCount += synced.length;
  }

  /** Randomly keeps or drops each unsynced change, in this directory and in all files and subdirectories that remain. */
  losePower(prng: Prng): void {
    const scenario = nextInteger(prng, 0, 3);
    const keepProbability = scenario === 0 ? 0 : scenario === 1 ? 1 : 0.5;
    for (const change of this.#unsyncedChanges)
      if (nextChance(prng, keepProbability)) applyDirectoryChange(change, this.#durableEntries);
    this.#syncedCount += this.#unsyncedChanges.length;
    this.#unsyncedChanges = [];
    this.#visibleEntries = new Map(this.#durableEntries);
    for (const name of this.names) this.#visibleEntries.get(name)?.losePower(prng);
  }

  #recordChange(change: DirectoryChange): void {
    this.#unsyncedChanges.push(change);
    applyDirectoryChange(change, this.#visibleEntries);
  }
}

interface DirectoryEntry {
  readonly parent: FakeDirectory;
  readonly name: string;
}

/** A rename across directories. As on a journaling file system, a power loss leaves exactly one of the two names. */
export class FakeMove {
  readonly #inode: FakeInode;
  readonly #ends: readonly (DirectoryEntry & { readonly changeCount: number })[];

  constructor(inode: FakeInode, from: DirectoryEntry, to: DirectoryEntry) {
    from.parent.remove(from.name);
    to.parent.set(to.name, inode);
    this.#inode = inode;
    this.#ends = [from, to].map((end) => ({ ...end, changeCount: end.parent.changeCount }));
  }

  get isDurable(): boolean {
    return this.#ends.every(({ parent, changeCount }) => parent.hasSynced(changeCount));
  }

  /** Keeps or undoes the move, after the directories have lost power. */
  losePower(prng: Prng): void {
    const keptEnd = nextInteger(prng, 0, 1);
    for (const [position, { parent, name }] of this.#ends.entries()) {
      if (position === keptEnd) parent.set(name, this.#inode);
      else if (parent.get(name) === this.#inode) parent.remove(name);
      parent.syncThrough(parent.changeCount);
    }
    this.#inode.losePower(prng);
  }
}

function applyDirectoryChange(change: DirectoryChange, entries: Map<string, FakeInode>): void {
  if (change.remove !== undefined) entries.delete(change.remove);
  if (change.set !== undefined) entries.set(change.set.name, change.set.inode);
}
