// Replays etcd's log from an old revision of a database. The database has the keys of that time, but only today's
// leases, so the replay cannot tell all requests that etcd refused. The later revisions tell that.

import { type BinaryKey, toKeyBytes } from '../../../inspect/model/binary-key.ts';
import { copyOrFingerprint } from '../../../inspect/model/foreign-replay.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import type { EtcdRequest } from '../format/request.ts';
import { type Certainty, KeyStore, type StoreChange, type StoredKey } from '../store/key-store.ts';
import type { AuthStore } from '../store/permissions.ts';
import { type EtcdApplyResult, EtcdReplay } from '../store/replay.ts';
import type { KeyRecord } from './records.ts';

/** A key store that takes each lease and each old revision to exist, until `settle` tells it which do. */
export class PastKeyStore extends KeyStore {
  readonly #isLeaseAlive = new Map<bigint, boolean>();
  #isSettled = false;

  settle(leases: readonly bigint[], compactedRevision: number): void {
    this.#isSettled = true;
    this.#isLeaseAlive.clear();
    for (const id of leases) this.grantLease(id);
    this.compact(compactedRevision);
  }

  override put(key: BinaryKey, value: Uint8Array, lease: bigint, revision: number): StoreChange {
    if (lease !== 0n) super.grantLease(lease);
    return super.put(key, value, lease, revision);
  }

  override hasLease(id: bigint): Certainty {
    return this.#isLeaseAlive.get(id) ?? !this.#isSettled;
  }

  override grantLease(id: bigint): void {
    this.#isLeaseAlive.set(id, true);
    super.grantLease(id);
  }

  override revokeLease(id: bigint): readonly BinaryKey[] {
    this.#isLeaseAlive.set(id, false);
    return super.revokeLease(id);
  }

  override canReadAtRevision(revision: bigint): Certainty {
    return !this.#isSettled || super.canReadAtRevision(revision);
  }
}

/** What the database knows about the time of its last entry. */
interface Present {
  readonly index: bigint;
  /** The users and roles. No entry from the start of the replay to `index` may change them. */
  readonly permissions: AuthStore;
  /** Called before the first entry after `index`. Returns the replay that takes over, on the same keys. */
  settle(): EtcdReplay;
}

export class GuidedReplay {
  readonly keys: PastKeyStore;
  readonly #lenientReplay: EtcdReplay;
  readonly #present: Present;
  readonly #needsFullValue: (key: BinaryKey, value?: Uint8Array) => boolean;
  /** For each revision from `#firstExpected` on, the sum of the hashes of its changes. */
  readonly #expectedHashes: number[] = [];
  #firstExpected = 0;
  #exactReplay: EtcdReplay | undefined;

  constructor(keys: PastKeyStore, present: Present, needsFullValue: (key: BinaryKey, value?: Uint8Array) => boolean) {
    this.keys = keys;
    this.#lenientReplay = new EtcdReplay({ keys, permissions: present.permissions });
    this.#present = present;
    this.#needsFullValue = needsFullValue;
  }

  expect({ revision, key, stored }: KeyRecord): void {
    this.#firstExpected ||= revision;
    const position = revision - this.#firstExpected;
    this.#expectedHashes[position] = (this.#expectedHashes[position] ?? 0) + hashChange(key, stored, true);
  }

  apply(request: EtcdRequest, index: bigint): EtcdApplyResult {
    if (index > this.#present.index) {
      this.#exactReplay ??= this.#present.settle();
      return this.#exactReplay.apply(request);
    }
    const { revision } = this.keys;
    const result = this.#lenientReplay.apply(request);
    let hash = 0;
    for (const { key, after } of result.changes)
      hash += hashChange(key, after, this.#needsFullValue(key, after?.value));
    if (result.changes.length === 0 || hash === this.#expectedHashes[revision + 1 - this.#firstExpected]) return result;
    for (const { key, before } of result.changes.toReversed()) {
      if (before === undefined) this.keys.delete(key);
      else this.keys.putBack(key, before);
    }
    this.keys.revision = revision;
    return { changes: [], refusal: 'etcd refused it, as its database shows' };
  }
}

function hashChange(key: BinaryKey, after: StoredKey | undefined, isFullValue: boolean): number {
  const keyHash = crc32(toKeyBytes(key));
  if (after === undefined) return keyHash;
  const valueHash = crc32(isFullValue ? copyOrFingerprint(after.value, false) : after.value);
  return (keyHash ^ Math.imul(valueHash + 1, 31) ^ Number(BigInt.asIntN(32, after.lease))) >>> 0;
}
