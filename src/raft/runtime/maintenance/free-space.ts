import { toRaftError } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import type { OpenedStore } from '../../ports.ts';

/** Estimates the free space on the node's disk: the last measurement, minus the growth of the log since then. */
export class FreeSpace {
  readonly #storage: Pick<OpenedStore, 'store' | 'freeBytes'>;
  readonly #logger: Logger;
  #measuredFreeBytes = Number.POSITIVE_INFINITY;
  /** The size of the log at the last measurement. */
  #measuredLogBytes = 0;
  #hasWarned = false;

  constructor(storage: Pick<OpenedStore, 'store' | 'freeBytes'>, logger: Logger) {
    this.#storage = storage;
    this.#logger = logger;
  }

  /** The estimated free space; infinite before the first measurement. */
  get bytes(): number {
    return this.#measuredFreeBytes - (this.#storage.store.logBytes() - this.#measuredLogBytes);
  }

  async measure(): Promise<void> {
    const logBytes = this.#storage.store.logBytes();
    try {
      this.#measuredFreeBytes = await this.#storage.freeBytes();
      this.#measuredLogBytes = logBytes;
    } catch (error) {
      // Some file systems do not report free space. The node then runs until a write fails.
      if (!this.#hasWarned) this.#logger.warn(toRaftError(error).message);
      this.#hasWarned = true;
    }
  }
}
