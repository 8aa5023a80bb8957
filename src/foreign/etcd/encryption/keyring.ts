// Decrypts the values that a Kubernetes API server has encrypted at rest. Load this module lazily, for its ciphers.

import { type CipherGCMTypes, createDecipheriv } from 'node:crypto';
import { xsalsa20poly1305 } from '@noble/ciphers/salsa.js';
import type { Decrypt } from '../../../inspect/model/foreign-replay.ts';
import type { KeyStateItem } from '../../../inspect/model/key-state.ts';
import { concatBytes, encodeUtf8, startsWith, toBytes } from '../../../lib/bytes.ts';
import { RaftError } from '../../../lib/errors.ts';
import { escapeControlCharacters } from '../../../lib/text/terminal-escape.ts';
import { CBOR_PREFIX, decodeStoredObject, findEncryptionKey } from '../../kubernetes/decode-object.ts';

interface Provider {
  readonly name: string;
  readonly secretLengths: readonly number[];
  /** `data` begins with the IV or nonce. Throws if the secret is wrong. */
  decrypt(secret: Uint8Array, data: Uint8Array, etcdKey: string): Uint8Array;
}

export const PROVIDERS: readonly Provider[] = [
  { name: 'aescbc', secretLengths: [16, 24, 32], decrypt: decryptCbc },
  { name: 'aesgcm', secretLengths: [16, 24, 32], decrypt: decryptGcm },
  { name: 'secretbox', secretLengths: [32], decrypt: decryptSecretbox },
];

export interface EncryptionKey {
  readonly provider: Provider;
  readonly name: string;
  readonly secret: Uint8Array;
}

interface StoredValue {
  readonly key: string;
  readonly value: Uint8Array | undefined;
}

export class Keyring {
  readonly #path: string;
  readonly #keys: readonly (EncryptionKey & { readonly prefix: Uint8Array })[];

  /** One value for each key that `decryptSelected` has lacked. */
  readonly #failures = new Map<string, StoredValue>();

  constructor(path: string, keys: readonly EncryptionKey[]) {
    this.#path = path;
    this.#keys = keys.map((key) => ({ ...key, prefix: encodeUtf8(`k8s:enc:${key.provider.name}:v1:${key.name}:`) }));
  }

  readonly decrypt: Decrypt = (etcdKey, value) => {
    for (const { provider, secret, prefix } of this.#keys) {
      if (!startsWith(value, prefix)) continue;
      try {
        return provider.decrypt(secret, value.subarray(prefix.length), etcdKey);
      } catch {
        // A later key can have the same name.
      }
    }
    return value;
  };

  /** Like `decrypt`, but notes a failure for `throwIfEncrypted`, so that the other values can be printed first. */
  readonly decryptSelected: Decrypt = (key, stored) => {
    const value = this.decrypt(key, stored);
    const needed = findEncryptionKey(value);
    if (needed !== undefined) this.#failures.set(needed.label, { key, value });
    return value;
  };

  /** Whatever the cluster encrypts counts as a secret, even if it is not a Secret. */
  decryptItem(item: KeyStateItem): KeyStateItem {
    const stored = toBytes(item.value);
    const value = this.decryptSelected(item.key, stored);
    return value === stored ? item : { ...item, value, isSecret: true };
  }

  /** Takes results of `decrypt`, and names each key that they still need. Errors: `configuration`. */
  throwIfEncrypted(items: Iterable<StoredValue> = this.#failures.values()): void {
    const sentences = new Map<string, string>();
    const suggestions = new Set<string>();
    for (const { key, value } of items) {
      const needed = findEncryptionKey(value);
      if (value === undefined || needed === undefined) continue;
      const problem = this.#keys.some(({ prefix }) => startsWith(value, prefix))
        ? `The key of that name in ${this.#path} is wrong, or the value is damaged.`
        : `${this.#path} does not have it.`;
      const reason = needed.isInKms ? 'Only the API server can use a KMS.' : problem;
      sentences.set(needed.label, escapeControlCharacters(`${key} needs the ${needed.label}. ${reason}`));
      if (!needed.isInKms) suggestions.add('If keys were rotated, add the old ones to a copy of the file.');
    }
    if (sentences.size > 0)
      throw new RaftError('configuration', [...sentences.values()].join(' '), { suggestions: [...suggestions] });
  }
}

function decryptCbc(secret: Uint8Array, data: Uint8Array): Uint8Array {
  const decipher = createDecipheriv(`aes-${8 * secret.length}-cbc`, secret, data.subarray(0, 16));
  const value = concatBytes([decipher.update(data.subarray(16)), decipher.final()]);
  // CBC has no MAC, and about one wrong key in 256 yields valid padding.
  if (!startsWith(value, CBOR_PREFIX) && decodeStoredObject(value) === undefined) throw new Error('Not an object.');
  return value;
}

function decryptGcm(secret: Uint8Array, data: Uint8Array, etcdKey: string): Uint8Array {
  const algorithm = `aes-${8 * secret.length}-gcm` as CipherGCMTypes;
  const decipher = createDecipheriv(algorithm, secret, data.subarray(0, 12), { authTagLength: 16 });
  decipher.setAAD(encodeUtf8(etcdKey)).setAuthTag(data.subarray(-16));
  return concatBytes([decipher.update(data.subarray(12, -16)), decipher.final()]);
}

function decryptSecretbox(secret: Uint8Array, data: Uint8Array): Uint8Array {
  return xsalsa20poly1305(secret, data.subarray(0, 24)).decrypt(data.subarray(24));
}
