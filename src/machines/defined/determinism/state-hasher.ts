import { getErrorMessage, toRaftError } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { runSteps } from '../../../lib/steps.ts';
import type { LogIndex } from '../../../raft/model/brands.ts';
import type { Clock } from '../../../raft/ports.ts';
import type { EntryPosition, StateReader } from '../../../raft/state-check.ts';
import type { UnsavableState } from '../../../raft/stats.ts';
import type { CommandSet } from '../command-set.ts';

const PERIOD_MS_MIN = 2_048;
/** The hashing budget, in values: applying pauses for a few percent of the time at most. */
const COST_PER_MS = 32;
const SNAPSHOT_BYTES_PER_COST = 8;

/** `hashIfCheap` may take this share of the time, and save it up for this long. */
const CHEAP_TIME_SHARE = 0.01;
const CHEAP_SAVING_MS_MAX = 3_000;

export interface StateHasherDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  /** The size of the snapshot from which the node starts, so that hashing a large state does not delay the start. */
  readonly snapshotBytes: number;
  readonly commandSet: Pick<CommandSet, 'enabled' | 'hashValues'>;
}

/**
 * Hashes the state at entries that the other nodes choose too: the first in each period of the log's own time, and
 * the last before the log goes idle. Reading the state also shows whether it can be saved.
 */
export class StateHasher {
  readonly #deps: StateHasherDeps;
  readonly #onHashed: (entry: EntryPosition, hash: number | undefined) => void;
  #periodMs: number;
  #entryTimeMs = 0;
  #hashedIndex = 0;
  #periodHashAtMs: number;
  #idleHashAtMs: number;
  #cheapHashDueMs = Number.NEGATIVE_INFINITY;
  #triedIndex = 0;
  #runningCount = 0;
  #unsavable: UnsavableState | undefined;

  constructor(deps: StateHasherDeps, onHashed: (entry: EntryPosition, hash: number | undefined) => void) {
    this.#deps = deps;
    this.#onHashed = onHashed;
    this.#periodHashAtMs = deps.clock.nowMs();
    this.#idleHashAtMs = deps.clock.nowMs();
    this.#periodMs = computePeriodMs(deps.snapshotBytes / SNAPSHOT_BYTES_PER_COST);
  }

  get unsavable(): UnsavableState | undefined {
    return this.#unsavable;
  }

  onEntryApplied(entry: EntryPosition, timeMs: number, reader: StateReader): void {
    const isNewPeriod = Math.floor(timeMs / this.#periodMs) !== Math.floor(this.#entryTimeMs / this.#periodMs);
    this.#entryTimeMs = timeMs;
    // A node that replays or catches up passes many periods in a moment.
    if (!isNewPeriod || this.#deps.clock.nowMs() - this.#periodHashAtMs < this.#periodMs / 2) return;
    this.#periodHashAtMs = this.#deps.clock.nowMs();
    void this.#hash(entry, reader);
  }

  /** A repair can change the state without a new index. */
  onStateReplaced(): void {
    this.#hashedIndex = 0;
    this.#triedIndex = 0;
  }

  onIdle(entry: EntryPosition, reader: StateReader): void {
    const nowMs = this.#deps.clock.nowMs();
    if (entry.index === this.#hashedIndex || nowMs - this.#idleHashAtMs < this.#periodMs / 2) return;
    this.#idleHashAtMs = nowMs;
    void this.#hash(entry, reader);
  }

  /** Hashes the state at once, if that takes a single step and the budget allows it. */
  hashIfCheap(entry: EntryPosition, onHashed: (hash: number) => void): void {
    const { clock } = this.#deps;
    const startedAtMs = clock.nowMs();
    if (startedAtMs < this.#cheapHashDueMs) return;
    this.#hashIfSmall(entry, onHashed);
    const pauseMs = (clock.nowMs() - startedAtMs) / CHEAP_TIME_SHARE;
    this.#cheapHashDueMs = Math.max(this.#cheapHashDueMs, startedAtMs - CHEAP_SAVING_MS_MAX) + pauseMs;
  }

  /** Hashes a small state at once, and a large one only `atAnySize`. Returns false while it has yet to finish that. */
  hashOnDemand(entry: EntryPosition, reader: StateReader, atAnySize: boolean): boolean {
    if (entry.index !== this.#triedIndex && entry.index !== this.#hashedIndex) {
      this.#triedIndex = entry.index;
      this.#hashIfSmall(entry, (hash) => {
        this.#hashedIndex = entry.index;
        this.#onHashed(entry, hash);
      });
    }
    if (atAnySize) void this.#hash(entry, reader);
    return !atAnySize || this.#runningCount === 0;
  }

  #hashIfSmall({ index }: EntryPosition, onHashed: (hash: number) => void): void {
    const { commandSet } = this.#deps;
    if (this.#periodMs > PERIOD_MS_MIN || commandSet.enabled.size === 0) return;
    try {
      const step = commandSet.hashValues().next();
      if (step.done === true) onHashed(step.value);
    } catch (error) {
      this.#reportUnsavable(index, error);
    }
  }

  /** Lets nothing else run meanwhile, so that no read sees a state before it has been compared. */
  hashNow(entry: EntryPosition): void {
    let hash: number | undefined;
    try {
      hash = runSteps(this.#deps.commandSet.hashValues());
      this.#hashedIndex = entry.index;
    } catch {
      // The state could be saved in the first run, so this is a difference too.
    }
    this.#onHashed(entry, hash);
  }

  /** `entry` must be the last applied one. Never rejects. */
  async #hash(entry: EntryPosition, reader: StateReader): Promise<void> {
    const { index } = entry;
    // Until the log's first command, the state is that of whichever version this node's code has.
    if (index === this.#hashedIndex || this.#deps.commandSet.enabled.size === 0) return;
    this.#hashedIndex = index;
    let cost = 0;
    let hash: number | undefined;
    this.#runningCount++;
    try {
      hash = await reader.readInSteps(this.#deps.commandSet.hashValues(), (costSoFar) => {
        cost = costSoFar;
        return true;
      });
      this.#unsavable = undefined;
    } catch (error) {
      if (toRaftError(error).code === 'stopping') return;
      this.#reportUnsavable(index, error);
    } finally {
      this.#runningCount--;
    }
    this.#periodMs = computePeriodMs(cost);
    this.#onHashed(entry, hash);
  }

  #reportUnsavable(index: LogIndex, error: unknown): void {
    const reason = getErrorMessage(error);
    if (this.#unsavable === undefined)
      this.#deps.logger.warn(`The state after entry ${index} cannot be saved: ${reason}`);
    this.#unsavable = { index, reason };
  }
}

/** Returns a power of two, so that nodes with different periods still have entries in common. */
function computePeriodMs(cost: number): number {
  return Math.max(PERIOD_MS_MIN, 2 ** Math.ceil(Math.log2(cost / COST_PER_MS)));
}
