import { RaftError } from '../../lib/errors.ts';
import { getTermAt } from '../core/log.ts';
import type { CoreView } from '../core/state.ts';
import { INDEX_ZERO, type LogIndex, logIndex } from '../model/brands.ts';
import type { Clock } from '../ports.ts';
import { type RequestOptions, SENDER } from '../service.ts';
import { pollUntil, toWaitLimits } from '../waiting.ts';
import type { Applier } from './applier.ts';
import type { CoreDriver } from './core-driver.ts';

interface StaleReadGateDeps {
  readonly core: CoreView;
  readonly clock: Clock;
  readonly driver: Pick<CoreDriver, 'isStopped'>;
  readonly applier: Pick<Applier, 'lastApplied' | 'isReloading' | 'waitUntilApplied'>;
  /** The end of the log that the node found on its disk. */
  readonly lastIndexAtStart: LogIndex;
}

/** A stale read may be old, but must not say that keys are missing only because this node has just started. */
export class StaleReadGate {
  readonly #deps: StaleReadGateDeps;
  /** The commit index at which a node that started empty first had the leader's log. Undefined until then. */
  #caughtUpAt: LogIndex | undefined;

  constructor(deps: StaleReadGateDeps) {
    this.#deps = deps;
    // A joining node whose log ends before its own addition was stopped while it copied the data.
    if (deps.lastIndexAtStart > 0 && deps.core.membership.hasBeenMember) this.#caughtUpAt = INDEX_ZERO;
  }

  /** Whether the node started empty, and has never caught up. */
  get lacksState(): boolean {
    // A snapshot can move the commit index too.
    this.recordCommit();
    return this.#caughtUpAt === undefined || this.#deps.applier.lastApplied < this.#caughtUpAt;
  }

  get isOpen(): boolean {
    return !this.lacksState && !this.#isRemoved && this.#isLoaded;
  }

  recordCommit(): void {
    if (this.#caughtUpAt !== undefined) return;
    const { commitIndex, observed, log, currentTerm } = this.#deps.core;
    // A new leader's commit index can be too low, until it has committed an entry of its own term.
    if (commitIndex > 0 && commitIndex >= observed.leaderCommit && getTermAt(log, commitIndex) === currentTerm)
      this.#caughtUpAt = commitIndex;
  }

  /** Errors: `no-leader` if the node has no state or was removed, and those of `Applier.waitUntilApplied`. */
  async waitUntilOpen(options: RequestOptions): Promise<void> {
    const { core, clock, applier, driver } = this.#deps;
    const limits = toWaitLimits(options, core.options);
    // A remote client can ask another node, but a caller in this process cannot.
    const waitMs = options[SENDER] === undefined ? limits.timeoutMs : 0;
    await pollUntil(clock, () => !this.lacksState || driver.isStopped || limits.signal?.aborted === true, waitMs);
    if (this.lacksState)
      throw new RaftError('no-leader', 'This node has no data yet, because it has not caught up with a leader.');
    while (!this.#isLoaded) await applier.waitUntilApplied(this.#getReplayEnd(), limits);
    if (this.#isRemoved) throw new RaftError('no-leader', 'This node was removed, so its data is no longer updated.');
  }

  get #isLoaded(): boolean {
    const { applier } = this.#deps;
    return applier.lastApplied >= this.#getReplayEnd() && !applier.isReloading;
  }

  get #isRemoved(): boolean {
    return this.#deps.core.membership.removalReportedMs === Number.POSITIVE_INFINITY;
  }

  /** The entries from before the restart that are known to be committed. */
  #getReplayEnd(): LogIndex {
    return logIndex(Math.min(this.#deps.core.commitIndex, this.#deps.lastIndexAtStart));
  }
}
