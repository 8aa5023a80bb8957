// Uses entries that cannot be replayed exactly. Their revisions are unknown, and a transaction among them may have
// failed. So they never make a key certain: they supply values that are probably newer, and name keys that are in doubt.

import { crc32 } from '../../../../logfmt/crc.ts';
import type { LogEntry } from '../../foreign-entry.ts';
import { type StoreChange, UNKNOWN_VALUE } from '../replay/key-store.ts';
import { PartialKeyStore } from '../replay/partial-store.ts';
import { EtcdReplay } from '../replay/replay.ts';
import { type BinaryKey, decodeEtcdRequest } from '../request.ts';
import { addDoubt, type KeyVerdict, type RecordCopy, type SourceFile, type Verdicts } from './evidence.ts';
import type { Pairing } from './log-survey.ts';
import { countWhile, getRevision, hasGap, type Position, toPosition } from './positions.ts';

/** The last write of a key in the log. */
interface Write extends Pick<RecordCopy, 'file' | 'offset' | 'bytes' | 'lease'> {
  readonly index: bigint;
  readonly outcome: 'put' | 'delete' | 'unknown';
  readonly valueCrc: number;
  /** The revision that the request expected the key to have. */
  readonly expectedRevision: number | undefined;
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
  readonly #verdicts: Verdicts;
  readonly #pairings: readonly Pairing[];
  readonly #isLogNewest: boolean;

  /** `pairings` are ordered. `isLogNewest` means that no database has applied a later entry than the log has. */
  constructor(verdicts: Verdicts, pairings: readonly Pairing[], isLogNewest: boolean) {
    this.#verdicts = verdicts;
    this.#pairings = pairings;
    this.#isLogNewest = isLogNewest;
  }

  add({ index, command, offset, foreign }: LogEntry, file: SourceFile): void {
    const request = decodeEtcdRequest(command);
    const { changes = [], revokedLease } = request === undefined ? {} : this.#replay.apply(request);
    const write = { index, file, offset, bytes: foreign?.recordBytes ?? 0, lease: 0n, valueCrc: 0 };
    for (const { key, after, isUnknown, coversKey, revisionBefore: expectedRevision } of changes) {
      const valueCrc = after && this.#keys.crcs.get(key);
      const outcome = after === undefined && !isUnknown ? 'delete' : valueCrc === undefined ? 'unknown' : 'put';
      if (coversKey !== undefined) this.#addDeletes(write, ({ key: each }) => coversKey(each));
      else
        this.#writes.set(key, {
          ...write,
          outcome,
          valueCrc: valueCrc ?? 0,
          lease: after?.lease ?? 0n,
          expectedRevision,
        });
    }
    if (revokedLease) this.#addDeletes(write, ({ key, lease }) => lease === revokedLease && !this.#writes.has(key));
  }

  /** Changes the verdicts. A value from the log gets `nextRevision` or a later one. Returns the next unused revision. */
  finish(nextRevision: number): number {
    const { keys } = this.#verdicts;
    let revision = nextRevision;
    for (const [key, write] of this.#writes) {
      const known = keys.get(key);
      if (!this.#mayBeLost(write.index, known)) continue;
      if (write.outcome !== 'put') {
        if (known?.exists) keys.set(key, addDoubt(known, write.outcome === 'delete' ? 'deleted' : 'outdated'));
        continue;
      }
      const old = known?.exists ? known.record : undefined;
      const hasFailed = old !== undefined && (write.expectedRevision ?? Infinity) < getRevision(old.position);
      if (old?.valueCrc === write.valueCrc || (hasFailed && known?.doubts.length === 0)) continue;
      const { file, offset, bytes, lease, valueCrc } = write;
      const numbers = {
        position: toPosition(revision),
        createRevision: old?.createRevision ?? revision,
        version: (old?.version ?? 0) + 1,
      };
      const record = {
        key,
        isDelete: false,
        quality: 'checksummed',
        stretch: undefined,
        file,
        offset,
        bytes,
        lease,
        valueCrc,
      } as const;
      keys.set(key, {
        record: { ...record, ...numbers },
        exists: true,
        doubts: ['unconfirmed'],
        exposedFrom: known?.exposedFrom ?? 0n,
      });
      revision++;
    }
    return revision;
  }

  /** Records a deletion of the keys that the log does not name, as that of a range or of a lease does. */
  #addDeletes(write: Omit<Write, 'outcome' | 'expectedRevision'>, isAffected: (record: RecordCopy) => boolean): void {
    if (!this.#mayBeLost(write.index, undefined)) return;
    for (const [key, { exists, record }] of this.#verdicts.keys)
      if (exists && isAffected(record))
        this.#writes.set(key, { ...write, outcome: 'delete', expectedRevision: undefined });
  }

  /** Whether an entry can have made a revision that is lost, and that follows what is known about its key. */
  #mayBeLost(index: bigint, known: KeyVerdict | undefined): boolean {
    const earlier = this.#pairings[countWhile(this.#pairings, (pairing) => pairing.index <= index) - 1];
    const later = this.#pairings[countWhile(this.#pairings, (pairing) => pairing.index < index)];
    if (later === undefined) return this.#isLogNewest || known === undefined;
    const start: Position = toPosition(Math.max(earlier?.revision ?? 0, getRevision(known?.exposedFrom ?? 0n)));
    return hasGap(this.#verdicts.holes, start, toPosition(later.revision + 1));
  }
}
