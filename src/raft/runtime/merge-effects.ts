// Merges the effects of consecutive steps of the Raft core, so that they share one disk write (group commit).

import type {
  CommittedRange,
  Effects,
  Halt,
  HardState,
  Outcome,
  OutgoingMessage,
  Persist,
  StepEvent,
} from '../core/effects.ts';
import type { LogRead } from '../core/inputs.ts';
import type { LogIndex } from '../model/brands.ts';

export interface EffectsBatch {
  readonly sendBeforePersist: OutgoingMessage[];
  persist: Persist | null;
  readonly sendAfterPersist: OutgoingMessage[];
  committed: CommittedRange | null;
  readonly outcomes: Outcome[];
  readonly logReads: LogRead[];
  readonly events: StepEvent[];
  halt: Halt | null;
}

export function createEffectsBatch(): EffectsBatch {
  return {
    sendBeforePersist: [],
    persist: null,
    sendAfterPersist: [],
    committed: null,
    outcomes: [],
    logReads: [],
    events: [],
    halt: null,
  };
}

/** Adds the effects of a later step to `batch`. */
export function mergeEffects(batch: EffectsBatch, effects: Effects): void {
  batch.sendBeforePersist.push(...effects.sendBeforePersist);
  if (effects.persist !== null) batch.persist = mergePersist(batch.persist, effects.persist);
  batch.sendAfterPersist.push(...effects.sendAfterPersist);
  batch.committed = mergeCommitted(batch.committed, effects.committed);
  batch.outcomes.push(...effects.outcomes);
  batch.logReads.push(...effects.logReads);
  batch.events.push(...effects.events);
  batch.halt ??= effects.halt;
}

function mergeCommitted(earlier: CommittedRange | null, later: CommittedRange | null): CommittedRange | null {
  if (earlier === null || later === null) return later ?? earlier;
  const areEntriesInMemory = earlier.entries !== null && later.entries !== null;
  return {
    from: earlier.from,
    through: later.through,
    entries: areEntriesInMemory ? [...earlier.entries, ...later.entries] : null,
  };
}

/**
 * Merges two disk writes into one with the same result. A snapshot in `later` makes the log changes of `earlier`
 * obsolete. A truncation in `later` first drops unwritten entries of `earlier`; it truncates the log on disk only if
 * it starts before them.
 */
export function mergePersist(earlier: Persist | null, later: Persist): Persist {
  if (earlier === null) return later;
  if (later.snapshot !== undefined) return { ...later, ...toHardStateField(later.hardState ?? earlier.hardState) };
  const { truncateFrom } = later;
  const retainedEntries =
    truncateFrom === undefined ? earlier.entries : earlier.entries.filter((e) => e.index < truncateFrom);
  const mergedTruncateFrom = mergeTruncation(earlier, truncateFrom);
  const compactThrough = later.compactThrough ?? earlier.compactThrough;
  return {
    sequence: later.sequence,
    entries: later.entries.length === 0 ? retainedEntries : [...retainedEntries, ...later.entries],
    ...toHardStateField(later.hardState ?? earlier.hardState),
    ...(earlier.snapshot === undefined ? {} : { snapshot: earlier.snapshot }),
    ...(mergedTruncateFrom === undefined ? {} : { truncateFrom: mergedTruncateFrom }),
    ...(compactThrough === undefined ? {} : { compactThrough }),
  };
}

function toHardStateField(hardState: HardState | undefined): Pick<Persist, 'hardState'> {
  return hardState === undefined ? {} : { hardState };
}

function mergeTruncation(earlier: Persist, truncateFrom: LogIndex | undefined): LogIndex | undefined {
  if (truncateFrom === undefined) return earlier.truncateFrom;
  const firstAppendedIndex = earlier.entries[0]?.index;
  // The later truncation only drops entries that have not been written yet.
  if (firstAppendedIndex !== undefined && truncateFrom >= firstAppendedIndex) return earlier.truncateFrom;
  if (earlier.truncateFrom !== undefined && earlier.truncateFrom < truncateFrom) return earlier.truncateFrom;
  return truncateFrom;
}
