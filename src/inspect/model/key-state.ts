import { decodeUtf8, toBytes } from '../../lib/bytes.ts';
import type { LogIndex } from '../../raft/model/brands.ts';
import type { BinaryKey } from './binary-key.ts';
import type { NamespacedKey, ValueMask } from './foreign-entry.ts';
import type { Tallies } from './tally.ts';

/** The key-value state after an entry. */
export interface KeyState {
  readonly index: bigint;
  readonly term: bigint;
  /** Set if the state was found by a revision of etcd. `index` is then 0 if it is not known. */
  readonly revision?: number;
  /** The items, sorted by key. A value that the caller did not request may be only a fingerprint. */
  readonly items: Iterable<KeyStateItem>;
  readonly objects?: readonly StateObject[] | undefined;
  /** The rows of a backup of Consul, Nomad or Vault, by type or key prefix. */
  readonly rows?: Tallies<string | null> | undefined;
  /** Why the keys are unconfirmed, as sentences. */
  readonly doubts?: readonly string[] | undefined;
  /** A caveat for the user about the requested time. */
  readonly note?: string | undefined;
}

export interface KeyStateItem extends NamespacedKey {
  readonly value: Uint8Array | string;
  /** The index of the entry that wrote the value. Only for native logs (this project's). */
  readonly index?: LogIndex;
  /** The ID of the key's lease. Only for native logs. */
  readonly lease?: number | undefined;
  /** The key's deadline, and the TTL that it was given. Only for native logs. */
  readonly expiresAtMs?: number | undefined;
  readonly ttlMs?: number | undefined;
  /** The revision or index that wrote the value, if known. Only for foreign logs (etcd, Consul, Nomad, Vault). */
  readonly revision?: number | undefined;
  /** A one-line description, shown in place of a binary value. */
  readonly words?: string | undefined;
  /** Builds `words` on demand, from the value or its masked copy. */
  readonly describe?: (value: Uint8Array) => string | undefined;
  readonly isSecret?: boolean;
  /** Masks the secrets inside a value that is not a secret as a whole. */
  readonly maskParts?: ValueMask;
  /** Predicts whether Kubernetes can read the value. Only for etcd. */
  readonly checkDecodability?: (value: Uint8Array, key: string) => Decodability;
  /** Further metadata that a foreign system shows for the key. */
  readonly properties?: Readonly<Record<string, string>>;
  readonly record?: StoredRecord;
}

/** A key as its system stores it, if that is more than the item shows. */
export interface StoredRecord {
  readonly key: BinaryKey;
  /** The ID of the key's lease, as the system's tools print it. */
  readonly lease: string | undefined;
  /** Hashes all that `toComparedItem` shows. */
  hash(): number;
  toComparedItem(): KeyStateItem;
}

/** Decrypts values that are encrypted at rest, and remembers those for which it lacks the key. */
export interface Decrypter {
  readonly decryptSelected: (key: string, value: Uint8Array) => Uint8Array;
  decryptItem(item: KeyStateItem): KeyStateItem;
  /** Errors: `configuration`. */
  throwIfEncrypted(): void;
}

export type Decodability = 'decodable' | 'undecodable' | 'encrypted' | 'cbor' | 'unknown-kind' | 'not-an-object';

export const UNDECODABLE_MARK = 'Kubernetes cannot decode this value';

/** A part of Nomad's state that is not a key. */
export interface StateObject {
  readonly type: 'job' | 'token';
  readonly namespace?: string | undefined;
  readonly name: string;
  readonly properties: Readonly<Record<string, string | number | boolean>>;
}

export function checkItem({ checkDecodability, key, value }: KeyStateItem): Decodability {
  return checkDecodability?.(toBytes(value), key) ?? 'not-an-object';
}

/** Returns a value as text. Values of native logs are already strings; those of foreign logs are bytes. */
export function valueToText(value: Uint8Array | string): string {
  return typeof value === 'string' ? value : decodeUtf8(value);
}
