import { requirePresent } from '../../../lib/assert.ts';
import type { HardState } from '../../../raft/core/effects.ts';
import type { TermRun } from '../../../raft/core/log.ts';
import type { LoggedConfiguration } from '../../../raft/core/quorum.ts';
import { INDEX_ZERO, type NodeId } from '../../../raft/model/brands.ts';
import { type Configuration, createConfiguration } from '../../../raft/model/configuration.ts';
import { decodeConfigurationEntry, type Entry } from '../../../raft/model/entry.ts';
import type { OpenedStore } from '../../../raft/ports.ts';
import type { PersistBatch } from '../taps.ts';

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/** A model of what a node has made durable. It avoids the logic of the Raft core, to expose bugs in that logic. */
export class DurableState {
  hardState: HardState;
  lastIndex: number;
  /** In log order. */
  configurations: readonly LoggedConfiguration[];
  pendingWrite: PersistBatch | undefined;
  /** The node's term when it last started. */
  readonly startTerm: number;
  #termRuns: TermRun[];

  constructor({ recovered, members }: OpenedStore) {
    const voters = members.map(({ id }) => ({ id, url: null, incarnation: null }));
    this.hardState = recovered.hardState;
    this.startTerm = recovered.hardState.currentTerm;
    this.lastIndex = recovered.lastIndex;
    this.configurations = [
      { index: INDEX_ZERO, configuration: createConfiguration({ voters }) },
      ...recovered.configurations,
    ];
    this.#termRuns = [...recovered.termRuns];
  }

  get lastPosition(): LogPosition {
    return this.getPosition(this.lastIndex);
  }

  get latestConfiguration(): LoggedConfiguration {
    return requirePresent(this.configurations.at(-1), 'a configuration');
  }

  getPosition(index: number): LogPosition {
    return { index, term: this.#termRuns.findLast(({ firstIndex }) => firstIndex <= index)?.term ?? 0 };
  }

  /** Whether the log contains this entry. Entries that a snapshot has replaced (term 0 here) count as present. */
  hasEntry({ index, term }: LogPosition): boolean {
    return index <= this.lastIndex && [0, term].includes(this.getPosition(index).term);
  }

  recordDurableWrite({ hardState, snapshot, truncateFrom, entries }: PersistBatch): void {
    this.pendingWrite = undefined;
    this.hardState = hardState ?? this.hardState;
    if (snapshot !== undefined) {
      this.lastIndex = snapshot.index;
      this.configurations = [snapshot.configuration];
      this.#termRuns = [{ firstIndex: snapshot.index, term: snapshot.term }];
    }
    if (truncateFrom !== undefined) {
      this.lastIndex = truncateFrom - 1;
      this.configurations = this.configurations.filter(({ index }) => index < truncateFrom);
      this.#termRuns = this.#termRuns.filter(({ firstIndex }) => firstIndex < truncateFrom);
    }
    for (const { index, term } of entries) {
      if (this.#termRuns.at(-1)?.term !== term) this.#termRuns.push({ firstIndex: index, term });
      this.lastIndex = index;
    }
    this.configurations = this.configurations.concat(collectLoggedConfigurations(entries));
  }
}

export function collectLoggedConfigurations(entries: readonly Entry[]): readonly LoggedConfiguration[] {
  const configurations: LoggedConfiguration[] = [];
  for (const { index, command } of entries) {
    const configuration = decodeConfigurationEntry(command);
    if (configuration !== undefined) configurations.push({ index, configuration });
  }
  return configurations;
}

/** Whether a log that ends at `position` is less up to date than a log that ends at `other` (§5.4.1). */
export function isLogBehind(position: LogPosition, other: LogPosition): boolean {
  return (position.term - other.term || position.index - other.index) < 0;
}

/** Whether the selected nodes are a majority of the voters and, in joint consensus, of the old voters (§6). */
export function hasJointMajority({ voters, oldVoters }: Configuration, isCounted: (id: NodeId) => boolean): boolean {
  return [voters, oldVoters ?? voters].every(
    (group) => 2 * group.filter(({ id }) => isCounted(id)).length > group.length,
  );
}
