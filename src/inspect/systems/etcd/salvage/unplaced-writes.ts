// Uses entries that cannot be replayed exactly. Their revisions are unknown, and a transaction among them may have
// failed. So they never make a key certain: they supply values that are probably newer, and name keys that are in doubt.

import { EMPTY_BYTES } from '../../../../lib/bytes.ts';
import { countWhile } from '../../../../lib/math.ts';
import { crc32 } from '../../../../logfmt/crc.ts';
import type { Anchor } from '../../../etcd/history/log-run.ts';
import type { LogEntry } from '../../foreign-entry.ts';
import { KeyStore, type StoreChange, UNKNOWN_VALUE } from '../replay/key-store.ts';
import { PartialKeyStore } from '../replay/partial-store.ts';
import { EtcdReplay } from '../replay/replay.ts';
import { type BinaryKey, decodeEtcdRequest, listSteps } from '../request.ts';
import { addDoubt, type KeyVerdict, type RecordCopy, type SourceFile, type Verdicts } from './evidence.ts';
import { getRevision, hasGap, toPosition } from './positions.ts';

/** The last write of a key in the log. */
interface Write extends Pick<RecordCopy, 'file' | 'offset' | 'bytes' | 'lease'> {
  readonly index: bigint;
  readonly outcome: 'put' | 'delete' | 'unknown';
  readonly valueCrc: number;
  /** The revision that the request expected the key to have. */
  readonly expectedRevision?: number | undefined;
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
  /** The keys of the verdicts by name and lease, so that a deletion need not look at all of them. */
  readonly #knownKeys = new KeyStore();
  readonly #verdicts: Verdicts;
  readonly #anchors: readonly Anchor[];
  readonly #isLogNewest: boolean;

  /** `anchors` are ordered. `isLogNewest` means that no database has applied a later entry than the log has. */
  constructor(verdicts: Verdicts, anchors: readonly Anchor[], isLogNewest: boolean) {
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
    const { changes, revokedLease } = this.#replay.apply(request);
    const write = { index, file, offset, bytes: foreign?.recordBytes ?? 0, lease: 0n, valueCrc: 0 };
    const addDeletes = (keys: readonly BinaryKey[]) => {
      if (this.#mayBeLost(index, undefined))
        for (const key of keys) this.#writes.set(key, { ...write, outcome: 'delete' });
    };
    for (const { key, after, isUnknown, coversKey, revisionBefore: expectedRevision } of changes) {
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
        expectedRevision,
      });
    }
    if (revokedLease) addDeletes(this.#knownKeys.listLeaseKeys(revokedLease).filter((key) => !this.#writes.has(key)));
  }

  /** Changes the verdicts. A value from the log gets `nextRevision` or a later one. Returns the next unused revision. */
  finish(nextRevision: number): number {
    const { keys } = this.#verdicts;
    let revision = nextRevision;
    for (const [key, { index, outcome, expectedRevision = Infinity, ...value }] of this.#writes) {
      const known = keys.get(key);
      if (!this.#mayBeLost(index, known)) continue;
      if (outcome !== 'put') {
        if (known?.exists) keys.set(key, addDoubt(known, outcome === 'delete' ? 'deleted' : 'outdated'));
        continue;
      }
      const old = known?.exists ? known.record : undefined;
      const hasFailed = old !== undefined && expectedRevision < getRevision(old.position);
      if (old?.valueCrc === value.valueCrc || (hasFailed && known?.doubts.length === 0)) continue;
      const { createRevision = revision, version = 0 } = old ?? {};
      const numbers = { position: toPosition(revision++), createRevision, version: version + 1 };
      const record = {
        ...value,
        ...numbers,
        key,
        isDelete: false,
        quality: 'checksummed',
        stretch: undefined,
      } as const;
      keys.set(key, { record, exists: true, doubts: ['unconfirmed'], exposedFrom: known?.exposedFrom ?? 0n });
    }
    return revision;
  }

  /** Whether an entry can have made a revision that is lost, and that follows what is known about its key. */
  #mayBeLost(index: bigint, known: KeyVerdict | undefined): boolean {
    const earlier = this.#anchors[countWhile(this.#anchors, (anchor) => anchor.index <= index) - 1];
    const later = this.#anchors[countWhile(this.#anchors, (anchor) => anchor.index < index)];
    if (later === undefined) return this.#isLogNewest || known === undefined;
    const start = toPosition(Math.max(earlier?.revision ?? 0, getRevision(known?.exposedFrom ?? 0n)));
    return hasGap(this.#verdicts.holes, start, toPosition(later.revision + 1));
  }
}
