import type { RowIndex, RowLookup } from '../../../inspect/browse/log-index.ts';
import { decodeRowEntry, type RowBytes } from '../../../inspect/browse/row-content.ts';
import { parseKvPayload } from '../../../inspect/entry/expression/entry-values.ts';
import { listTransactionChanges } from '../../../inspect/entry/kv-changes.ts';
import { type AnyPayload, decodeEntryPayload } from '../../../inspect/entry/payload.ts';
import {
  KeyHistoryLoader,
  type KeyHistoryLoaderOptions,
  type KeyHistoryResult,
} from '../../../inspect/replay/key-story.ts';
import type { LogLocation } from '../../../inspect/source/locate.ts';
import { createLogSource } from '../../../inspect/source/source-of.ts';
import { type InspectorState, isAwaitingChange, layoutOf } from './inspector-state.ts';
import { isSameRow } from './list-view.ts';

/** A key that an entry is to change, and the name of the operation. */
export interface ChangingStep {
  readonly key: string;
  readonly op: string;
}

/** What the selected entry did to one of its keys. */
export interface EntryStory {
  /** Undefined if it changes no key. */
  readonly step: ChangingStep | undefined;
  /** Which of its keys that is, from 1 on. */
  readonly number: number;
  readonly keyCount: number;
  /** Its session may have sent it before. */
  readonly isRepeatable: boolean;
  readonly answer: KeyHistoryResult;
}

const NO_KEY: EntryStory = {
  step: undefined,
  number: 0,
  keyCount: 0,
  isRepeatable: false,
  answer: { type: 'refused', reason: 'This row changes no key.' },
};

/**
 * Where a user goes who waits for another change of the key, or why there is none. Undefined if that is not known yet, or if
 * nobody waits.
 */
export function placeOfChange(
  { awaited }: InspectorState,
  story: EntryStory | undefined,
): bigint | string | undefined {
  if (story === undefined || story.answer.type === 'reading') return undefined;
  if (awaited !== 'next change' && awaited !== 'previous change') return undefined;
  const { answer } = story;
  if (answer.type === 'refused') return answer.reason;
  const isNext = awaited === 'next change';
  const change = isNext ? answer.next : answer.previous;
  if (change !== undefined) return BigInt(change.index);
  return answer.isReading ? undefined : `No ${isNext ? 'later' : 'earlier'} change of this key in the log.`;
}

type GrowingLog = RowLookup & Pick<RowIndex, 'onCut'>;

/** Provides what the selected entry did to its key. */
export class StoryLoader {
  readonly #log: GrowingLog;
  readonly #stories: KeyHistoryLoader;
  /** The selected row as it was last decoded. */
  #decoded: { readonly bytes: RowBytes; readonly payload: AnyPayload | undefined } | undefined;

  /** A node replaces the rows from this one on. */
  readonly #forget = (rowCount: number) => {
    const row = rowCount < this.#log.rowCount ? this.#log.getRow(rowCount) : undefined;
    if (row?.type === 'entry') this.#stories.invalidateFrom(row.index);
  };

  constructor(location: LogLocation, log: GrowingLog, options: KeyHistoryLoaderOptions) {
    this.#log = log;
    this.#stories = new KeyHistoryLoader(createLogSource(location), options);
    log.onCut.add(this.#forget);
  }

  /** Undefined if it is not shown, or until the row has been read. */
  answer(state: InspectorState, bytes: RowBytes | undefined): EntryStory | undefined {
    const { detailRows, detailColumns } = layoutOf(state);
    const isShown = detailRows > 0 && detailColumns > 0;
    if (!isShown && !isAwaitingChange(state)) return this.#stop();
    const row = state.cursor < this.#log.rowCount ? this.#log.getRow(state.cursor) : undefined;
    if (row === undefined || bytes === undefined || !isSameRow(row, bytes.row)) return undefined;
    const payload = this.#payloadIn(bytes);
    const steps = payload === undefined ? [] : stepsIn(payload);
    const step = steps[state.keyNumber % steps.length];
    if (row.type === 'damage' || step === undefined) return this.#stop() ?? NO_KEY;
    return {
      step,
      number: steps.indexOf(step) + 1,
      keyCount: steps.length,
      isRepeatable: payload?.kind === 'session',
      answer: this.#stories.query({ key: step.key, index: row.index }, this.#lastIndex()),
    };
  }

  close(): void {
    this.#log.onCut.delete(this.#forget);
    this.#stories.close();
  }

  #lastIndex(): bigint | undefined {
    for (let number = this.#log.rowCount - 1; number >= 0; number--) {
      const row = this.#log.getRow(number);
      if (row.type === 'entry') return row.index;
    }
    return undefined;
  }

  #stop(): undefined {
    this.#stories.stop();
  }

  #payloadIn(bytes: RowBytes): AnyPayload | undefined {
    const { row } = bytes;
    if (this.#decoded?.bytes !== bytes) {
      // An entry that was overwritten never did anything.
      const isInForce = row.type === 'entry' && row.isOverwritten !== true;
      const entry = isInForce ? decodeRowEntry({ ...bytes, row }) : undefined;
      this.#decoded = { bytes, payload: entry && decodeEntryPayload(entry) };
    }
    return this.#decoded.payload;
  }
}

/** The keys that an entry names, once each. Which ones it deletes together only the state could tell. */
export function stepsIn(payload: AnyPayload): readonly ChangingStep[] {
  if (payload.kind === 'foreign') {
    const steps = payload.changes.filter(({ covers, isRead }) => covers === undefined && isRead !== true);
    return [...new Map(steps.map((step) => [step.key, step])).values()];
  }
  const command = parseKvPayload(payload);
  return command !== null && 'key' in command && command.op !== 'get'
    ? [command]
    : listTransactionChanges(command).map(({ key }) => ({ key, op: 'txn' }));
}
