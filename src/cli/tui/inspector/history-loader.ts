// Loads the effect of the log inspector's selected entry: how it changed a key, and the key's previous and next change.

import { createLogSource } from '../../../inspect/log/create-source.ts';
import { parseKvPayload } from '../../../inspect/log/entry/expression/entry-values.ts';
import { type AnyPayload, decodeEntryPayload, listTransactionChanges } from '../../../inspect/log/entry/payload.ts';
import type { Indexer } from '../../../inspect/log/index/log-indexer.ts';
import { decodeRowEntry, type RowBytes, type RowContent } from '../../../inspect/log/index/row-content.ts';
import type { RowIndex, RowLookup } from '../../../inspect/log/index/row-index.ts';
import { qualifyKey } from '../../../inspect/model/foreign-entry.ts';
import type { KeyView } from '../../../inspect/model/log-format.ts';
import {
  type EntryOutcome,
  KeyHistoryLoader,
  type KeyHistoryLoaderOptions,
  type KeyHistoryResult,
} from '../../../inspect/tools/history/key-history-loader.ts';
import { maxBigInt } from '../../../lib/math.ts';
import type { SuggestedArgs } from '../../../lib/text/suggestion.ts';
import { listAccesses } from '../../../machines/kv/operations.ts';
import type { LiveLog } from '../../log/live-log.ts';
import { computeInspectorLayout, hasPendingKeyChangeJump, type InspectorState } from './inspector-state.ts';
import { findRow, isSameRow } from './list-view.ts';

/** A key that an entry tries to change, and the name of the operation. */
export interface KeyOperation {
  readonly key: string;
  readonly op: string;
}

export interface EntryEffect {
  /** Undefined if the entry changes no key, or while `leaseKeys` are unknown. */
  readonly operation: KeyOperation | undefined;
  /** The position of the selected key among the keys that the entry writes, counted from 1. */
  readonly keyPosition: number;
  readonly keyCount: number;
  /** The keys of the lease that the entry ends, which it does not name itself. Empty while they are unknown. */
  readonly leaseKeys?: readonly string[] | undefined;
  /** Whether the entry belongs to a client session, and so may be a retry of an earlier command. */
  readonly mayBeRetry: boolean;
  /** The key's changes around this entry. The type is `reading` while they load. */
  readonly history: KeyHistoryResult;
  /** These two are set only for a delete in a log with a `KeyView`. */
  readonly deletedValue?: string | undefined;
  readonly undeleteCommand?: string | undefined;
}

interface EntryWrites {
  readonly bytes: RowBytes;
  readonly mayBeRetry: boolean;
  /** Undefined for the end of a lease, until the replay has found its keys. */
  operations: readonly KeyOperation[] | undefined;
  leaseKeys?: readonly string[];
}

interface EffectLoaderOptions extends KeyHistoryLoaderOptions {
  /** The arguments with which another command reads the same files. */
  readonly logArguments: SuggestedArgs;
  readonly live?: Pick<LiveLog, 'requestSnapshot'> | undefined;
  readonly keyView?: KeyView | undefined;
}

const NO_KEY_EFFECT: EntryEffect = {
  operation: undefined,
  keyPosition: 0,
  keyCount: 0,
  mayBeRetry: false,
  history: { type: 'unavailable', reason: 'This row changes no key.' },
};

/**
 * Resolves a pending jump to the key's next or previous change: its log index, or a message if there is none. Returns
 * undefined if no such jump is pending, or while the history is loading.
 */
export function findChangeJumpTarget(
  { pendingJump }: InspectorState,
  effect: EntryEffect | undefined,
): bigint | string | undefined {
  if (effect === undefined || effect.history.type === 'reading') return undefined;
  if (pendingJump !== 'next change' && pendingJump !== 'previous change') return undefined;
  const { history } = effect;
  if (history.type === 'unavailable') return history.reason;
  const isNext = pendingJump === 'next change';
  const change = isNext ? history.next : history.previous;
  if (change !== undefined) return BigInt(change.index);
  return history.isReading ? undefined : `No ${isNext ? 'later' : 'earlier'} change of this key in the log.`;
}

type TruncatableLog = RowLookup & Pick<RowIndex, 'truncateListeners'>;

export class EntryEffectLoader {
  readonly #log: TruncatableLog;
  readonly #historyLoader: KeyHistoryLoader;
  readonly #logArguments: SuggestedArgs;
  readonly #live: EffectLoaderOptions['live'];
  readonly #keyView: KeyView | undefined;
  /** A large object is too slow to format on each redraw. */
  readonly #deletedValues = new WeakMap<KeyOperation, string | undefined>();
  readonly #indexer: Pick<Indexer, 'location'>;
  #snapshotIndex = 0n;
  #hasOrigins = false;
  #writes: EntryWrites | undefined;

  /** Drops the cached history from row `rowCount` on. Called when a node is about to overwrite those rows. */
  readonly #onTruncate = (rowCount: number) => {
    const row = findRow(this.#log, rowCount);
    if (rowCount === 0) this.#historyLoader.close();
    else if (row?.type === 'entry') this.#historyLoader.invalidateFrom(row.index);
  };

  constructor(indexer: Pick<Indexer, 'location'>, log: TruncatableLog, options: EffectLoaderOptions) {
    this.#log = log;
    this.#indexer = indexer;
    const source = createLogSource(indexer.location);
    this.#logArguments = options.logArguments;
    this.#live = options.live;
    this.#keyView = options.keyView;
    this.#historyLoader = new KeyHistoryLoader(
      { replay: (request) => createLogSource(indexer.location).replay(request) },
      {
        ...options,
        tracksOutcomes: source.system === 'raft',
        formatValue: options.keyView?.formatValue,
      },
    );
    log.truncateListeners.add(this.#onTruncate);
  }

  /** Returns what is known so far. The origins of the listed entries are only for logs of Kubernetes. */
  load(state: InspectorState, bytes: RowBytes | undefined, rowContents: readonly RowContent[]) {
    const { snapshotIndex = 0n } = this.#indexer.location;
    if (snapshotIndex !== this.#snapshotIndex) this.#historyLoader.close();
    this.#snapshotIndex = snapshotIndex;
    const entries = rowContents.flatMap((each) =>
      this.#keyView && each.type === 'entry' && !each.row.isOverwritten ? each : [],
    );
    for (const { change } of entries)
      if (change?.bytes !== undefined && this.#keyView?.observe(change.key, change.bytes)) this.#hasOrigins = true;
    const entryEffect = this.#getEffect(state, bytes);
    if (!this.#hasOrigins) return { entryEffect, outcomes: this.#loadOutcomes(state, rowContents) };
    const targets = entries.map(({ row, change }) => ({ index: row.index, key: change?.key ?? '' }));
    // Without a selected key nothing reads the history. For the columns alone, that must not slow the indexing.
    const target =
      entryEffect === NO_KEY_EFFECT && state.progress === undefined && targets.find(({ key }) => key !== '');
    if (target) this.#historyLoader.query(target, this.#findLastEntryIndex());
    const origins = new Map(targets.map((each) => [each.index, this.#historyLoader.findOrigin(each)]));
    return { entryEffect, origins };
  }

  get isReadingOutcomes(): boolean {
    return this.#historyLoader.isReadingOutcomes;
  }

  #loadOutcomes({ progress }: InspectorState, rowContents: readonly RowContent[]): ReadonlyMap<bigint, EntryOutcome> {
    const indexes = rowContents.flatMap((each) => (each.type === 'entry' && each.request ? each.row.index : []));
    // For the marks alone, a replay must not slow the indexing.
    const shouldRead = indexes.length > 0 && progress === undefined && this.#findObstacle() === undefined;
    this.#historyLoader.requestOutcomes(shouldRead ? indexes.reduce(maxBigInt) : 0n, this.#findLastEntryIndex());
    // In a damaged log, an index that occurs twice does not identify the entry that was replayed.
    const isAmbiguous = this.#log.damageCount > 0 && this.#log.members.hasRepeatedIndex;
    return new Map(
      indexes.map((index) => [index, isAmbiguous ? { type: 'unknown' } : this.#historyLoader.findOutcome(index)]),
    );
  }

  /** Returns the effect of the selected entry; undefined if it is not needed, or until the row has been read. */
  #getEffect(state: InspectorState, bytes: RowBytes | undefined): EntryEffect | undefined {
    const { detailRows, detailColumns } = computeInspectorLayout(state);
    const isShown = this.#hasOrigins || (detailRows > 0 && detailColumns > 0);
    if (!isShown && !hasPendingKeyChangeJump(state)) return this.#stopLoading();
    const row = findRow(this.#log, state.cursor);
    if (row === undefined || bytes === undefined || !isSameRow(row, bytes.row)) return undefined;
    const writes = this.#decodeWrites(bytes);
    if (row.type === 'entry' && writes.operations === undefined) {
      const result = this.#findObstacle() ?? this.#historyLoader.queryKeys(row.index, this.#findLastEntryIndex());
      if (result.type !== 'keys') return { ...NO_KEY_EFFECT, leaseKeys: [], history: result };
      writes.leaseKeys = result.keys;
      writes.operations = result.keys.map((key) => ({ key, op: 'delete' }));
    }
    const { operations = [], leaseKeys, mayBeRetry } = writes;
    // The user presses `o` to cycle through the keys that the entry writes. `storeKeyPosition` counts the presses.
    const operation = operations[state.storeKeyPosition % operations.length];
    if (row.type === 'damage' || operation === undefined) return this.#stopLoading() ?? NO_KEY_EFFECT;
    const history =
      this.#findObstacle() ??
      this.#historyLoader.query({ key: operation.key, index: row.index }, this.#findLastEntryIndex());
    return {
      operation,
      keyPosition: operations.indexOf(operation) + 1,
      keyCount: operations.length,
      leaseKeys,
      mayBeRetry,
      // The next change may not have arrived.
      history: history.type === 'changes' && state.backlog?.laterCount ? { ...history, isReading: true } : history,
      ...this.#describeDeletion(operation, history),
    };
  }

  /** A remote log cannot be replayed until its snapshot has arrived. */
  #findObstacle() {
    const reason = this.#live?.requestSnapshot(this.#indexer.location);
    return reason === undefined ? undefined : ({ type: 'unavailable', reason } as const);
  }

  #describeDeletion(operation: KeyOperation, history: KeyHistoryResult): Partial<EntryEffect> {
    if (!this.#keyView || history.type !== 'changes' || history.change?.op !== 'delete' || history.change.refusal)
      return {};
    if (!this.#deletedValues.has(operation)) this.#deletedValues.set(operation, history.change.before ?? undefined);
    const undeleteCommand = this.#keyView.suggestUndelete(history, this.#logArguments);
    return { deletedValue: this.#deletedValues.get(operation), undeleteCommand };
  }

  close(): void {
    this.#log.truncateListeners.delete(this.#onTruncate);
    this.#historyLoader.close();
  }

  #findLastEntryIndex(): bigint | undefined {
    for (let rowNumber = this.#log.rowCount - 1; rowNumber >= 0; rowNumber--) {
      const row = this.#log.getRow(rowNumber);
      if (row.type === 'entry') return row.index;
    }
    return undefined;
  }

  #stopLoading(): undefined {
    this.#historyLoader.cancelQuery();
  }

  #decodeWrites(bytes: RowBytes): EntryWrites {
    const { row } = bytes;
    if (this.#writes?.bytes !== bytes) {
      // An overwritten entry was never applied.
      const isCurrentEntry = row.type === 'entry' && row.isOverwritten !== true;
      const entry = isCurrentEntry ? decodeRowEntry({ ...bytes, row }) : undefined;
      const payload = entry && decodeEntryPayload(entry);
      const namedOperations = payload ? listKeyOperations(payload) : [];
      this.#writes = {
        bytes,
        operations: payload && hasUnnamedKeys(payload) ? undefined : namedOperations,
        mayBeRetry: payload?.kind === 'session',
      };
    }
    return this.#writes;
  }
}

/** Whether only a replay can tell an entry's keys: it ends a lease, or deletes a prefix. */
function hasUnnamedKeys(payload: AnyPayload): boolean {
  if (payload.kind === 'foreign') return payload.endsLease === true;
  const command = parseKvPayload(payload);
  if (command?.op === 'expire' || command?.op === 'release') return true;
  return listTransactionChanges(command).some(({ isInDeletedRange }) => isInDeletedRange !== undefined);
}

/** Lists the keys that an entry writes, once each. Omits range deletes, whose keys depend on the state. */
export function listKeyOperations(payload: AnyPayload): readonly KeyOperation[] {
  if (payload.kind === 'foreign') {
    // Only a range delete has `isInDeletedRange`.
    const writes = payload.changes.filter(
      ({ isInDeletedRange, isRead }) => isInDeletedRange === undefined && isRead !== true,
    );
    return [...new Map(writes.map((write) => [qualifyKey(write), { key: qualifyKey(write), op: write.op }])).values()];
  }
  const command = parseKvPayload(payload);
  if (command === null) return [];
  const writes = listAccesses(command).filter(({ mode }) => mode === 'write');
  return writes.flatMap((write) => (write.type === 'key' ? { key: write.name, op: command.op } : []));
}
