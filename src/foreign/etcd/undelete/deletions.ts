// Finds the deletions in the history of an etcd, each with the value from before it began. A position counts the
// replayed entries, because revisions that only a database has have no index. A container is a namespace or a
// CustomResourceDefinition: deleting it deletes the objects in it.

import { LogTimes } from '../../../inspect/log/foreign/log-times.ts';
import type { ReplayedEntry, ReplayReadOptions, ReplaySource } from '../../../inspect/log/replay/log-replay.ts';
import type { LogEntry } from '../../../inspect/model/foreign-entry.ts';
import type { Decrypt, ForeignChange, ForeignEffect } from '../../../inspect/model/foreign-replay.ts';
import type { KeyStateItem } from '../../../inspect/model/key-state.ts';
import { areBytesEqual, toBytes } from '../../../lib/bytes.ts';
import { decodeObjectMetadata, isTerminatingObject } from '../../kubernetes/find-writer.ts';
import { findRoot, RootFinder } from '../../kubernetes/key-roots.ts';
import { decodeEtcdRequest, EMPTY_KEY } from '../format/request.ts';
import { decodeKeyText, EtcdRecord } from '../store/effects.ts';
import { type DatabaseEnd, type GuardedWrite, GuardedWrites } from './guarded-writes.ts';
import { isContainer, isTransientKey, type ObjectKey, parseObjectKey } from './object-key.ts';
import { containsRange, type DeletedRange, decodeUnknownRanges, type RequestedRange } from './ranges.ts';

/** How many deleted ranges a later one is compared with. */
const EMPTIED_RANGES_MAX = 1_000;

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
  /** The revision of the last version, if the request that deleted it shows that. */
  readonly lastRevision?: number | undefined;
  /** Set if `value` is from a free page: which version it is. */
  readonly freePage?: 'last' | 'older' | 'unconfirmed';
  /** Whether changes to `value` may be missing from the history. */
  readonly isPossiblyOutdated: boolean;
  /** No put of the key is known to have succeeded, and no condition shows that it existed. */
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
  /** The deletes of ranges that may have removed keys which the history does not name. */
  readonly ranges: readonly { readonly position: number; readonly hasKey: (key: string) => boolean }[];
  /** The delete requests whose keys, or whose outcome, the history does not show in full. */
  readonly unknownRanges: readonly DeletedRange[];
  /** The key prefixes of API servers. */
  readonly roots: readonly string[];
  readonly times: LogTimes;
  /** A sentence on how complete the history is. Undefined if it has every change. */
  readonly note: string | undefined;
}

export interface TrackerOptions {
  readonly decrypt?: Decrypt | undefined;
  /** Only for a database that this log has written. */
  readonly databaseEnd?: DatabaseEnd | undefined;
  readonly finder?: RootFinder;
}

interface Version {
  readonly value: Uint8Array | undefined;
  readonly storedValue: Uint8Array | undefined;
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
  /** Set for a conditional write whose outcome the replay may have had to guess. */
  readonly write?: GuardedWrite | undefined;
  readonly unknownRanges?: readonly RequestedRange[];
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

/** Replays the history once. */
export async function readDeletions(
  source: ReplaySource,
  needsValue: (key: string) => boolean,
  { decrypt, ...options }: ReplayReadOptions & TrackerOptions = {},
): Promise<DeletionHistory> {
  const request = { needsRestoredItems: true, includesSavedRevisions: true, includesAllKeys: true };
  const tracker = new DeletionTracker(needsValue, { ...options, decrypt });
  const replay = await source.replay({ ...options, ...request, goal: 'changes', needsValue: tracker.screenValue });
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
  const write = revision === undefined && changes.length === 1 ? decodeGuardedWrite(frame) : undefined;
  const unknownRanges = decodeUnknownRanges(frame.command, changes);
  return { changes, revision, time, isLeaseExpiry, write, unknownRanges, restored, followsGap };
}

/** Returns undefined unless the request has the form that an API server sends. */
function decodeGuardedWrite({ index, command }: LogEntry): GuardedWrite | undefined {
  const request = decodeEtcdRequest(command)?.operation;
  if (request?.type !== 'transaction' || request.failure.some(({ type }) => type !== 'range')) return undefined;
  const [[condition, ...otherConditions], [step]] = [request.compare, request.success];
  if (condition?.target !== 'modRevision' || condition.operator !== '=' || otherConditions.length > 0) return undefined;
  const isDelete = step?.type === 'delete' && step.end === EMPTY_KEY;
  // A key with a lease can vanish without a request that names it.
  if (!(isDelete || (step?.type === 'put' && step.lease === 0n)) || step.key !== condition.key) return undefined;
  return { index, expectedRevision: Number(condition.value), isDelete };
}

export class DeletionTracker {
  readonly #keepsValue: (key: string) => boolean;
  readonly #decrypt: Decrypt | undefined;
  readonly #finder: RootFinder;
  readonly #writes: GuardedWrites;
  readonly #versions = new Map<string, Version>();
  readonly #deletions = new Set<Omit<Deletion, 'object'>>();
  /** The last deletion of each key since the last gap. */
  readonly #recentDeletions = new Map<string, Omit<Deletion, 'object'>>();
  readonly #ranges: DeletionHistory['ranges'][number][] = [];
  readonly #unknownRanges: DeletedRange[] = [];
  /** The ranges that were emptied since the last gap, so that all their later keys are known. */
  #emptiedRanges: readonly RequestedRange[] = [];
  readonly #times = new LogTimes();
  #position = 0;
  #hasSeenTerminating = false;

  constructor(keepsValue: (key: string) => boolean, { decrypt, databaseEnd, finder }: TrackerOptions = {}) {
    this.#keepsValue = keepsValue;
    this.#decrypt = decrypt;
    this.#finder = finder ?? new RootFinder();
    this.#writes = new GuardedWrites(databaseEnd);
  }

  /** Learns the roots from a value, and returns whether `add` needs it: only it shows that an object is terminating. */
  readonly screenValue = (key: string, stored?: Uint8Array): boolean => {
    if (stored === undefined) return this.#keepsValue(key);
    const value = this.#decrypt?.(key, stored) ?? stored;
    this.#finder.observe(key, value);
    return this.#keepsValue(key) || (isTerminatingObject(value) && findRoot(key, this.#finder.roots) !== undefined);
  };

  add(step: HistoryStep): void {
    const { changes, time, write, restored, followsGap } = step;
    if (followsGap === true) for (const version of this.#versions.values()) version.uncertainSince ??= this.#position;
    if (restored !== undefined) this.#loadState(restored);
    if (followsGap === true || restored !== undefined) {
      this.#writes.forget();
      this.#recentDeletions.clear();
      this.#emptiedRanges = [];
    }
    this.#position++;
    if (time !== undefined) this.#times.addHint(BigInt(this.#position), time);
    for (const change of changes) {
      // Other clients may compare a revision that they have never read.
      if (write && findRoot(change.key, this.#finder.roots) !== undefined) this.#applyGuarded(change, write);
      else if (!change.isInDeletedRange) this.#apply(change, step);
    }
    for (const change of changes) {
      const hasKey = change.isInDeletedRange;
      if (hasKey === undefined) continue;
      for (const key of this.#versions.keys()) if (hasKey(key)) this.#apply({ ...change, key }, step);
      this.#ranges.push({ position: this.#position, hasKey });
    }
    for (const range of step.unknownRanges ?? []) {
      if (!range.isConditional && this.#emptiedRanges.some((each) => containsRange(each, range))) continue;
      this.#unknownRanges.push({ ...range, position: this.#position });
      if (!range.isConditional) this.#emptiedRanges = [...this.#emptiedRanges, range].slice(-EMPTIED_RANGES_MAX);
    }
  }

  finish(): Omit<DeletionHistory, 'note'> {
    const terminating = [...this.#versions].filter(([key, { start }]) => start || this.#isInTerminatingContainer(key));
    for (const [key] of terminating) this.#remove(key, { end: Number.POSITIVE_INFINITY });
    const { roots } = this.#finder;
    const deletions = [...this.#deletions]
      .filter(({ key }) => !isTransientKey(key, roots))
      .map((each): Deletion => ({ ...each, object: parseObjectKey(each.key, roots) }));
    const containers = new Map<string, Deletion[]>();
    for (const deletion of deletions.filter(({ object }) => isContainer(object)))
      containers.getOrInsert(deletion.key, []).push(deletion);
    for (const deletion of deletions) {
      const { latest } = deletion.start;
      const candidates = deletion.object?.containerKeys.flatMap((key) => containers.get(key) ?? []);
      deletion.container = candidates?.find(({ start, end }) => start.earliest <= latest && latest <= end);
    }
    const lastDeletions = new Map(deletions.map((each) => [each.key, each]));
    // A later state can show that a key is gone, and then it has a deletion of its own.
    const unknownRanges = this.#unknownRanges.filter(({ key, end, position }) => {
      const deletion = end === EMPTY_KEY ? lastDeletions.get(decodeKeyText(key)) : undefined;
      return deletion === undefined || deletion.end < position;
    });
    return { deletions, existing: this.#versions, ranges: this.#ranges, unknownRanges, roots, times: this.#times };
  }

  #loadState(items: readonly KeyStateItem[]): void {
    this.#position++;
    const keys = new Set(items.map(({ key }) => key));
    for (const [key, { uncertainSince = this.#position, isAssumed }] of this.#versions)
      if (!keys.has(key)) this.#remove(key, { earliest: uncertainSince, mayNeverHaveExisted: isAssumed });
    for (const { key, value, revision, record } of items) {
      const deletion = this.#recentDeletions.get(key);
      // The key is older than its deletion, so etcd rejected that request.
      if (
        deletion?.lastRevision &&
        record instanceof EtcdRecord &&
        record.stored.createRevision <= deletion.lastRevision
      )
        this.#deletions.delete(deletion);
      const [version, bytes] = [this.#versions.get(key), toBytes(value)];
      const hasSameValue = version?.storedValue !== undefined && areBytesEqual(version.storedValue, bytes);
      if (version !== undefined && (hasSameValue || (revision !== undefined && version.revision === revision)))
        this.#versions.set(key, { ...version, revision, uncertainSince: undefined, isAssumed: false });
      else this.#put(key, bytes, revision);
    }
  }

  #applyGuarded({ key, after }: KeyChange, write: GuardedWrite): void {
    const { expectedRevision } = write;
    if (expectedRevision > 0 && expectedRevision < (this.#versions.get(key)?.revision ?? 0)) return;
    const outcome = this.#writes.judge(key, write, () => this.#createUndo(key));
    if (outcome === 'rejected') return;
    const previous = this.#versions.get(key);
    if (previous !== undefined && (outcome === 'certain' || previous.revision === expectedRevision))
      previous.uncertainSince = undefined;
    else if (previous?.revision !== undefined) previous.uncertainSince ??= this.#position;
    if (write.isDelete) this.#remove(key, { lastRevision: expectedRevision });
    else if (after !== null) this.#put(key, after, undefined, outcome === 'certain' ? undefined : this.#position);
  }

  #createUndo(key: string): () => void {
    const [version, position] = [this.#versions.get(key), this.#position];
    return () => {
      const deletion = this.#recentDeletions.get(key);
      if (deletion?.end === position) this.#deletions.delete(deletion);
      if (version === undefined) this.#versions.delete(key);
      else this.#versions.set(key, version);
    };
  }

  #apply(change: KeyChange, { revision, isLeaseExpiry, write }: HistoryStep): void {
    const { key, before, after, revisionBefore, isOutcomeUnknown, assumption } = change;
    this.#writes.forget(key);
    // A delete that directly follows another one changes nothing.
    if (after === null && !this.#versions.has(key) && this.#recentDeletions.has(key) && assumption) return;
    if (before !== null && !this.#versions.has(key)) this.#put(key, before, revisionBefore);
    const previous = this.#versions.get(key);
    // A condition on the key's revision shows whether the known version was the last.
    if (previous !== undefined && revisionBefore !== undefined) {
      const isLast = previous.revision === undefined ? before !== null : previous.revision === revisionBefore;
      previous.uncertainSince = isLast ? undefined : (previous.uncertainSince ?? this.#position);
    }
    if (isOutcomeUnknown === true) {
      if (previous !== undefined) previous.uncertainSince ??= this.#position;
    } else if (after !== null) this.#put(key, after, revision, assumption === undefined ? undefined : this.#position);
    else if (previous !== undefined || revisionBefore !== undefined || assumption !== undefined) {
      const lastRevision = write?.expectedRevision;
      const mayNeverHaveExisted = (lastRevision ?? revisionBefore) === undefined && previous?.isAssumed !== false;
      this.#remove(key, { isLeaseExpiry, mayNeverHaveExisted, lastRevision });
    }
  }

  #put(key: string, bytes: Uint8Array, revision: number | undefined, uncertainSince?: number): void {
    if (isTransientKey(key, this.#finder.roots)) return;
    const storedValue = this.screenValue(key, bytes) ? bytes : undefined;
    const value = storedValue && (this.#decrypt?.(key, storedValue) ?? storedValue);
    const { uid, deletedAt = 0 } = (value && decodeObjectMetadata(value)) ?? {};
    const known = this.#versions.get(key);
    // In a gap, another object may have taken the key.
    const previous = known?.value === undefined || known.uid === uid ? known : undefined;
    const timeMs = 1000 * deletedAt;
    const start = timeMs > 0 ? (previous?.start ?? this.#locateStart(previous, timeMs)) : undefined;
    this.#hasSeenTerminating ||= start !== undefined;
    const intact = start || this.#isInTerminatingContainer(key) ? (previous?.intact ?? previous) : undefined;
    const isAssumed = uncertainSince !== undefined && known?.isAssumed !== false;
    this.#versions.set(key, { value, storedValue, uid, revision, uncertainSince, isAssumed, intact, start });
  }

  /** Without the previous version, the write that began the deletion may be an earlier one than this. */
  #locateStart(previous: Version | undefined, timeMs: number): Deletion['start'] {
    const latest = this.#position;
    const lastKnown = previous === undefined ? 0 : (previous.uncertainSince ?? latest);
    const lastBefore = lastKnown < latest ? Number(this.#times.findIndexRange(timeMs, timeMs).from) - 1 : 0;
    return { earliest: Math.max(lastKnown, lastBefore), latest, timeMs };
  }

  #remove(key: string, { earliest = this.#position, ...details }: Partial<Deletion> & { earliest?: number }): void {
    if (isTransientKey(key, this.#finder.roots)) return;
    const last = this.#versions.get(key);
    const version = last?.intact ?? last;
    this.#versions.delete(key);
    const deletion = {
      key,
      value: version?.value,
      ciphertext: version?.storedValue === version?.value ? undefined : version?.storedValue,
      lastValue: last?.value,
      isValueKnown: version !== undefined,
      isPossiblyOutdated: version?.uncertainSince !== undefined,
      mayNeverHaveExisted: false,
      start: last?.start ?? { earliest, latest: this.#position },
      end: this.#position,
      isLeaseExpiry: false,
      ...details,
    };
    this.#deletions.add(deletion);
    this.#recentDeletions.set(key, deletion);
  }

  #isInTerminatingContainer(key: string): boolean {
    if (!this.#hasSeenTerminating) return false;
    const object = parseObjectKey(key, this.#finder.roots);
    return object?.containerKeys.some((each) => this.#versions.get(each)?.start !== undefined) === true;
  }
}
