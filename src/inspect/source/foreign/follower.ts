import type { LogLocation } from '../locate.ts';
import type { FollowEvent, Follower } from '../own-follower.ts';
import { isUnfinishedTail } from '../read-log.ts';
import { ForeignTail, type TailItem } from './tail.ts';

/** Follows a foreign log as it grows. */
export class ForeignFollower implements Follower {
  readonly #tail: ForeignTail;
  /** Damage that the previous poll found at the tail. It may be a write in progress. */
  #suspectedDamage: TailItem | undefined;

  constructor(location: LogLocation) {
    this.#tail = new ForeignTail(location);
  }

  async *poll(): AsyncGenerator<FollowEvent, void> {
    // If the files are unchanged since the previous poll, the suspected damage is not a write in progress.
    let confirmedDamage = this.#suspectedDamage;
    for await (const items of this.#tail.poll()) {
      confirmedDamage = undefined;
      this.#suspectedDamage = undefined;
      for (const found of items) {
        if (!found.isProvisional) yield { type: 'item', ...found };
        else if (found.item.type === 'problem' && !isUnfinishedTail(found.item.problem))
          this.#suspectedDamage = found;
      }
    }
    if (confirmedDamage === undefined) return;
    this.#suspectedDamage = undefined;
    yield { type: 'item', ...confirmedDamage };
  }
}
