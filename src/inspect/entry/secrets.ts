import { toBytes } from '../../lib/bytes.ts';
import type { KeyStateItem } from '../replay/key-state.ts';
import type { SegmentFile } from '../source/locate.ts';
import { type EntryContent, MASK } from '../systems/foreign-entry.ts';

/** Whether an output has the secrets of the entries. Only formats of other systems know any. */
export class Secrets {
  readonly areMasked: boolean;
  /** An entry was shown with its secrets. */
  hasShown = false;

  constructor(areMasked: boolean) {
    this.areMasked = areMasked;
  }

  /** Whether an entry has secrets. They are shown unless they are masked. */
  isSecret(entry: EntryContent, { format }: Pick<SegmentFile, 'format'>): boolean {
    const isSecret = format !== undefined && format.withoutSecrets(entry) !== entry;
    this.hasShown ||= isSecret && !this.areMasked;
    return isSecret;
  }

  /** The value of a key as this output may have it. */
  shownValue({ value, isSecret = false }: Pick<KeyStateItem, 'value' | 'isSecret'>): Uint8Array {
    this.hasShown ||= isSecret && !this.areMasked;
    return isSecret && this.areMasked ? MASK : toBytes(value);
  }

  /** The entry as this output may have it. */
  shown<Entry extends EntryContent>(entry: Entry, { format }: Pick<SegmentFile, 'format'>): Entry {
    if (format === undefined || (this.hasShown && !this.areMasked)) return entry;
    const masked = format.withoutSecrets(entry);
    if (this.areMasked) return masked;
    this.hasShown = masked !== entry;
    return entry;
  }
}
