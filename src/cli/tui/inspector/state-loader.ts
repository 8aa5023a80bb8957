import { createLogSource } from '../../../inspect/log/create-source.ts';
import type { Indexer } from '../../../inspect/log/index/log-indexer.ts';
import type { RowLookup } from '../../../inspect/log/index/row-index.ts';
import {
  type StateLookupResult,
  StateTimeline,
  type TimelineOptions,
} from '../../../inspect/tools/history/state-timeline.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import type { LiveLog } from '../../log/live-log.ts';
import { areRowsLoaded, computeInspectorLayout, type InspectorState } from './inspector-state.ts';
import { findRow } from './list-view.ts';

/** A log up to this size is replayed without being asked, if the right side of a wide screen has this many rows. */
const PREVIEW_LOG_BYTES_MAX = 8 * 1024 * 1024;
const PREVIEW_DETAIL_ROWS_MIN = 28;

/** During a replay, a preview keeps showing the `previous` state, so that its panel does not blink. */
export type KvState = StateLookupResult & { readonly previous?: StateLookupResult | undefined };

type LoaderOptions = TimelineOptions & { readonly live?: LiveLog | undefined };

/** Provides the key-value state after the selected entry. */
export class KvStateLoader {
  readonly #indexer: Indexer;
  readonly #rows: RowLookup;
  readonly #options: LoaderOptions;
  /** Replays the log to compute the state after any entry. */
  #timeline: StateTimeline | undefined;
  #snapshotIndex = 0n;
  #lastPreview: StateLookupResult | undefined;

  constructor(indexer: Indexer, options: LoaderOptions) {
    this.#indexer = indexer;
    this.#rows = indexer.rows;
    indexer.rows.truncateListeners.add((keptCount) => {
      if (keptCount === 0) this.close();
    });
    this.#options = options;
  }

  /** Returns the state after the selected row, the replay's progress, or a refusal. Unless asked, only a preview. */
  getKvState(inspectorState: InspectorState): KvState | undefined {
    const { detailRows, isWide } = computeInspectorLayout(inspectorState);
    if (inspectorState.stateView !== undefined && detailRows > 0) return this.#lookUpState(inspectorState);
    return isWide && detailRows >= PREVIEW_DETAIL_ROWS_MIN ? this.#previewState(inspectorState) : undefined;
  }

  /** Returns the state only if it is known and cheap: the log is short, and needs no snapshot, which may be large. */
  #previewState(inspectorState: InspectorState): KvState | undefined {
    const [{ firstIndex = 1n }, laterSegment] = this.#indexer.location.segments;
    const isCheap =
      firstIndex === 1n && laterSegment === undefined && this.#rows.extent.offset <= PREVIEW_LOG_BYTES_MAX;
    // A custom machine would replay the entire log for each step backward.
    if (!isCheap || !areRowsLoaded(inspectorState) || this.#options.machine !== undefined) return undefined;
    const result = this.#lookUpState(inspectorState);
    if (result.type === 'replaying') return { ...result, previous: this.#lastPreview };
    // Until it has a key or a lock, the log may belong to another state machine.
    const hasContent = result.type === 'state' && result.keyCount + result.locks.keyCount > 0;
    this.#lastPreview = hasContent ? result : undefined;
    return this.#lastPreview;
  }

  #lookUpState(inspectorState: InspectorState): StateLookupResult {
    const row = findRow(this.#rows, inspectorState.cursor);
    if (row === undefined) return { type: 'refused', reason: 'The log has no entries.' };
    if (row.type === 'damage') {
      return { type: 'refused', reason: 'Select an entry to see the state after it.' };
    }
    if (createLogSource(this.#indexer.location).system !== 'raft') {
      const flag = inspectorState.indexName === 'index' ? 'at' : 'revision';
      const command = suggest('log state', [this.#options.logName, { [flag]: row.index }]);
      return { type: 'refused', reason: `For etcd, Consul, Nomad and Vault, run:\n${command}` };
    }
    const reason =
      this.#describeEarlierDamage(inspectorState.cursor) ?? this.#options.live?.requestSnapshot(this.#indexer.location);
    if (reason !== undefined) return { type: 'refused', reason };
    const { snapshotIndex = 0n } = this.#indexer.location;
    if (snapshotIndex !== this.#snapshotIndex) this.close();
    this.#snapshotIndex = snapshotIndex;
    this.#timeline ??= new StateTimeline(this.#indexer.location, this.#options);
    return this.#timeline.requestState(row);
  }

  /** Returns a message if damage precedes the row: entries may be missing, so the state is unknown. */
  #describeEarlierDamage(rowNumber: number): string | undefined {
    const damageRowNumber = this.#rows.findPreviousDamage(rowNumber);
    const damage = damageRowNumber === undefined ? undefined : this.#rows.getRow(damageRowNumber);
    // Zeros at the end of a segment do not hide any entry.
    if (damage?.type !== 'damage' || damage.kind === 'zero-tail') return undefined;
    const where = `offset ${damage.offset} of ${damage.segment.name}`;
    return `The state is unknown after the damage at ${where} (${damage.kind}).`;
  }

  close(): void {
    this.#timeline?.close();
    this.#timeline = undefined;
    this.#lastPreview = undefined;
  }
}
