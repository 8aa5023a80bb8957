// Finds the deletions in the history of an etcd, each with the value from before it began. A position counts the
// replayed entries, because revisions that only a database has have no index. A container is a namespace or a
// CustomResourceDefinition: deleting it deletes the objects in it.

import { toBytes } from '../../../lib/bytes.ts';
import { LogTimes } from '../../log/foreign/log-times.ts';
import type { ReplayedEntry, ReplayReadOptions, ReplaySource } from '../../log/replay/log-replay.ts';
import type { Decrypt, ForeignChange, ForeignEffect } from '../../model/foreign-replay.ts';
import type { KeyStateItem } from '../../model/key-state.ts';
import { decodeEtcdRequest } from '../format/request.ts';
import { decodeObjectMetadata } from '../kubernetes/find-writer.ts';
import { isContainer, isTransientKey, type ObjectKey, parseObjectKey } from './object-key.ts';

export interface Deletion {
  readonly key: string;
  readonly object: ObjectKey | undefined;
  /** The value before the deletion of the key or of its container began. Undefined if unknown or not requested. */
  readonly value: Uint8Array | undefined;
  /** The bytes that etcd stored, if `value` has been decrypted. */
  readonly ciphertext?: Uint8Array | undefined;
  /** The last known value. Controllers keep writing to an object that is terminating. */
  readonly lastValue: Uint8Array | undefined;
  readonly isValueKnown: boolean;
  /** Whether changes to `value` may be missing from the history. */
  readonly isPossiblyOutdated: boolean;
  /** Each put of the key is only assumed to have succeeded, and no condition shows that it existed. */
  readonly mayNeverHaveExisted: boolean;
  /** The deletion began between these positions, which differ in a gap. A terminating object records the time. */
  readonly start: { readonly earliest: number; readonly latest: number; readonly timeMs?: number };
  /** The position at which the key was gone. Infinite for an object that is still terminating. */
  readonly end: number;
  readonly isLeaseExpiry: boolean;
  /** The deletion of a namespace or CustomResourceDefinition that caused this one. */
  container?: Deletion | undefined;
}

export interface DeletionHistory {
  /** In the order in which the keys were removed. */
  readonly deletions: readonly Deletion[];
  /**
   * The keys that exist at the end and are not terminating, with their values if these were requested. A key that was
   * neither deleted nor requested may be missing.
   */
  readonly existing: ReadonlyMap<string, { readonly value: Uint8Array | undefined }>;
  readonly times: LogTimes;
  /** A sentence on how complete the history is. Undefined if it has every change. */
  readonly note: string | undefined;
}

interface Version {
  readonly value: Uint8Array | undefined;
  readonly ciphertext: Uint8Array | undefined;
  readonly uid: string | undefined;
  readonly revision: number | undefined;
  /** The position since which unknown changes may have replaced this version. */
  uncertainSince?: number | undefined;
  /** Whether only puts that are assumed to have succeeded show that the key exists. */
  readonly isAssumed: boolean;
  /** Set once the object or its container is terminating: the version before that, if it is known. */
  readonly intact?: Version | undefined;
  /** Set once the object itself is terminating. */
  readonly start?: Deletion['start'] | undefined;
}

/** One entry of a log, or one revision of a database. */
interface HistoryStep extends Pick<ForeignEffect, 'revision' | 'time'> {
  readonly changes: readonly KeyChange[];
  readonly isLeaseExpiry: boolean;
  readonly followsGap?: boolean | undefined;
  /** All keys before this step. */
  readonly restored?: readonly KeyStateItem[] | undefined;
}

export type KeyChange = Pick<
  ForeignChange,
  'key' | 'before' | 'after' | 'revisionBefore' | 'isOutcomeUnknown' | 'assumption' | 'isInDeletedRange'
>;

/** Finds the deletions, with the values of the keys that `needsValue` selects. */
export type DeletionReader = (needsValue: (key: string) => boolean) => Promise<DeletionHistory>;

export interface DeletionOptions extends ReplayReadOptions {
  readonly decrypt?: Decrypt | undefined;
}

/** Replays the history once. Only the value of an object shows that it is terminating. */
export async function readDeletions(
  source: ReplaySource,
  needsValue: (key: string) => boolean,
  { decrypt, ...options }: DeletionOptions = {},
): Promise<DeletionHistory> {
  const request = { needsRestoredItems: true, includesSavedRevisions: true, includesAllKeys: true };
  const replay = await source.replay({ ...options, ...request, goal: 'changes', needsValue });
  const tracker = new DeletionTracker(needsValue, decrypt);
  for await (const batch of replay.batches)
    for (const entry of batch) tracker.add(toStep(entry as ReplayedEntry<ForeignEffect>));
  const { note, startIndex, indexesAfterGaps } = replay.gaps;
  const hasGaps = startIndex > 0n || indexesAfterGaps.length > 0;
  return {
    ...tracker.finish(),
    note: note || (hasGaps ? 'The log is incomplete, so some deletions may be missing.' : undefined),
  };
}

function toStep({ frame, effect, restored, followsGap }: ReplayedEntry<ForeignEffect>): HistoryStep {
  const { changes, revision, time } = effect;
  // The only request that deletes keys without naming them is the revocation of a lease.
  // A database, whose entries have no term, does not record the request: a key with a lease may have expired.
  const isLeaseExpiry =
    changes[0]?.after === null &&
    (frame.term === 0n
      ? changes.every(({ hadLease }) => hadLease)
      : decodeEtcdRequest(frame.command)?.operation.type === 'other');
  return { changes, revision, time, isLeaseExpiry, restored, followsGap };
}

export class DeletionTracker {
  readonly #keepsValue: (key: string) => boolean;
  readonly #decrypt: Decrypt | undefined;
  readonly #versions = new Map<string, Version>();
  readonly #deletions: Deletion[] = [];
  readonly #times = new LogTimes();
  #position = 0;
  #hasSeenTerminating = false;

  constructor(keepsValue: (key: string) => boolean, decrypt?: Decrypt) {
    this.#keepsValue = keepsValue;
    this.#decrypt = decrypt;
  }

  add({ changes, revision, time, isLeaseExpiry, restored, followsGap }: HistoryStep): void {
    if (followsGap === true) for (const version of this.#versions.values()) version.uncertainSince ??= this.#position;
    if (restored !== undefined) this.#loadState(restored);
    this.#position++;
    if (time !== undefined) this.#times.addHint(BigInt(this.#position), time);
    for (const change of changes) if (!change.isInDeletedRange) this.#apply(change, revision, isLeaseExpiry);
    for (const change of changes)
      if (change.isInDeletedRange)
        for (const key of this.#versions.keys())
          if (change.isInDeletedRange(key)) this.#apply({ ...change, key }, revision, false);
  }

  finish(): Omit<DeletionHistory, 'note'> {
    const terminating = [...this.#versions].filter(([key, { start }]) => start || this.#isInTerminatingContainer(key));
    for (const [key] of terminating) this.#remove(key, { end: Number.POSITIVE_INFINITY });
    const containers = new Map<string, Deletion[]>();
    for (const deletion of this.#deletions.filter(({ object }) => isContainer(object)))
      containers.set(deletion.key, [...(containers.get(deletion.key) ?? []), deletion]);
    for (const deletion of this.#deletions) {
      const { latest } = deletion.start;
      const candidates = deletion.object?.containerKeys.flatMap((key) => containers.get(key) ?? []);
      deletion.container = candidates?.find(({ start, end }) => start.earliest <= latest && latest <= end);
    }
    return { deletions: this.#deletions, existing: this.#versions, times: this.#times };
  }

  #loadState(items: readonly KeyStateItem[]): void {
    this.#position++;
    const keys = new Set(items.map(({ key }) => key));
    for (const [key, { uncertainSince = this.#position, isAssumed }] of this.#versions)
      if (!keys.has(key)) this.#remove(key, { earliest: uncertainSince, mayNeverHaveExisted: isAssumed });
    for (const { key, value, revision } of items) {
      const version = this.#versions.get(key);
      if (revision !== undefined && version?.revision === revision) version.uncertainSince = undefined;
      else this.#put(key, toBytes(value), revision);
    }
  }

  #apply(change: KeyChange, revision: number | undefined, isLeaseExpiry: boolean): void {
    const { key, before, after, revisionBefore, isOutcomeUnknown, assumption } = change;
    if (before !== null && !this.#versions.has(key)) this.#put(key, before, revisionBefore);
    const previous = this.#versions.get(key);
    // Kubernetes makes each write depend on the key's revision, which shows whether the known version was the last.
    if (previous !== undefined && revisionBefore !== undefined) {
      const isLast = previous.revision === undefined ? before !== null : previous.revision === revisionBefore;
      previous.uncertainSince = isLast ? undefined : (previous.uncertainSince ?? this.#position);
    }
    if (isOutcomeUnknown === true) {
      if (previous !== undefined) previous.uncertainSince ??= this.#position;
    } else if (after !== null) this.#put(key, after, revision, assumption === undefined ? undefined : this.#position);
    // Without a known version or a condition, nothing shows that the key existed.
    else if (previous !== undefined || revisionBefore !== undefined)
      this.#remove(key, { isLeaseExpiry, mayNeverHaveExisted: revisionBefore === undefined && previous?.isAssumed });
  }

  #put(key: string, bytes: Uint8Array, revision: number | undefined, uncertainSince?: number): void {
    if (isTransientKey(key)) return;
    const value = this.#keepsValue(key) ? (this.#decrypt?.(key, bytes) ?? bytes) : undefined;
    const ciphertext = value === undefined || value === bytes ? undefined : bytes;
    const { uid, deletedAt = 0 } = (value && decodeObjectMetadata(value)) ?? {};
    // In a gap, another object may have taken the key.
    const previous = this.#versions.get(key)?.uid === uid ? this.#versions.get(key) : undefined;
    const timeMs = 1000 * deletedAt;
    const start = timeMs > 0 ? (previous?.start ?? this.#locateStart(previous, timeMs)) : undefined;
    this.#hasSeenTerminating ||= start !== undefined;
    const intact = start || this.#isInTerminatingContainer(key) ? (previous?.intact ?? previous) : undefined;
    const isAssumed = uncertainSince !== undefined && this.#versions.get(key)?.isAssumed !== false;
    this.#versions.set(key, { value, ciphertext, uid, revision, uncertainSince, isAssumed, intact, start });
  }

  /** Without the previous version, the write that began the deletion may be an earlier one than this. */
  #locateStart(previous: Version | undefined, timeMs: number): Deletion['start'] {
    const latest = this.#position;
    const lastKnown = previous === undefined ? 0 : (previous.uncertainSince ?? latest);
    const lastBefore = lastKnown < latest ? Number(this.#times.findIndexRange(timeMs, timeMs).from) - 1 : 0;
    return { earliest: Math.max(lastKnown, lastBefore), latest, timeMs };
  }

  #remove(
    key: string,
    { earliest = this.#position, end = this.#position, isLeaseExpiry = false, mayNeverHaveExisted = false },
  ): void {
    if (isTransientKey(key)) return;
    const last = this.#versions.get(key);
    const version = last?.intact ?? last;
    this.#versions.delete(key);
    this.#deletions.push({
      key,
      object: parseObjectKey(key),
      value: version?.value,
      ciphertext: version?.ciphertext,
      lastValue: last?.value,
      isValueKnown: version !== undefined,
      isPossiblyOutdated: version?.uncertainSince !== undefined,
      mayNeverHaveExisted,
      start: last?.start ?? { earliest, latest: this.#position },
      end,
      isLeaseExpiry,
    });
  }

  #isInTerminatingContainer(key: string): boolean {
    if (!this.#hasSeenTerminating) return false;
    return parseObjectKey(key)?.containerKeys.some((each) => this.#versions.get(each)?.start !== undefined) === true;
  }
}
