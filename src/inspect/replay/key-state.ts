import { decodeUtf8 } from '../../lib/bytes.ts';
import type { LogIndex } from '../../raft/model/brands.ts';

/** The keys after an entry. */
export interface KeyState {
  readonly index: bigint;
  readonly term: bigint;
  /** Sorted by key. Those that are not wanted may have no value. */
  readonly items: Iterable<KeyStateItem>;
  /** Something to know about the time that was asked for. */
  readonly note?: string | undefined;
}

export interface KeyStateItem {
  readonly key: string;
  readonly value: Uint8Array | string;
  /** The entry that wrote the value, in logs of this program. */
  readonly index?: LogIndex;
  /** The same for other systems, as they number their states. */
  readonly revision?: number | undefined;
  readonly words?: string | undefined;
  readonly isSecret?: boolean;
  /** What else the operators of other systems see of it. */
  readonly properties?: Readonly<Record<string, string>>;
}

/** Returns a value as text. Native values already are strings, and those of other systems are bytes. */
export function toText(value: Uint8Array | string): string {
  return typeof value === 'string' ? value : decodeUtf8(value);
}
