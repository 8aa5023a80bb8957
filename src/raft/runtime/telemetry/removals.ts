import type { LogIndex } from '../../model/brands.ts';
import type { Configuration } from '../../model/configuration.ts';
import { listAllMembers, type Member } from '../../model/configuration.ts';
import type { Removal } from '../../stats.ts';

const REMOVALS_MAX = 32;

/** Remembers who was removed, so that `raft status` can tell a retired address from a node that is missing. */
export class RemovalHistory {
  #removals: readonly Removal[] = [];
  #members: readonly Member[] = [];
  #index = 0;

  /** Takes each configuration as it comes into force, also one that a truncation of the log returns to. */
  record(index: LogIndex, configuration: Configuration): void {
    const members = listAllMembers(configuration);
    const isRollback = index < this.#index;
    const left = isRollback ? [] : this.#members.flatMap(({ id, url }) => (url === null ? [] : { index, id, url }));
    this.#removals = [...this.#removals, ...left]
      .filter((removal) => members.every(({ id, url }) => id !== removal.id && url !== removal.url))
      .slice(-REMOVALS_MAX);
    [this.#members, this.#index] = [members, index];
  }

  listCommitted(commitIndex: LogIndex): readonly Removal[] {
    return this.#removals.filter(({ index }) => index <= commitIndex);
  }
}
