import { toBytes } from '../../../lib/bytes.ts';
import { type EntryContent, hasKeyName, SECRET_MASK, type ValueMask } from '../../model/foreign-entry.ts';
import type { KeyStateItem } from '../../model/key-state.ts';
import type { SegmentFile } from '../locate.ts';

/**
 * Masks secrets or, with masking off, records whether any were shown. Secrets are recognized only in foreign logs,
 * the ones with a `format`. `format.maskSecrets` returns its argument itself if the entry has no secrets.
 */
export class SecretMasker {
  readonly isMaskingOn: boolean;
  hasShownSecret = false;

  constructor(isMaskingOn: boolean) {
    this.isMaskingOn = isMaskingOn;
  }

  /**
   * Whether the value that an entry writes to `key` has secrets. Other secrets in the entry, such as the caller's
   * token, do not count. If it has and masking is off, this also sets `hasShownSecret`.
   */
  detectSecrets(entry: EntryContent, { format }: Pick<SegmentFile, 'format'>, key: string): boolean {
    const masked = format?.maskSecrets(entry) ?? entry;
    const joinValues = ({ foreign }: EntryContent) =>
      foreign?.payload.changes.flatMap((change) => (hasKeyName(change, key) ? [change.value] : [])).join();
    const hasSecrets = masked !== entry && joinValues(masked) !== joinValues(entry);
    this.hasShownSecret ||= hasSecrets && !this.isMaskingOn;
    return hasSecrets;
  }

  maskValue({ value, isSecret = false, maskParts }: KeyStateItem): Uint8Array {
    this.hasShownSecret ||= isSecret && !this.isMaskingOn;
    return isSecret && this.isMaskingOn ? SECRET_MASK : this.maskParts(toBytes(value), maskParts);
  }

  maskParts(value: Uint8Array, mask: ValueMask | undefined): Uint8Array {
    if (mask === undefined || (this.hasShownSecret && !this.isMaskingOn)) return value;
    if (this.isMaskingOn) return mask(value);
    this.hasShownSecret = mask(value) !== value;
    return value;
  }

  maskEntry<Entry extends EntryContent>(entry: Entry, { format }: Pick<SegmentFile, 'format'>): Entry {
    if (format === undefined || (this.hasShownSecret && !this.isMaskingOn)) return entry;
    const masked = format.maskSecrets(entry);
    if (this.isMaskingOn) return masked;
    this.hasShownSecret = masked !== entry;
    return entry;
  }
}
