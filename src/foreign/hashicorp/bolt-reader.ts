import type { ForeignFile, ForeignLogVisitor, ForeignReader } from '../../inspect/model/log-format.ts';
import type { LogMetadata } from '../../inspect/model/metadata.ts';
import { compareBytes, decodeUtf8, EMPTY_BYTES } from '../../lib/bytes.ts';
import type { Position } from '../../logfmt/frame.ts';
import type { ReadSteps } from '../../logfmt/window.ts';
import { type BucketRoot, decodeBucketRoot } from '../containers/bbolt-buckets.ts';
import { findFreeListProblem } from '../containers/bbolt-free-list.ts';
import { type BoltItem, type BoltMeta, type BoltPage, readBoltMeta, readBoltPage } from '../containers/bbolt-pages.ts';
import { decodeMsgpack, isMsgpackMap } from '../containers/msgpack.ts';
import { EntryDecoder } from './entry-decoder.ts';
import { decodeGoTimeMs, decodeMsgpackTimeMs, decodeStableStore, type HashicorpEntry } from './raft-log.ts';

/** How many times in a row reading may restart without progress because the file changed. */
const REREADS_MAX = 200;

/** The depth beyond which a page tree counts as damaged. */
const TREE_DEPTH_MAX = 32;

interface TreeWalk {
  readonly meta: BoltMeta;
  /** The key at which the walk starts. Smaller keys are skipped. */
  readonly startKey: Uint8Array;
  /** Handles a leaf's items. Returns false, which aborts the walk, if a later transaction may have reused the page. */
  readonly onLeaf: (items: readonly BoltItem[]) => ReadSteps<boolean> | boolean;
}

/**
 * Reads the entries of a raft-boltdb file (`raft.db`, a bbolt database), even while its server writes to it.
 *
 * bbolt reuses freed pages, so transaction N + 2 and later ones can overwrite the page tree of transaction N. A log
 * only grows at its end, though, so most pages stay unchanged. The reader therefore continues as long as each entry
 * follows the previous entry. Otherwise, if a later transaction exists, the reader restarts after the last entry read.
 */
export class BoltReader implements ForeignReader {
  // hashicorp/raft does not store its commit index.
  readonly committedThrough = 0n;
  readonly #visitor: ForeignLogVisitor;
  readonly #decoder = new EntryDecoder();
  #lastEntry: Position | undefined;
  /** The bucket `conf`, which hashicorp/raft calls the stable store: the term and the vote. */
  #stableStoreValues: ReadonlyMap<string, Uint8Array> = new Map();
  /** Whether a gap before the next entry is acceptable, as it is at the start and after damage. */
  #isGapAllowed = true;
  #isFreeListDamaged = false;
  #lastUndecodableIndex: bigint | undefined;
  /** Whether there is damage of which it is unknown which entries it affects. */
  #hasUnlocatedDamage = false;
  #fileBytes = 0;
  /** How many more bytes may be read. This budget stops the walk if a damaged tree has a cycle. */
  #readBudgetBytes = 0;
  readonly #reportedDamageOffsets = new Set<number>();
  /** The pages that the current walk has reached. None of them may be on the free list. */
  readonly #usedPageIds = new Set<number>();

  constructor(visitor: ForeignLogVisitor) {
    this.#visitor = visitor;
  }

  get metadata(): LogMetadata {
    return {
      ...this.#decoder.metadata,
      ...decodeStableStore(this.#stableStoreValues, decodeUint64BE),
      freeList: this.#isFreeListDamaged ? 'damaged' : undefined,
      lastDamagedEntry: this.#hasUnlocatedDamage ? undefined : this.#lastUndecodableIndex,
    };
  }

  *read({ fileBytes }: ForeignFile): ReadSteps<void> {
    this.#fileBytes = fileBytes;
    let meta: BoltMeta | undefined;
    for (let rereads = 0; rereads < REREADS_MAX; rereads++) {
      meta = yield* readBoltMeta();
      const lastEntryBefore = this.#lastEntry;
      if (meta !== undefined && (yield* this.#readBuckets(meta))) return yield* this.#checkMetadata(meta);
      if (this.#lastEntry !== lastEntryBefore) rereads = 0;
    }
    const detail =
      meta === undefined ? 'both copies of its metadata are damaged' : 'it changes faster than it can be read';
    this.#visitor.onProblem({ kind: 'not-a-log', offset: 0, length: fileBytes, detail, fatal: meta === undefined });
  }

  *#checkMetadata(meta: BoltMeta): ReadSteps<void> {
    const freeListProblem = yield* findFreeListProblem(meta, this.#usedPageIds);
    // A running server reuses the page of its free list, so only that of the latest transaction counts.
    this.#isFreeListDamaged = freeListProblem !== undefined && (yield* isLatestTransaction(meta));
    if (this.#isFreeListDamaged) this.#reportDamagedPage(meta.freeListPageId ?? 0, meta, freeListProblem?.text);
    if ((yield* readBoltMeta())?.areBothCopiesIntact !== false) return;
    const detail = 'one of the two copies of the metadata is damaged, so the last entries may be missing';
    this.#visitor.onProblem({ kind: 'damaged-page', offset: 0, length: 0, detail, fatal: false });
  }

  /** Reads the buckets `conf` and `logs`. Returns false if a transaction after `meta` forces a restart. */
  *#readBuckets(meta: BoltMeta): ReadSteps<boolean> {
    // The budget is twice the file size, because a page with overflow is read twice: first only to learn its length.
    this.#readBudgetBytes = 2 * this.#fileBytes + meta.pageSize;
    this.#usedPageIds.clear();
    const buckets: BoltItem[] = [];
    const startKey = new Uint8Array(0);
    const createCollector = (into: BoltItem[]) => (items: readonly BoltItem[]) => {
      into.push(...items);
      return true;
    };
    if (!(yield* this.#walkTree(meta.rootPageId, { meta, startKey, onLeaf: createCollector(buckets) }))) return false;
    const confItems: BoltItem[] = [];
    const confBucket = findBucketRoot(buckets, 'conf');
    if (
      confBucket !== undefined &&
      !(yield* this.#walkTree(confBucket, { meta, startKey, onLeaf: createCollector(confItems) }))
    )
      return false;
    if (!(yield* isLatestTransaction(meta))) return false;
    this.#stableStoreValues = new Map(confItems.map((item) => [decodeUtf8(item.key), item.value]));
    const logsBucket = findBucketRoot(buckets, 'logs');
    if (logsBucket === undefined) {
      const detail = 'it has no bucket "logs", so it is not from raft-boltdb';
      // After a damaged page, the bucket may merely be unreachable.
      if (this.#reportedDamageOffsets.size === 0)
        this.#visitor.onProblem({ kind: 'not-a-log', offset: 0, length: this.#fileBytes, detail, fatal: true });
      return true;
    }
    return yield* this.#walkTree(logsBucket, {
      meta,
      startKey: encodeIndexKey(this.#lastEntry?.index ?? 0n),
      onLeaf: (items) => this.#acceptEntries(items, meta),
    });
  }

  /** Walks a page tree in key order. Returns false if a transaction after `walk.meta` forces a restart. */
  *#walkTree(root: BucketRoot, walk: TreeWalk, depth = 0): ReadSteps<boolean> {
    // `root` is a page ID, or the page itself if the bucket is stored inline.
    const page = typeof root === 'number' ? yield* this.#readPage(root, walk.meta, depth) : root;
    switch (page.type) {
      case 'leaf': {
        const result = walk.onLeaf(page.items.filter(({ key }) => compareBytes(key, walk.startKey) >= 0));
        return typeof result === 'boolean' ? result : yield* result;
      }
      case 'branch':
        for (const [i, child] of page.children.entries()) {
          const nextChild = page.children[i + 1];
          const isBeforeStartKey = nextChild !== undefined && compareBytes(nextChild.key, walk.startKey) <= 0;
          if (!isBeforeStartKey && !(yield* this.#walkTree(child.pageId, walk, depth + 1))) return false;
        }
        return true;
      case 'damaged':
        if (!(yield* isLatestTransaction(walk.meta))) return false;
        this.#reportDamagedPage(typeof root === 'number' ? root : 0, walk.meta);
        this.#isGapAllowed = true;
        return true;
    }
  }

  *#readPage(pageId: number, meta: BoltMeta, depth: number): ReadSteps<BoltPage> {
    this.#usedPageIds.add(pageId);
    // Forward each read request by hand, to charge it to the budget.
    const steps = readBoltPage(pageId, meta);
    let step = steps.next();
    while (step.done !== true) {
      this.#readBudgetBytes -= step.value.length;
      if (this.#readBudgetBytes < 0 || depth > TREE_DEPTH_MAX) return { type: 'damaged' };
      step = steps.next(yield step.value);
    }
    return step.value;
  }

  *#acceptEntries(items: readonly BoltItem[], meta: BoltMeta): ReadSteps<boolean> {
    for (const { key, value, valueOffset } of items) {
      const index = decodeUint64BE(key);
      const entry = decodeBoltEntry(value);
      const { index: lastIndex = 0n, term: lastTerm } = this.#lastEntry ?? {};
      // A restarted walk begins with the last entry read. Skip it unless its term has changed.
      if (index === lastIndex && entry?.term === lastTerm) continue;
      const isNext = entry?.index === index && index === lastIndex + 1n;
      if (!isNext && !(yield* isLatestTransaction(meta))) return false;
      const region = { offset: valueOffset, length: 0, fatal: false };
      if (entry === undefined || entry.index !== index) {
        const detail = `entry ${index ?? ''} cannot be decoded`;
        this.#visitor.onProblem({ kind: 'damaged-page', ...region, length: value.length, detail, fatal: true });
        this.#isGapAllowed = true;
        // If the two indexes differ, the key may be the damaged one, and then the entry may be any.
        const isKeyIntact = entry === undefined && index !== undefined && index > lastIndex;
        if (isKeyIntact) this.#lastUndecodableIndex = index;
        else this.#hasUnlocatedDamage = true;
        continue;
      }
      if (index === lastIndex) {
        const detail = `a new leader has replaced entry ${index}, and possibly earlier ones. Open the log again to see them`;
        this.#visitor.onProblem({ kind: 'index-repeat', ...region, index, detail });
      } else if (!isNext && !this.#isGapAllowed) {
        const detail = `index ${index} follows ${lastIndex}: a snapshot covers the entries in between`;
        this.#visitor.onProblem({ kind: 'index-gap', ...region, index: lastIndex + 1n, detail });
      }
      this.#lastEntry = entry;
      this.#isGapAllowed = false;
      this.#visitor.onEntry(this.#decoder.decode(entry, { offset: valueOffset, recordBytes: value.length }));
    }
    return true;
  }

  /** All pages after the end of the file are reported as one problem. */
  #reportDamagedPage(pageId: number, { pageSize, pageCount }: BoltMeta, reason?: string): void {
    const isCutOff = pageId < pageCount && (pageId + 1) * pageSize > this.#fileBytes;
    const offset = isCutOff ? this.#fileBytes : Math.min(pageId * pageSize, this.#fileBytes);
    if (this.#reportedDamageOffsets.has(offset)) return;
    this.#reportedDamageOffsets.add(offset);
    this.#hasUnlocatedDamage = true;
    const region = { offset, length: Math.min(pageSize, this.#fileBytes - offset) };
    const detail = isCutOff
      ? `the file is truncated: its pages need ${pageCount * pageSize} bytes`
      : (reason ?? `page ${pageId} is damaged, along with the entries that it holds or points to`);
    this.#visitor.onProblem({ kind: 'damaged-page', ...region, detail, fatal: true });
  }
}

function* isLatestTransaction({ transactionId }: BoltMeta): ReadSteps<boolean> {
  return (yield* readBoltMeta())?.transactionId === transactionId;
}

function findBucketRoot(buckets: readonly BoltItem[], name: string): BucketRoot | undefined {
  const bucket = buckets.find(({ key, isBucket }) => isBucket && decodeUtf8(key) === name);
  return bucket && decodeBucketRoot(bucket);
}

/** Decodes a value in the `logs` bucket. Returns undefined if it is not an entry. */
export function decodeBoltEntry(bytes: Uint8Array): HashicorpEntry | undefined {
  const fields = decodeMsgpack(bytes);
  if (!isMsgpackMap(fields)) return undefined;
  const index = toUint64(fields.get('Index'));
  const term = toUint64(fields.get('Term'));
  const type = fields.get('Type');
  const data = fields.get('Data') ?? EMPTY_BYTES;
  if (index === undefined || term === undefined || typeof type !== 'number' || !(data instanceof Uint8Array))
    return undefined;
  const extensions = fields.get('Extensions');
  const time = fields.get('AppendedAt');
  return {
    index,
    term,
    type,
    data,
    extensions: extensions instanceof Uint8Array ? extensions : EMPTY_BYTES,
    // Consul writes the time in Go's binary form instead of as a MessagePack timestamp.
    timeMs: time instanceof Uint8Array ? (decodeMsgpackTimeMs(time) ?? decodeGoTimeMs(time)) : undefined,
  };
}

function toUint64(value: unknown): bigint | undefined {
  return (typeof value === 'number' && value >= 0) || typeof value === 'bigint' ? BigInt(value) : undefined;
}

function decodeUint64BE(bytes: Uint8Array | undefined): bigint | undefined {
  return bytes?.length === 8 ? new DataView(bytes.buffer, bytes.byteOffset, 8).getBigUint64(0) : undefined;
}

function encodeIndexKey(index: bigint): Uint8Array {
  const key = new Uint8Array(8);
  new DataView(key.buffer).setBigUint64(0, index);
  return key;
}
