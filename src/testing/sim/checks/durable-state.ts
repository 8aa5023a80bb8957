import { requirePresent } from '../../../lib/assert.ts';
import type { LoggedConfiguration } from '../../../raft/core/configuration.ts';
import type { HardState } from '../../../raft/core/effects.ts';
import type { TermRun } from '../../../raft/core/log.ts';
import { INDEX_ZERO, type NodeId } from '../../../raft/model/brands.ts';
import { type Configuration, createConfiguration } from '../../../raft/model/configuration.ts';
import { decodeConfigurationEntry, type Entry } from '../../../raft/model/entry.ts';
import type { OpenedStore } from '../../../raft/ports.ts';
import type { Batch } from '../taps.ts';

export interface LogPosition {
  readonly index: number;
  readonly term: number;
}

/** What a store has called durable. Like the rules below, it shares no code with the core, whose bugs it has to show. */
export class DurableState {
  hardState: HardState;
  lastIndex: number;
  /** In log order. */
  configurations: readonly LoggedConfiguration[];
  /** The write that has begun, and is not durable yet. */
  writing: Batch | undefined;
  readonly startTerm: number;
  #runs: TermRun[];

  constructor({ recovered, members }: OpenedStore) {
    const voters = members.map(({ id }) => ({ id, url: null, incarnation: null }));
    this.hardState = recovered.hardState;
    this.startTerm = recovered.hardState.currentTerm;
    this.lastIndex = recovered.lastIndex;
    this.configurations = [
      { index: INDEX_ZERO, configuration: createConfiguration({ voters }) },
      ...recovered.configurations,
    ];
    this.#runs = [...recovered.termRuns];
  }

  get last(): LogPosition {
    return this.at(this.lastIndex);
  }

  get configuration(): LoggedConfiguration {
    return requirePresent(this.configurations.at(-1), 'a configuration');
  }

  at(index: number): LogPosition {
    return { index, term: this.#runs.findLast(({ firstIndex }) => firstIndex <= index)?.term ?? 0 };
  }

  /** What a snapshot has replaced counts as there. */
  has({ index, term }: LogPosition): boolean {
    return index <= this.lastIndex && [0, term].includes(this.at(index).term);
  }

  apply({ hardState, snapshot, truncateFrom, entries }: Batch): void {
    this.writing = undefined;
    this.hardState = hardState ?? this.hardState;
    if (snapshot !== undefined) {
      this.lastIndex = snapshot.index;
      this.configurations = [snapshot.configuration];
      this.#runs = [{ firstIndex: snapshot.index, term: snapshot.term }];
    }
    if (truncateFrom !== undefined) {
      this.lastIndex = truncateFrom - 1;
      this.configurations = this.configurations.filter(({ index }) => index < truncateFrom);
      this.#runs = this.#runs.filter(({ firstIndex }) => firstIndex < truncateFrom);
    }
    for (const { index, term } of entries) {
      if (this.#runs.at(-1)?.term !== term) this.#runs.push({ firstIndex: index, term });
      this.lastIndex = index;
    }
    this.configurations = this.configurations.concat(configurationsIn(entries));
  }
}

export function configurationsIn(entries: readonly Entry[]): readonly LoggedConfiguration[] {
  const found: LoggedConfiguration[] = [];
  for (const { index, command } of entries) {
    const configuration = decodeConfigurationEntry(command);
    if (configuration !== undefined) found.push({ index, configuration });
  }
  return found;
}

/** §5.4.1 */
export function isBehind(one: LogPosition, other: LogPosition): boolean {
  return (one.term - other.term || one.index - other.index) < 0;
}

/** §6 */
export function areMajorities(
  { voters, oldVoters }: Configuration,
  includes: (id: NodeId) => boolean,
): boolean {
  return [voters, oldVoters ?? voters].every(
    (all) => 2 * all.filter(({ id }) => includes(id)).length > all.length,
  );
}
