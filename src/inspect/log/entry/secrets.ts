import { areBytesEqual, toBytes } from '../../../lib/bytes.ts';
import { type EntryContent, hasKeyName, SECRET_MASK, type ValueMask } from '../../model/foreign-entry.ts';
import type { KeyStateItem } from '../../model/key-state.ts';
import type { SegmentFile } from '../locate.ts';

/**
 * Masks secrets, unless masking is off. Secrets are recognized only in foreign logs, the ones with a `format`. Each
 * method returns its argument itself if it has nothing to mask.
 */
export class SecretMasker {
  readonly isMaskingOn: boolean;
  maskedCount = 0;

  constructor(isMaskingOn: boolean) {
    this.isMaskingOn = isMaskingOn;
  }

  /** Counts a row or value of the output if it is masked, and returns its field `masked`. */
  count(isMasked: boolean | undefined): true | undefined {
    if (!isMasked) return undefined;
    this.maskedCount++;
    return true;
  }

  /** Whether to mask the value that an entry writes to `key`. Other secrets, such as the caller's token, do not count. */
  masksValueIn(entry: EntryContent, segment: Pick<SegmentFile, 'format'>, key: string): boolean {
    const masked = this.maskEntry(entry, segment);
    const joinValues = ({ foreign }: EntryContent) =>
      foreign?.payload.changes.flatMap((change) => (hasKeyName(change, key) ? [change.value] : [])).join();
    return masked !== entry && joinValues(masked) !== joinValues(entry);
  }

  maskValue(item: KeyStateItem): Uint8Array {
    return this.isMaskingOn && item.isSecret ? SECRET_MASK : this.maskParts(toBytes(item.value), item.maskParts);
  }

  maskParts(value: Uint8Array, mask: ValueMask | undefined): Uint8Array {
    return this.isMaskingOn && mask !== undefined ? mask(value) : value;
  }

  maskEntry<Entry extends EntryContent>(entry: Entry, { format }: Pick<SegmentFile, 'format'>): Entry {
    return this.isMaskingOn && format !== undefined ? format.maskSecrets(entry) : entry;
  }
}

/** Whether `shown` is not the value of `item`. */
export function isMaskedValue(item: KeyStateItem, shown: Uint8Array): boolean {
  return typeof item.value !== 'string' && !areBytesEqual(shown, item.value);
}

export function isMaskedEntry({ foreign }: EntryContent): boolean {
  return foreign?.unmaskedBytes !== undefined;
}

/** Leaves the masked values out of a change, so that no program can take the mask for a value. Null means no value. */
export function omitMaskedValues<Change extends MaskableChange>(change: Change): object {
  if (change.masked !== true) return change;
  const omit = (value: unknown) => (value === null ? null : undefined);
  const values = { before: omit(change.before), after: omit(change.after) };
  return { ...change, ...values, beforeBase64: undefined, afterBase64: undefined };
}

interface MaskableChange {
  readonly before: unknown;
  readonly after: unknown;
  readonly masked?: true | undefined;
}
