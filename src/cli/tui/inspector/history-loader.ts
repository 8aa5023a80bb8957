import { decodeRowEntry, type RowBytes } from '../../../inspect/browse/row-content.ts';
import type { RowIndex, RowLookup } from '../../../inspect/browse/row-index.ts';
import { parseKvPayload } from '../../../inspect/entry/expression/entry-values.ts';
import {
  type AnyPayload,
  decodeEntryPayload,
  listTransactionChanges,
} from '../../../inspect/entry/payload.ts';
import {
  KeyHistoryLoader,
  type KeyHistoryLoaderOptions,
  type KeyHistoryResult,
} from '../../../inspect/replay/key-history-loader.ts';
import { createLogSource } from '../../../inspect/source/create-source.ts';
import type { LogLocation } from '../../../inspect/source/locate.ts';
import { computeInspectorLayout, hasPendingChangeJump, type InspectorState } from './inspector-state.ts';
import { isSameRow } from './list-view.ts';

/** A key that an entry tries to change, and the name of the operation. */
export interface KeyOperation {
  readonly key: string;
  readonly op: string;
}

/** The effect of the selected entry on one of its keys, with the previous and next change of that key. */
export interface EntryEffect {
  /** The key and the operation; undefined if the entry changes no key. */
  readonly step: KeyOperation | undefined;
  /** The position of this key among the keys of the entry, counted from 1. */
  readonly number: number;
  readonly keyCount: number;
  /** Whether the entry belongs to a client session, and so may be a retry of an earlier command. */
  readonly isRepeatable: boolean;
  readonly answer: KeyHistoryResult;
}

const NO_KEY: EntryEffect = {
  step: undefined,
  number: 0,
  keyCount: 0,
  isRepeatable: false,
  answer: { type: 'refused', reason: 'This row changes no key.' },
};

/**
 * Returns the index of the key's next or previous change, or a message if there is none. Returns undefined if no such
 * jump is pending, or while the history is still loading.
 */
export function findChangeJumpTarget(
  { awaited }: InspectorState,
  effect: EntryEffect | undefined,
): bigint | string | undefined {
  if (effect === undefined || effect.answer.type === 'reading') return undefined;
  if (awaited !== 'next change' && awaited !== 'previous change') return undefined;
  const { answer } = effect;
  if (answer.type === 'refused') return answer.reason;
  const isNext = awaited === 'next change';
  const change = isNext ? answer.next : answer.previous;
  if (change !== undefined) return BigInt(change.index);
  return answer.isReading ? undefined : `No ${isNext ? 'later' : 'earlier'} change of this key in the log.`;
}

type GrowingLog = RowLookup & Pick<RowIndex, 'truncateListeners'>;

/** Provides the effect of the selected entry on its key, from the key's history in the log. */
export class EntryEffectLoader {
  readonly #log: GrowingLog;
  readonly #histories: KeyHistoryLoader;
  /** The cached payload of the selected row. */
  #decoded: { readonly bytes: RowBytes; readonly payload: AnyPayload | undefined } | undefined;

  /** Drops the cached history from row `rowCount` on, when a node is about to overwrite those rows. */
  readonly #onTruncate = (rowCount: number) => {
    const row = rowCount < this.#log.rowCount ? this.#log.getRow(rowCount) : undefined;
    if (row?.type === 'entry') this.#histories.invalidateFrom(row.index);
  };

  constructor(location: LogLocation, log: GrowingLog, options: KeyHistoryLoaderOptions) {
    this.#log = log;
    this.#histories = new KeyHistoryLoader(createLogSource(location), options);
    log.truncateListeners.add(this.#onTruncate);
  }

  /** Returns the effect of the selected entry; undefined if it is not needed, or until the row has been read. */
  getEffect(state: InspectorState, bytes: RowBytes | undefined): EntryEffect | undefined {
    const { detailRows, detailColumns } = computeInspectorLayout(state);
    const isShown = detailRows > 0 && detailColumns > 0;
    if (!isShown && !hasPendingChangeJump(state)) return this.#stopLoading();
    const row = state.cursor < this.#log.rowCount ? this.#log.getRow(state.cursor) : undefined;
    if (row === undefined || bytes === undefined || !isSameRow(row, bytes.row)) return undefined;
    const payload = this.#decodePayload(bytes);
    const steps = payload === undefined ? [] : listKeyOperations(payload);
    const step = steps[state.keyNumber % steps.length];
    if (row.type === 'damage' || step === undefined) return this.#stopLoading() ?? NO_KEY;
    return {
      step,
      number: steps.indexOf(step) + 1,
      keyCount: steps.length,
      isRepeatable: payload?.kind === 'session',
      answer: this.#histories.query({ key: step.key, index: row.index }, this.#findLastIndex()),
    };
  }

  close(): void {
    this.#log.truncateListeners.delete(this.#onTruncate);
    this.#histories.close();
  }

  #findLastIndex(): bigint | undefined {
    for (let number = this.#log.rowCount - 1; number >= 0; number--) {
      const row = this.#log.getRow(number);
      if (row.type === 'entry') return row.index;
    }
    return undefined;
  }

  #stopLoading(): undefined {
    this.#histories.cancelQuery();
  }

  #decodePayload(bytes: RowBytes): AnyPayload | undefined {
    const { row } = bytes;
    if (this.#decoded?.bytes !== bytes) {
      // An overwritten entry was never applied.
      const isLive = row.type === 'entry' && row.isOverwritten !== true;
      const entry = isLive ? decodeRowEntry({ ...bytes, row }) : undefined;
      this.#decoded = { bytes, payload: entry && decodeEntryPayload(entry) };
    }
    return this.#decoded.payload;
  }
}

/**
 * Lists the keys that an entry writes by name, once each. Range deletes are left out: their keys depend on the state.
 */
export function listKeyOperations(payload: AnyPayload): readonly KeyOperation[] {
  if (payload.kind === 'foreign') {
    const steps = payload.changes.filter(({ covers, isRead }) => covers === undefined && isRead !== true);
    return [...new Map(steps.map((step) => [step.key, step])).values()];
  }
  const command = parseKvPayload(payload);
  return command !== null && 'key' in command && command.op !== 'get'
    ? [command]
    : listTransactionChanges(command).map(({ key }) => ({ key, op: 'txn' }));
}
