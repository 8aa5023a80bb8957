import type { LogLocation } from '../locate.ts';
import type { FollowEvent, Follower } from '../own-follower.ts';
import { isUnfinishedTail } from '../read-log.ts';
import { ForeignTail, type TailItem } from './tail.ts';

/** Follows the log of another system. */
export class ForeignFollower implements Follower {
  readonly #tail: ForeignTail;
  /** Damage at the end that the last look found. */
  #suspected: TailItem | undefined;

  constructor(location: LogLocation) {
    this.#tail = new ForeignTail(location);
  }

  async *look(): AsyncGenerator<FollowEvent, void> {
    // It did not change since the last look, so it is no write in progress.
    let settled = this.#suspected;
    for await (const items of this.#tail.look()) {
      settled = undefined;
      this.#suspected = undefined;
      for (const found of items) {
        if (!found.isOpen) yield { type: 'item', ...found };
        else if (found.item.type === 'problem' && !isUnfinishedTail(found.item.problem))
          this.#suspected = found;
      }
    }
    if (settled === undefined) return;
    this.#suspected = undefined;
    yield { type: 'item', ...settled };
  }
}
