import { toRaftError } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import type { LogConflict } from '../../core/effects.ts';
import type { Clock, OpenedStore } from '../../ports.ts';
import type { LogConflictStats } from '../../stats.ts';

/** How often a failed copy is retried, and the record is checked for deletion. */
const CHECK_INTERVAL_MS = 5_000;

export interface ConflictGuardDeps {
  readonly storage: Pick<OpenedStore, 'conflicts' | 'recovered'>;
  readonly clock: Clock;
  readonly logger: Logger;
  saveCommitHint(): Promise<void>;
  /** Measures the free space that the next snapshot does not need. */
  measureSpareBytes(): Promise<number>;
}

/**
 * Reports the first log conflict until the operator removes its record, and copies the data aside: this node may hold
 * the only copy of a write, which the leader's next snapshot would erase.
 */
export class ConflictGuard {
  readonly #deps: ConflictGuardDeps;
  #conflict: LogConflictStats | undefined;
  #isRecorded = false;
  #isStopped = false;
  #cancelCheck = (): void => {};

  constructor(deps: ConflictGuardDeps) {
    this.#deps = deps;
  }

  get conflict(): LogConflictStats | undefined {
    return this.#conflict;
  }

  get mayReplaceLog(): boolean {
    return this.#conflict === undefined || this.#conflict.copy !== undefined;
  }

  start(): void {
    const { conflict } = this.#deps.storage.recovered;
    this.#isRecorded = conflict !== undefined;
    if (conflict !== undefined) this.report(conflict);
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancelCheck();
  }

  report(conflict: LogConflictStats): void {
    if (this.#conflict !== undefined) return;
    this.#conflict = conflict;
    this.#deps.logger.warn(describeConflict(conflict));
    void this.#check();
  }

  async #check(): Promise<void> {
    const { storage, clock, logger } = this.#deps;
    if (this.#isRecorded && !(await storage.conflicts.isRecorded().catch(() => true))) {
      this.#conflict = undefined;
      this.#isRecorded = false;
      return logger.info('the record of the log conflict was deleted');
    }
    if (this.#conflict !== undefined && !this.mayReplaceLog) await this.#copyData(this.#conflict);
    if (!this.#isStopped) this.#cancelCheck = clock.after(CHECK_INTERVAL_MS, () => void this.#check());
  }

  async #copyData({ copyFailure, ...conflict }: LogConflictStats): Promise<void> {
    const { storage, logger, saveCommitHint, measureSpareBytes } = this.#deps;
    try {
      if (!this.#isRecorded) await storage.conflicts.record(conflict);
      this.#isRecorded = true;
      // The hint tells the log tools which of the copied entries are committed.
      if (!this.#isStopped) await saveCommitHint();
      const copy = await storage.conflicts.copyData(conflict, measureSpareBytes);
      this.#conflict = { ...conflict, copy };
      logger.warn(`The log and snapshots were copied to ${copy} in the data directory.`);
    } catch (error) {
      const { message } = toRaftError(error);
      this.#conflict = { ...conflict, copyFailure: message };
      if (copyFailure !== undefined || this.#isStopped) return;
      logger.warn(
        `The log could not be copied, so this node refuses the leader's snapshots. It tries again until you free disk space or fix the error: ${message}`,
      );
    }
  }
}

function describeConflict({ leaderId, term, index, otherLeaderId }: LogConflict): string {
  const evidence =
    index === undefined
      ? `nodes ${otherLeaderId} and ${leaderId} have both led term ${term}`
      : `this node committed entry ${index}, which node ${leaderId} lacked as the leader of term ${term}`;
  return `Log conflict: ${evidence}. Either side may be right. One cause is a node that was restored from a copy. For the next steps, run: ${suggest('status')}`;
}
