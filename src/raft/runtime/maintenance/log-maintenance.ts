import { toRaftError } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { CoreState } from '../../core/state.ts';
import { INDEX_ZERO, type LogIndex } from '../../model/brands.ts';
import type { LogStore } from '../../ports.ts';

export interface LogMaintenanceDeps {
  readonly core: Pick<CoreState, 'reportedCommitIndex'>;
  readonly store: Pick<LogStore, 'saveCommitHint' | 'isFindable'>;
  readonly logger: Logger;
}

/**
 * Periodic tasks for the log: saves the commit hint (the last known commit index, for the next start), and checks
 * that the log files still exist. A failure of either task must not stop the node.
 */
export class LogMaintenance {
  readonly #deps: LogMaintenanceDeps;
  #savedCommitIndex: LogIndex = INDEX_ZERO;
  #isLogMissing = false;

  constructor(deps: LogMaintenanceDeps) {
    this.#deps = deps;
  }

  /** Whether the log files were deleted or replaced while the node was running. */
  get isLogMissing(): boolean {
    return this.#isLogMissing;
  }

  async saveCommitHintIfChanged(): Promise<void> {
    if (this.#deps.core.reportedCommitIndex !== this.#savedCommitIndex) await this.saveCommitHint();
  }

  /** Losing the hint is safe: the next start just waits for a leader to report the commit index. */
  async saveCommitHint(): Promise<void> {
    this.#savedCommitIndex = this.#deps.core.reportedCommitIndex;
    try {
      await this.#deps.store.saveCommitHint(this.#savedCommitIndex);
    } catch (error) {
      this.#deps.logger.warn(`The commit hint was not saved: ${toRaftError(error).message}`);
    }
  }

  /** Warns if the log files were deleted or replaced. The node keeps running: its open files may be the last copy. */
  async checkFiles(): Promise<void> {
    const wasLogMissing = this.#isLogMissing;
    try {
      this.#isLogMissing = (await this.#deps.store.isFindable?.()) === false;
    } catch {
      // The check is inconclusive, for example because too many files are open.
    }
    if (this.#isLogMissing && !wasLogMissing)
      this.#deps.logger.warn(
        'The log of this node was deleted or replaced while it was running. Its data will be lost when it stops.',
      );
  }
}
