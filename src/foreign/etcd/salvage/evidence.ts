// Decides what the remains of etcd's files prove about each key (docs/internals/decisions/0027-salvage.md).
//
// Within one history, a record never changes. etcd appends records, and a compaction removes those that a later one
// has replaced, and deletions. So any leaf, even a freed one, has every record in its span that still matters, and a
// record that one leaf spans but lacks has been compacted away.
// What a freed leaf cannot show is whether its keys were deleted later.

import type { BinaryKey } from '../../../inspect/model/binary-key.ts';
import { findFirstPosition } from '../../../lib/binary-search.ts';
import { compareBigInts } from '../../../lib/math.ts';
import { findGaps, getRevision, hasGap, type Position, type Span, toPosition } from './positions.ts';

/** Consecutive records: a leaf page, the part of one between damaged records, or all that a replay has made. */
export interface Stretch {
  start: Position;
  end: Position;
  /** A tree shows that no other record up to this revision, intact or lost, has one of its keys. */
  uniqueThrough: number;
  /** A tree shows that no compaction up to this revision has hidden a deletion of one of its keys. */
  liveThrough: number;
}

/** How far the bytes of a value can be trusted, worst first. */
const QUALITIES = ['unreadable', 'suspect', 'plain', 'checksummed'] as const;

/** One copy of a change. The value stays in its file. */
export interface RecordCopy {
  readonly position: Position;
  readonly key: BinaryKey;
  readonly isDelete: boolean;
  readonly createRevision: number;
  readonly version: number;
  readonly lease: bigint;
  readonly valueCrc: number;
  readonly quality: (typeof QUALITIES)[number];
  /** `offset` and `bytes` locate the value or, in a log, the entry that has it. */
  readonly file: SourceFile;
  readonly offset: number;
  readonly bytes: number;
  readonly stretch: Stretch | undefined;
}

export interface SourceFile {
  readonly path: string;
  readonly name: string;
  readonly isLog: boolean;
  /** Whether it is a backup that has changed since it was saved. Any of its values may be the damaged one. */
  readonly hasWrongHash?: boolean;
}

/** What one database, backup or replay contributes. */
export interface Evidence {
  /** In the order of their positions. */
  readonly copies: readonly RecordCopy[];
  readonly stretches: readonly Stretch[];
  /** Its stretches may lack changes up to this revision, because of compactions. */
  readonly compactedThrough: number;
  readonly lastRevision: number;
}

export type Doubt = 'deleted' | 'outdated' | 'unconfirmed';

export interface KeyVerdict {
  /** The last readable change of the key. If it has none, the last unreadable one. */
  readonly record: RecordCopy;
  /** False if the key is deleted. */
  readonly exists: boolean;
  readonly doubts: readonly Doubt[];
  /** A lost change from this position on may have been one of this key. */
  readonly exposedFrom: Position;
  /** Whether an entry of unknown revision deletes it. It is then reported, but left out. */
  readonly isDeletedInLog?: boolean;
  readonly isInSeveralFiles?: boolean;
  /** Whether a copy of the change looks intact, but differs from `record`. */
  readonly hasWrongCopy?: boolean;
}

export interface Verdicts {
  readonly revision: number;
  readonly keys: Map<BinaryKey, KeyVerdict>;
  /** The spans whose records are lost. */
  readonly holes: readonly Span[];
}

const NO_DOUBTS: readonly Doubt[] = [];

/** Judges each key as of `revision`. Evidence that was compacted later than that says nothing about it. */
export function judgeKeys(allEvidence: readonly Evidence[], revision: number): Verdicts {
  const evidence = allEvidence.filter(({ compactedThrough }) => compactedThrough <= revision);
  const judge = new Judge(evidence, revision);
  const keys = new Map<BinaryKey, KeyVerdict>();
  const copies = mergeCopies(evidence);
  const keysWithUnreadableChange = new Set<BinaryKey>();
  for (let end = findFirstPosition(copies, ({ position }) => getRevision(position) > revision); end > 0;) {
    let start = end - 1;
    while (copies[start - 1]?.position === copies[start]?.position) start--;
    const group = copies.slice(start, end);
    end = start;
    const record = chooseCopy(group);
    const later = keys.get(record.key);
    if (later !== undefined && !keysWithUnreadableChange.has(record.key)) continue;
    const verdict = judge.judgeRecord(record, group);
    if (later === undefined) {
      keys.set(record.key, verdict);
      if (verdict.exists && record.quality === 'unreadable') keysWithUnreadableChange.add(record.key);
    } else if (record.quality !== 'unreadable' && !record.isDelete) {
      // An older value is better than none.
      keys.set(record.key, addDoubt({ ...later, record }, 'outdated'));
      keysWithUnreadableChange.delete(record.key);
    }
  }
  return { revision, keys, holes: judge.holes };
}

export function addDoubt(verdict: KeyVerdict, doubt: Doubt): KeyVerdict {
  return verdict.doubts.includes(doubt) ? verdict : { ...verdict, doubts: [...verdict.doubts, doubt].sort() };
}

export function mergeCopies(evidence: readonly Pick<Evidence, 'copies'>[]): readonly RecordCopy[] {
  return evidence.flatMap(({ copies }) => copies).sort((a, b) => compareBigInts(a.position, b.position));
}

export function listCopiesAt(copies: readonly RecordCopy[], position: Position): readonly RecordCopy[] {
  const start = findFirstPosition(copies, (copy) => copy.position >= position);
  let end = start;
  while (copies[end]?.position === position) end++;
  return copies.slice(start, end);
}

export function isSound({ quality }: RecordCopy): boolean {
  return quality === 'plain' || quality === 'checksummed';
}

export function isSameChange(a: RecordCopy, b: RecordCopy): boolean {
  const hasSameVersion = a.createRevision === b.createRevision && a.version === b.version;
  return (
    a.key === b.key && a.isDelete === b.isDelete && a.valueCrc === b.valueCrc && a.lease === b.lease && hasSameVersion
  );
}

/** Chooses the copy of the best quality and, among those, one of the majority. A damaged backup loses a tie. */
function chooseCopy(group: readonly RecordCopy[]): RecordCopy {
  const countAgreeing = (copy: RecordCopy) =>
    group.filter((other) => other.quality === copy.quality && isSameChange(copy, other)).length;
  const rank = (copy: RecordCopy) =>
    QUALITIES.indexOf(copy.quality) * group.length + countAgreeing(copy) - (copy.file.hasWrongHash ? 0.5 : 0);
  return group.reduce((best, copy) => (rank(copy) > rank(best) ? copy : best));
}

class Judge {
  readonly holes: readonly Span[];
  /** The spans in which some changes are unknown, because they are lost or were compacted away. */
  readonly #blindSpans: readonly Span[];
  readonly #compactionEnd: Position;
  readonly #starts: readonly Position[];
  readonly #ends: readonly Position[];

  constructor(evidence: readonly Evidence[], revision: number) {
    const stretches = evidence.flatMap((each) => each.stretches);
    const uncompacted = evidence.flatMap((each) => {
      const start = toPosition(each.compactedThrough + 1);
      return each.stretches.flatMap((span) =>
        span.end <= start ? [] : span.start < start ? { ...span, start } : span,
      );
    });
    this.holes = findGaps(stretches, toPosition(revision + 1));
    this.#blindSpans = findGaps(uncompacted, toPosition(revision + 1));
    this.#compactionEnd = toPosition(Math.max(0, ...evidence.map((each) => each.compactedThrough)) + 1);
    this.#starts = stretches.map(({ start }) => start).sort(compareBigInts);
    this.#ends = stretches.map(({ end }) => end).sort(compareBigInts);
  }

  /** `record` is the last known change of its key, and `group` has all of its copies. */
  judgeRecord(record: RecordCopy, group: readonly RecordCopy[]): KeyVerdict {
    // etcd changes a key only once in a revision.
    let uniqueThrough = getRevision(record.position);
    let liveThrough = uniqueThrough;
    for (const { stretch } of group) {
      uniqueThrough = Math.max(uniqueThrough, stretch?.uniqueThrough ?? 0);
      liveThrough = Math.max(liveThrough, stretch?.liveThrough ?? 0);
    }
    const exposedFrom = toPosition(uniqueThrough + 1);
    const gone = { record, exists: false, doubts: NO_DOUBTS, exposedFrom };
    if (record.isDelete) return gone;
    const liveEnd = toPosition(liveThrough + 1);
    const mayBeReplaced = hasGap(this.holes, liveEnd, this.#compactionEnd);
    const mayBeDeleted = hasGap(this.#blindSpans, liveEnd, this.#compactionEnd);
    const wasCompacted = this.#countStretchesAt(record.position) > group.length;
    if (wasCompacted && mayBeDeleted && !mayBeReplaced) return gone;
    const twins = group.filter((copy) => isSound(copy) && isSameChange(copy, record));
    const soundCount = group.filter(isSound).length;
    const isDisputed = 2 * twins.length <= soundCount || twins.every(({ file }) => file.hasWrongHash);
    const doubts: Doubt[] = [];
    if (mayBeDeleted || wasCompacted) doubts.push('deleted');
    if (mayBeReplaced) doubts.push('outdated');
    if (record.quality === 'suspect' || (record.quality === 'plain' && isDisputed)) doubts.push('unconfirmed');
    const isInSeveralFiles = twins.some(({ file }) => file.path !== record.file.path);
    const [hasWrongCopy, sharedDoubts] = [twins.length < soundCount, doubts.length === 0 ? NO_DOUBTS : doubts];
    return { record, exists: true, doubts: sharedDoubts, exposedFrom, isInSeveralFiles, hasWrongCopy };
  }

  #countStretchesAt(position: Position): number {
    return (
      findFirstPosition(this.#starts, (start) => start > position) -
      findFirstPosition(this.#ends, (end) => end > position)
    );
  }
}
