import { toRaftError } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { CoreState } from '../../core/state.ts';
import { INDEX_ZERO, type LogIndex } from '../../model/brands.ts';
import type { LogStore } from '../../ports.ts';

/** What a running node does for its log from time to time. Neither may fail in a way that stops the node. */
export class LogUpkeep {
  readonly #core: Pick<CoreState, 'reportedCommitIndex'>;
  readonly #store: Pick<LogStore, 'saveCommitHint' | 'isFindable'>;
  readonly #logger: Logger;
  #savedIndex: LogIndex = INDEX_ZERO;
  #isLost = false;

  constructor(
    core: Pick<CoreState, 'reportedCommitIndex'>,
    store: Pick<LogStore, 'saveCommitHint' | 'isFindable'>,
    logger: Logger,
  ) {
    this.#core = core;
    this.#store = store;
    this.#logger = logger;
  }

  /** Whether the files of the log were deleted or replaced while the node runs. */
  get isLost(): boolean {
    return this.#isLost;
  }

  async saveHintIfMoved(): Promise<void> {
    if (this.#core.reportedCommitIndex !== this.#savedIndex) await this.saveHint();
  }

  /** Saves the commit index. If it is lost, the next start only waits until a leader reports it. */
  async saveHint(): Promise<void> {
    this.#savedIndex = this.#core.reportedCommitIndex;
    try {
      await this.#store.saveCommitHint(this.#savedIndex);
    } catch (error) {
      this.#logger.warn(`The commit hint was not saved: ${toRaftError(error).message}`);
    }
  }

  /** Only reports that the files are lost: the node keeps them open, so its state may be the last copy. */
  async checkFiles(): Promise<void> {
    const wasLost = this.#isLost;
    try {
      this.#isLost = (await this.#store.isFindable?.()) === false;
    } catch {
      // Nothing is known, for example because too many files are open.
    }
    if (this.#isLost && !wasLost)
      this.#logger.warn(
        'The log of this node was deleted or replaced while it runs. What it knows is gone when it stops.',
      );
  }
}
