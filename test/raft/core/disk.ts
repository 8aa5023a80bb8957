import { requirePresent } from '../../../src/lib/assert.ts';
import type { HardState, Persist } from '../../../src/raft/core/effects.ts';
import type { TermRun } from '../../../src/raft/core/log.ts';
import type { LoggedConfiguration } from '../../../src/raft/core/quorum.ts';
import { INDEX_ZERO, type LogIndex, TERM_ZERO, term } from '../../../src/raft/model/brands.ts';
import { decodeConfigurationEntry, type Entry } from '../../../src/raft/model/entry.ts';
import type { SnapshotInfo } from '../../../src/raft/model/snapshot.ts';

/** A snapshot whose state is everything that was applied. The core passes it on as it is. */
export interface SandboxSnapshot extends SnapshotInfo {
  readonly history: readonly Entry[];
}

/** The data of a node that survives a power loss. */
export interface DurableState {
  hardState: HardState;
  /** All entries, even those that the node has deleted: up to `baseIndex` only the checks may look at them. */
  entries: Entry[];
  baseIndex: LogIndex;
  snapshot: SandboxSnapshot | null;
}

/** How much of a write reaches the disk before the power fails. Each value includes those before it. */
export type Torn = 'nothing' | 'hard-state' | 'truncation' | 'first-entry';

export function blankDisk(): DurableState {
  const hardState = { currentTerm: term(0), votedFor: null, abstainThrough: INDEX_ZERO };
  return { hardState, entries: [], baseIndex: INDEX_ZERO, snapshot: null };
}

/** Carries out a whole persist. */
export function applyPersist(durable: DurableState, persist: Persist): void {
  applyTorn(durable, persist, 'truncation');
  durable.entries = [...durable.entries, ...persist.entries];
  durable.baseIndex = persist.compactThrough ?? durable.baseIndex;
}

/** Hard state is durable before a snapshot or truncation, and that before the entries. */
export function applyTorn(durable: DurableState, persist: Persist, torn: Torn): void {
  if (torn === 'nothing') return;
  if (persist.hardState !== undefined) durable.hardState = persist.hardState;
  if (torn === 'hard-state') return;
  if (persist.snapshot !== undefined) {
    durable.snapshot = persist.snapshot as SandboxSnapshot;
    durable.entries = [...durable.snapshot.history];
    durable.baseIndex = durable.snapshot.index;
  }
  const { truncateFrom } = persist;
  if (truncateFrom !== undefined) durable.entries = durable.entries.slice(0, truncateFrom - 1);
  if (torn === 'first-entry') durable.entries = [...durable.entries, ...persist.entries.slice(0, 1)];
}

/** The terms in a log, as a log store reports them. */
export function runsOf({ entries, baseIndex }: DurableState): TermRun[] {
  const runs: TermRun[] = [{ firstIndex: baseIndex, term: entries[baseIndex - 1]?.term ?? TERM_ZERO }];
  for (const entry of entries.slice(baseIndex)) {
    if (runs.at(-1)?.term !== entry.term) runs.push({ firstIndex: entry.index, term: entry.term });
  }
  return runs;
}

/** The configurations in a log and in the snapshot before it, as a log store reports them. */
export function configurationsIn({ entries, baseIndex, snapshot }: DurableState): LoggedConfiguration[] {
  const logged = entries.slice(baseIndex).flatMap(({ index, command }) => {
    const configuration = decodeConfigurationEntry(command);
    return configuration === undefined ? [] : [{ index, configuration }];
  });
  const isBefore = snapshot !== null && snapshot.configuration.index <= baseIndex;
  return isBefore ? [snapshot.configuration, ...logged] : logged;
}

/** A snapshot after the entry at `index`, which must be applied. */
export function snapshotAt(
  { entries, snapshot }: DurableState,
  index: LogIndex,
  initial: LoggedConfiguration,
): SandboxSnapshot {
  const history = entries.slice(0, index);
  const configurations = configurationsIn({ ...blankDisk(), entries: history });
  const earlier = snapshot?.configuration ?? initial;
  return {
    clusterId: 'sandbox',
    index,
    term: requirePresent(history.at(-1), 'the last entry of a snapshot').term,
    timeMs: null,
    configuration: configurations.at(-1) ?? earlier,
    history,
  };
}
