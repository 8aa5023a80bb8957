import type { RowLookup } from '../../../inspect/browse/log-index.ts';
import {
  type StateLookupResult,
  StateTimeline,
  type TimelineOptions,
} from '../../../inspect/replay/state-timeline.ts';
import type { LogLocation } from '../../../inspect/source/locate.ts';
import { createLogSource } from '../../../inspect/source/source-of.ts';
import { type InspectorState, layoutOf } from './inspector-state.ts';

/** Provides the key-value state. It replays the log only if the user wants to see the state. */
export class StateLoader {
  readonly #location: LogLocation;
  readonly #log: RowLookup;
  readonly #options: TimelineOptions;
  #timeline: StateTimeline | undefined;

  constructor(location: LogLocation, log: RowLookup, options: TimelineOptions) {
    this.#location = location;
    this.#log = log;
    this.#options = options;
  }

  /** The state after the selected row; undefined if it is not shown. */
  answer(state: InspectorState): StateLookupResult | undefined {
    const { stateColumns, detailRows } = layoutOf(state);
    if (stateColumns === 0 || detailRows === 0) return undefined;
    const row = state.cursor < this.#log.rowCount ? this.#log.getRow(state.cursor) : undefined;
    if (row === undefined) return { type: 'refused', reason: 'There is no entry.' };
    if (row.type === 'damage') {
      return { type: 'refused', reason: 'Select an entry to see the state after it.' };
    }
    if (createLogSource(this.#location).system !== 'raft')
      return { type: 'refused', reason: 'The state is available only for logs of this program.' };
    const damage = this.#damageBefore(state.cursor);
    if (damage !== undefined) return { type: 'refused', reason: damage };
    this.#timeline ??= new StateTimeline(this.#location, this.#options);
    return this.#timeline.requestState(row);
  }

  /** After damage the state is unknown, because entries may be missing. */
  #damageBefore(row: number): string | undefined {
    const number = this.#log.findPreviousDamage(row);
    const damage = number === undefined ? undefined : this.#log.getRow(number);
    // No entry is missing because of zeros at the end of a segment.
    if (damage?.type !== 'damage' || damage.kind === 'zero-tail') return undefined;
    const where = `offset ${damage.offset} of ${damage.segment.name}`;
    return `The state is unknown after the damage at ${where} (${damage.kind}).`;
  }

  close(): void {
    this.#timeline?.close();
  }
}
