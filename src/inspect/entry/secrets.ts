import { toBytes } from '../../lib/bytes.ts';
import type { KeyStateItem } from '../replay/key-state.ts';
import type { SegmentFile } from '../source/locate.ts';
import { type EntryContent, SECRET_MASK } from '../systems/foreign-entry.ts';

/**
 * Masks the secrets in entries if `areMasked` is set, and otherwise records whether any were shown. Only the logs of
 * other systems, such as etcd, can identify secrets: their segments have a `format`, whose `maskSecrets` returns the
 * same object if there are none.
 */
export class SecretMasker {
  readonly areMasked: boolean;
  /** Whether any secret has been output unmasked. */
  hasShownSecret = false;

  constructor(areMasked: boolean) {
    this.areMasked = areMasked;
  }

  /** Whether an entry contains secrets. If it does and masking is off, this also sets `hasShownSecret`. */
  isSecret(entry: EntryContent, { format }: Pick<SegmentFile, 'format'>): boolean {
    const isSecret = format !== undefined && format.maskSecrets(entry) !== entry;
    this.hasShownSecret ||= isSecret && !this.areMasked;
    return isSecret;
  }

  /** Returns the value to output: a mask if the value is secret and masking is on. */
  maskValue({ value, isSecret = false }: Pick<KeyStateItem, 'value' | 'isSecret'>): Uint8Array {
    this.hasShownSecret ||= isSecret && !this.areMasked;
    return isSecret && this.areMasked ? SECRET_MASK : toBytes(value);
  }

  /** Returns the entry to output: without its secrets if masking is on. */
  maskEntry<Entry extends EntryContent>(entry: Entry, { format }: Pick<SegmentFile, 'format'>): Entry {
    if (format === undefined || (this.hasShownSecret && !this.areMasked)) return entry;
    const masked = format.maskSecrets(entry);
    if (this.areMasked) return masked;
    this.hasShownSecret = masked !== entry;
    return entry;
  }
}
