import { nextChance, nextInteger, type Prng } from '../../../lib/prng.ts';
import type { FakeFileContent } from './disk-file.ts';

export type FakeInode = FakeFileContent | FakeDirectory;

/** A change to a directory's entries. A rename sets both fields. */
interface DirectoryChange {
  readonly remove?: string;
  readonly set?: { readonly name: string; readonly node: FakeInode };
}

/**
 * A simulated directory: the entries that readers see, the durable entries, and the unsynced changes between them. A
 * power loss keeps an arbitrary subset of those changes, because file systems do not guarantee their order.
 */
export class FakeDirectory {
  #cached = new Map<string, FakeInode>();
  readonly #durable = new Map<string, FakeInode>();
  #changes: DirectoryChange[] = [];
  #syncedCount = 0;

  get names(): readonly string[] {
    return [...this.#cached.keys()].sort();
  }

  get nodes(): readonly FakeInode[] {
    return [...this.#cached.values()];
  }

  /** The total number of changes so far. A sync that starts now makes exactly these durable. */
  get changeCount(): number {
    return this.#syncedCount + this.#changes.length;
  }

  get(name: string): FakeInode | undefined {
    return this.#cached.get(name);
  }

  set(name: string, node: FakeInode): void {
    this.#recordChange({ set: { name, node } });
  }

  remove(name: string): void {
    this.#recordChange({ remove: name });
  }

  rename(from: string, to: string, node: FakeInode): void {
    this.#recordChange({ remove: from, set: { name: to, node } });
  }

  /** Makes the first `changeCount` changes durable, which are the ones made before the sync started. */
  syncThrough(changeCount: number): void {
    const synced = this.#changes.splice(0, Math.max(0, changeCount - this.#syncedCount));
    for (const change of synced) applyDirectoryChange(change, this.#durable);
    this.#syncedCount += synced.length;
  }

  /**
   * Randomly keeps or drops each unsynced change, in this directory and in all files and subdirectories that remain.
   */
  losePower(prng: Prng): void {
    const kind = nextInteger(prng, 0, 3);
    const keepProbability = kind === 0 ? 0 : kind === 1 ? 1 : 0.5;
    for (const change of this.#changes)
      if (nextChance(prng, keepProbability)) applyDirectoryChange(change, this.#durable);
    this.#syncedCount += this.#changes.length;
    this.#changes = [];
    this.#cached = new Map(this.#durable);
    for (const name of this.names) this.#cached.get(name)?.losePower(prng);
  }

  #recordChange(change: DirectoryChange): void {
    this.#changes.push(change);
    applyDirectoryChange(change, this.#cached);
  }
}

function applyDirectoryChange(change: DirectoryChange, names: Map<string, FakeInode>): void {
  if (change.remove !== undefined) names.delete(change.remove);
  if (change.set !== undefined) names.set(change.set.name, change.set.node);
}
