// The interfaces for replaying a foreign log (etcd, Consul, Nomad or Vault) to reconstruct its keys and their
// history. The start of the log may be missing, so some changes are only assumed or unknown.

import { tryDecodeUtf8 } from '../../lib/bytes.ts';
import { pluralize } from '../../lib/text/pluralize.ts';
import { quoteValue } from '../../lib/text/quote.ts';
import { crc32 } from '../../logfmt/crc.ts';
import { type LogEntry, type NamespacedKey, qualifyKey, type ValueMask } from './foreign-entry.ts';
import type { KeyStateItem, StateObject } from './key-state.ts';
import type { KubernetesWrite } from './kubernetes-write.ts';
import type { Tallies } from './tally.ts';

/** The effect of an entry on one key. */
export interface ForeignChange extends NamespacedKey {
  /** The previous value; null if the key did not exist or the entry that wrote it is missing. */
  readonly before: Uint8Array | null;
  /** The new value; null if the key was deleted. Unreliable if `isOutcomeUnknown`. */
  readonly after: Uint8Array | null;
  /** Set for a delete of a range that starts at `key`. Tests whether it may remove a key the replay has not seen. */
  readonly isInDeletedRange?: (key: string) => boolean;
  /** The revision of the key's previous change; undefined if unknown. */
  readonly revisionBefore?: number | undefined;
  /** Whether the key had a lease of etcd before the change. */
  readonly hadLease?: boolean;
  /** Whether the old or the new value is a secret. */
  readonly isSecret?: boolean;
  /** Set if secrets elsewhere in the entry do not make the values secret, and this masks those inside them. */
  readonly maskParts?: ValueMask;
  /** Set if the new state of the key is unknown: whether it exists, or its value. */
  readonly isOutcomeUnknown?: boolean;
  /** An unconfirmed assumption behind the change, such as `the key existed`. A later change can confirm it. */
  readonly assumption?: string | undefined;
  describe(mask?: ValueMask): ChangeDescription;
  /** Returns the change between the plaintexts, which count as secrets. Only for etcd. */
  toDecrypted?(decrypt: Decrypt): ForeignChange;
}

/** Returns the plaintext of a key's value, or the value itself if it is not encrypted or cannot be decrypted. */
export type Decrypt = (key: string, value: Uint8Array) => Uint8Array;

/** A description of a change, in the terms that the system's operators use. */
export interface ChangeDescription {
  /** The main text, such as `phase: Pending -> Running`. */
  readonly text: string;
  /** Whether the key is known not to have existed before. */
  readonly isCreation?: boolean;
  /** Whether Kubernetes cannot decode the new value. */
  readonly isUndecodable?: boolean;
  /** Further text that contains no stored values and so needs no masking, such as `because session 8f21c0de ended`. */
  readonly suffix?: string | undefined;
  /** The program that made the change, if this write shows it. */
  readonly program?: string | undefined;
  /** Set if the Kubernetes API server made the change. */
  readonly kubernetesWrite?: KubernetesWrite | undefined;
  /** Renders further lines, such as the differences between two versions of a job. */
  renderDetails?(isMaskingOn: boolean): readonly string[];
}

/** How many leading bytes of a value its fingerprint retains. See `copyOrFingerprint`. */
const RETAINED_PREFIX_BYTES = 64;

export function formatAssumption({ assumption }: Pick<ForeignChange, 'assumption'>): string {
  return assumption === undefined ? '' : `if ${assumption}`;
}

export const UNKNOWN_CHANGE_TEXT = 'unknown, because its condition depends on missing entries';

/** The effect of an entry, with its time and sender if the entry reveals them. */
export interface ForeignEffect {
  /** The changes to the keys selected by `ForeignReplayOptions.needsValue`, in order. */
  readonly changes: readonly ForeignChange[];
  /** The changes to the Nomad jobs selected in the same way. Jobs have a history, but are not among the keys. */
  readonly jobChanges?: readonly ForeignChange[];
  /** The system's revision after this entry; undefined if the system has no revisions or nothing changed. */
  readonly revision?: number | undefined;
  /** Why the request did not have its intended effect, as a clause such as `its lease had ended`. */
  readonly refusal?: string | undefined;
  /** Set for a transaction of OpenBao that may have failed, even if the replay knows every key. */
  readonly isUncertain?: boolean;
  /** The name of the authenticated user. */
  readonly user?: string | undefined;
  /** The name, or else the ID, of the member that received the request from the client. */
  readonly member?: string | undefined;
  readonly time?: TimeHint | undefined;
}

/** An estimate of when an entry was written. */
export interface TimeHint {
  readonly timeMs: number;
  /** `exact`: when the leader received the request. `about`: when the client sent it. `after`: a lower bound. */
  readonly precision: 'exact' | 'about' | 'after';
}

/** Derives time hints from entries, which must be passed in log order. */
export interface ForeignClock {
  observe(entry: LogEntry): TimeHint | undefined;
}

export interface ForeignReplayOptions {
  /** Whether the replay knows every key: it starts at the first entry with an empty state, or from a saved state. */
  readonly isComplete: boolean;
  /**
   * Selects the keys whose changes and full values the caller needs. Other long values may be kept as fingerprints.
   * A replay of etcd also passes each value that it is about to store.
   */
  readonly needsValue: (key: string, value?: Uint8Array) => boolean;
}

export function isValueNeeded(item: NamespacedKey, { needsValue }: ForeignReplayOptions): boolean {
  return needsValue(item.key) || (item.namespace !== undefined && needsValue(qualifyKey(item)));
}

/** Reads a value again that a replay has released. Throws `damaged` unless it still has the checksum `crc`. */
export type RereadValue = (offset: number, length: number, crc: number) => Uint8Array;

/** Rebuilds the state of a server from its log. */
export interface ForeignReplay {
  /** For `includesAllKeys`, see `ChangeHistoryRequest`. `reread` reads parts of the entry's command. */
  apply(entry: LogEntry, includesAllKeys?: boolean, reread?: RereadValue): ForeignEffect;
  /** Lists the current keys and their values, sorted by key. */
  listItems(): Iterable<KeyStateItem>;
  listObjects?(): readonly StateObject[];
  /** If the replay began with a snapshot: its rows by type or, in Vault, by key prefix. */
  readonly snapshotRows?: Tallies<string | null>;
}

/** A replay initialized from a saved state, with the index and term of the last entry applied to that state. */
export interface SavedReplay {
  readonly replay: ForeignReplay;
  /** Why the keys are unconfirmed, as sentences. */
  readonly doubts?: readonly string[] | undefined;
  readonly index: bigint;
  readonly term: bigint;
}

/** A snapshot or database next to a log, from which a replay can start. */
export interface SavedStateSource {
  /** The index of the last entry applied to the state, if known without reading it. */
  readonly index?: bigint;
  /** Loads the state. Returns undefined if it is missing or damaged, or if the server keeps writing to it. */
  read(needsValue: (key: string) => boolean, onUnreadable?: () => void): Promise<SavedReplay | undefined>;
  /** Whether a quick check finds a sign of damage. */
  isSuspect?(): Promise<boolean>;
}

/**
 * Returns a copy of a value, because log bytes are views of large buffers. Unless `needsFullValue`, a long value
 * shrinks to a fingerprint (prefix, length and CRC), which is enough for comparisons.
 */
export function copyOrFingerprint(value: Uint8Array, needsFullValue: boolean): Uint8Array {
  if (value.length <= RETAINED_PREFIX_BYTES || needsFullValue) return new Uint8Array(value);
  const fingerprint = Buffer.allocUnsafe(RETAINED_PREFIX_BYTES + 8);
  fingerprint.set(value.subarray(0, RETAINED_PREFIX_BYTES));
  fingerprint.writeUInt32BE(value.length, RETAINED_PREFIX_BYTES);
  fingerprint.writeUInt32BE(crc32(value), RETAINED_PREFIX_BYTES + 4);
  return fingerprint;
}

/** Formats a value as quoted text or, if it is binary like the encrypted values of Vault and Nomad, as its size. */
export function formatStoredValue(value: Uint8Array): string {
  const text = tryDecodeUtf8(value);
  return text === undefined ? pluralize(value.length, 'byte') : quoteValue(text);
}
