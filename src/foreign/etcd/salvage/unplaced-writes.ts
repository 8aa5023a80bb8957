// Uses entries that cannot be replayed exactly. Their revisions are unknown, and a transaction among them may have
// failed. So they never make a key certain. Only a request that cannot have failed replaces or deletes a stored value.

import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import type { LogEntry } from '../../../inspect/model/foreign-entry.ts';
import { findFirstPosition } from '../../../lib/binary-search.ts';
import { EMPTY_BYTES } from '../../../lib/bytes.ts';
import { crc32 } from '../../../logfmt/crc.ts';
import { decodeEtcdRequest, type EtcdRequest, listSteps } from '../format/request.ts';
import type { Anchor } from '../history/log-run.ts';
import { KeyStore, type StoreChange, UNKNOWN_VALUE } from '../store/key-store.ts';
import { PartialKeyStore } from '../store/partial-store.ts';
import type { AuthStore } from '../store/permissions.ts';
import { EtcdReplay } from '../store/replay.ts';
import { addDoubt, type Doubt, type KeyVerdict, type RecordCopy, type SourceFile, type Verdicts } from './evidence.ts';
import { getRevision, hasGap, toPosition } from './positions.ts';

/** The last write of a key in the log. */
interface Write extends Pick<RecordCopy, 'file' | 'offset' | 'bytes' | 'lease'> {
  readonly index: bigint;
  readonly outcome: 'put' | 'delete' | 'unknown';
  readonly valueCrc: number;
}

/** Notes the checksum of each value before the store shortens it. */
class CrcStore extends PartialKeyStore {
  readonly crcs = new Map<BinaryKey, number | undefined>();

  override put(key: BinaryKey, value: Uint8Array, lease: bigint): StoreChange {
    const isKept = value === UNKNOWN_VALUE || value === this.get(key)?.value;
    this.crcs.set(key, isKept ? undefined : crc32(value) | 0);
    return super.put(key, value, lease);
  }
}

export class UnplacedWrites {
  readonly #keys = new CrcStore(() => false);
  readonly #replay = new EtcdReplay({ keys: this.#keys });
  readonly #writes = new Map<BinaryKey, Write>();
  /** The last write of each key that cannot have failed, unless the stored value may be from a later entry. */
  readonly #sureWrites = new Map<BinaryKey, Write>();
  /** The last put of each key in any branch of a request, whether or not it was applied. */
  readonly #possiblePuts = new Map<BinaryKey, Write>();
  readonly #permissions: AuthStore | undefined;
  /** The keys of the verdicts and of sure puts by name and lease, so that a deletion need not look at all of them. */
  readonly #knownKeys = new KeyStore();
  readonly #verdicts: Verdicts;
  readonly #anchors: readonly Anchor[];
  readonly #isLogNewest: boolean;

  /** `anchors` are ordered. `isLogNewest` means that no database has applied a later entry than the log has. */
  constructor(verdicts: Verdicts, anchors: readonly Anchor[], isLogNewest: boolean, permissions?: AuthStore) {
    this.#permissions = permissions;
    this.#verdicts = verdicts;
    this.#anchors = anchors;
    this.#isLogNewest = isLogNewest;
    for (const [key, { exists, record }] of verdicts.keys) {
      if (record.lease !== 0n) this.#knownKeys.grantLease(record.lease);
      if (exists) this.#knownKeys.put(key, EMPTY_BYTES, record.lease, 0);
    }
  }

  add({ index, command, offset, foreign }: LogEntry, file: SourceFile): void {
    const request = decodeEtcdRequest(command);
    if (request === undefined) return;
    const { changes, refusal, revokedLease } = this.#replay.apply(request);
    const write = { index, file, offset, bytes: foreign?.recordBytes ?? 0, lease: 0n, valueCrc: 0 };
    this.#addSteps(request, refusal === undefined && this.#cannotFail(request), write);
    const addDeletes = (keys: readonly BinaryKey[]) => {
      if (this.#mayBeLost(index, undefined))
        for (const key of keys) this.#writes.set(key, { ...write, outcome: 'delete' });
    };
    for (const { key, after, isUnknown, coversKey } of changes) {
      if (coversKey !== undefined) {
        for (const step of listSteps(request.operation))
          if (step.type === 'delete' && step.key === key)
            addDeletes([...this.#knownKeys.listKeysInRange(step)].filter(coversKey));
        continue;
      }
      const valueCrc = after && this.#keys.crcs.get(key);
      const outcome = after === undefined && !isUnknown ? 'delete' : valueCrc === undefined ? 'unknown' : 'put';
      this.#writes.set(key, {
        ...write,
        outcome,
        valueCrc: valueCrc ?? 0,
        lease: after?.lease ?? 0n,
      });
    }
    if (revokedLease) addDeletes(this.#knownKeys.listLeaseKeys(revokedLease).filter((key) => !this.#writes.has(key)));
  }

  /** Changes the verdicts. A value from the log gets `nextRevision` or a later one. Returns the next unused revision. */
  finish(nextRevision: number): number {
    const { keys } = this.#verdicts;
    let revision = nextRevision;
    const put = (key: BinaryKey, { index: _index, outcome: _outcome, ...value }: Write, ...doubts: Doubt[]) => {
      const known = keys.get(key);
      const { createRevision = revision, version = 0 } = known?.exists ? known.record : {};
      const numbers = { position: toPosition(revision++), createRevision, version: version + 1 };
      const record: RecordCopy = {
        ...value,
        ...numbers,
        key,
        isDelete: false,
        quality: 'checksummed',
        stretch: undefined,
      };
      keys.set(key, {
        record,
        exists: true,
        doubts: [...doubts, 'unconfirmed'],
        exposedFrom: known?.exposedFrom ?? 0n,
      });
    };
    const apply = (key: BinaryKey, write: Write | undefined, isSure: boolean) => {
      const known = keys.get(key);
      if (write === undefined || !this.#mayBeLost(write.index, known)) return;
      if (!known?.exists || known.isDeletedInLog || known.record.quality === 'unreadable') {
        if (write.outcome === 'put') put(key, write);
      } else if (write.outcome === 'delete')
        keys.set(key, {
          ...addDoubt(known, 'deleted'),
          isDeletedInLog: isSure && !this.#mayPrecede(write.index, known),
        });
      else if (write.outcome === 'put' && write.valueCrc === known.record.valueCrc) return;
      else if (isSure) put(key, write);
      else keys.set(key, addDoubt(known, 'outdated'));
    };
    for (const [key, write] of this.#writes) {
      const sureWrite = this.#sureWrites.get(key);
      apply(key, sureWrite, true);
      if (write.index > (sureWrite?.index ?? 0n)) apply(key, write, false);
      // A key that may have been put after its last sure delete may be live, so it must not be left out.
      const possiblePut = this.#possiblePuts.get(key);
      if (possiblePut === undefined || possiblePut.index <= (sureWrite?.index ?? 0n)) continue;
      const known = keys.get(key);
      if (known?.isDeletedInLog) keys.set(key, { ...addDoubt(known, 'outdated'), isDeletedInLog: false });
      else if (!known?.exists && write.outcome === 'unknown' && this.#mayBeLost(possiblePut.index, known))
        put(key, possiblePut, 'deleted');
    }
    return revision;
  }

  #cannotFail({ header, operation }: EtcdRequest): boolean {
    if (operation.type === 'other') return false;
    const isPermitted = this.#permissions?.contents.isEnabled
      ? this.#permissions.findRefusal(operation, header, this.#knownKeys) === undefined
      : ['', 'root'].includes(header.user);
    return (
      isPermitted &&
      listSteps(operation).every((step) => {
        if (step.type === 'transaction') return step.compare.length === 0 && step.failure.length === 0;
        if (step.type !== 'put') return step.type === 'delete';
        return !step.keepsValue && !step.keepsLease && (step.lease === 0n || this.#keys.hasLease(step.lease) === true);
      })
    );
  }

  #addSteps({ operation }: EtcdRequest, isSure: boolean, write: Omit<Write, 'outcome'>): void {
    for (const step of listSteps(operation)) {
      if (step.type === 'delete' && isSure)
        for (const key of this.#knownKeys.listKeysInRange(step))
          this.#sureWrites.set(key, { ...write, outcome: 'delete' });
      if (step.type !== 'put') continue;
      const { key, lease } = step;
      const valueCrc = crc32(step.value) | 0;
      const put: Write = { ...write, outcome: 'put', valueCrc, lease };
      if (!step.keepsValue) this.#possiblePuts.set(key, put);
      if (isSure) {
        this.#sureWrites.set(key, put);
        this.#knownKeys.put(key, EMPTY_BYTES, lease, 0);
      } else if (valueCrc === this.#verdicts.keys.get(key)?.record.valueCrc) this.#sureWrites.delete(key);
    }
  }

  /** Whether a record can be newer than an entry. Nothing orders the two if both follow the last anchor. */
  #mayPrecede(index: bigint, { record }: KeyVerdict): boolean {
    const last = this.#anchors.at(-1);
    return last !== undefined && index > last.index && getRevision(record.position) > last.revision;
  }

  /** Whether an entry can have made a revision that is lost, and that follows what is known about its key. */
  #mayBeLost(index: bigint, known: KeyVerdict | undefined): boolean {
    const earlier = this.#anchors[findFirstPosition(this.#anchors, (anchor) => anchor.index > index) - 1];
    const later = this.#anchors[findFirstPosition(this.#anchors, (anchor) => anchor.index >= index)];
    if (later === undefined) return this.#isLogNewest || known === undefined;
    const start = toPosition(Math.max(earlier?.revision ?? 0, getRevision(known?.exposedFrom ?? 0n)));
    return hasGap(this.#verdicts.holes, start, toPosition(later.revision + 1));
  }
}
