import { toRaftError } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { OpenedStore } from '../../ports.ts';

/** The free space of the node's disk: what was last measured, less what the log has grown since. */
export class FreeSpace {
  readonly #opened: Pick<OpenedStore, 'store' | 'freeBytes'>;
  readonly #logger: Logger;
  #freeBytes = Number.POSITIVE_INFINITY;
  /** The size of the log at the last measurement. */
  #logBytes = 0;
  #hasFailed = false;

  constructor(opened: Pick<OpenedStore, 'store' | 'freeBytes'>, logger: Logger) {
    this.#opened = opened;
    this.#logger = logger;
  }

  /** Infinite before the first measurement. */
  get bytes(): number {
    return this.#freeBytes - (this.#opened.store.logBytes() - this.#logBytes);
  }

  async measure(): Promise<void> {
    const logBytes = this.#opened.store.logBytes();
    try {
      this.#freeBytes = await this.#opened.freeBytes();
      this.#logBytes = logBytes;
    } catch (error) {
      // Some file systems do not report it. The node then works until a write fails.
      if (!this.#hasFailed) this.#logger.warn(toRaftError(error).message);
      this.#hasFailed = true;
    }
  }
}
