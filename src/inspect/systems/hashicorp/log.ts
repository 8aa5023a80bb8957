import { compareBytes, decodeUtf8, EMPTY_BYTES } from '../../../lib/bytes.ts';
import { type BucketRoot, decodeBucketRoot } from '../../../logfmt/containers/bbolt-buckets.ts';
import {
  type BoltItem,
  type BoltMeta,
  type BoltPage,
  readBoltMeta,
  readBoltPage,
} from '../../../logfmt/containers/bbolt-pages.ts';
import { decodeMsgpack, isMsgpackMap } from '../../../logfmt/containers/msgpack.ts';
import type { Position } from '../../../logfmt/frame.ts';
import type { Reading } from '../../../logfmt/window.ts';
import type { ForeignFact, ForeignFile, ForeignReader, ForeignVisitor } from '../log-format.ts';
import { Entries } from './entries.ts';
import { goTimeMs, type RaftLog, timestampMs } from './raft-log.ts';
import { stableFacts } from './stable.ts';

/** How often reading begins again because the file has changed, without getting further. */
const RACES_MAX = 200;

/** No tree of pages is deeper. */
const DEPTH_MAX = 32;

/** What a walk through the pages is for. */
interface Walk {
  readonly meta: BoltMeta;
  /** Smaller keys are skipped. */
  readonly from: Uint8Array;
  /** Handles the items of a leaf. False if they are no longer those of this transaction. */
  readonly leaf: (items: readonly BoltItem[]) => Reading<boolean> | boolean;
}

/**
 * bbolt writes changed pages to places that no transaction needs any more, so the tree of a transaction is intact only
 * until the one after the next. A log grows at its end, and the other pages stay. So this reads on as long as each entry
 * continues the one before. Whenever that does not prove that a page is still the right one, it looks for a later
 * transaction, and then begins again after the last entry.
 */
export class BoltReader implements ForeignReader {
  readonly committedThrough = 0n;
  readonly #visitor: ForeignVisitor;
  readonly #entries = new Entries();
  #last: Position | undefined;
  #conf: ReadonlyMap<string, Uint8Array> = new Map();
  /** Entries may be missing before the next one, because their page is damaged. */
  #mayLackEntries = true;
  #fileBytes = 0;
  /** A damaged tree could send a walk in circles. */
  #bytesLeft = 0;
  readonly #reportedPages = new Set<number>();

  constructor(visitor: ForeignVisitor) {
    this.#visitor = visitor;
  }

  get facts(): readonly ForeignFact[] {
    return [...this.#entries.facts, ...stableFacts(this.#conf, uint64Of)];
  }

  *read({ fileBytes }: ForeignFile): Reading<void> {
    this.#fileBytes = fileBytes;
    let meta: BoltMeta | undefined;
    for (let races = 0; races < RACES_MAX; races++) {
      meta = yield* readBoltMeta();
      const before = this.#last;
      if (meta !== undefined && (yield* this.#readBuckets(meta))) return yield* this.#checkMeta();
      if (this.#last !== before) races = 0;
    }
    const detail =
      meta === undefined
        ? 'both copies of its metadata are damaged'
        : 'it changes faster than it can be read';
    this.#visitor.problem({
      kind: 'not-a-log',
      offset: 0,
      length: fileBytes,
      detail,
      fatal: meta === undefined,
    });
  }

  *#checkMeta(): Reading<void> {
    if ((yield* readBoltMeta())?.areBothCopiesIntact !== false) return;
    const detail = 'one of the two copies of the metadata is damaged, so the last entries may be missing';
    this.#visitor.problem({ kind: 'damaged-page', offset: 0, length: 0, detail, fatal: false });
  }

  /** False if the transaction is over. */
  *#readBuckets(meta: BoltMeta): Reading<boolean> {
    // Long pages are read twice: first to learn how long they are.
    this.#bytesLeft = 2 * this.#fileBytes + meta.pageSize;
    const buckets: BoltItem[] = [];
    const from = new Uint8Array(0);
    const collect = (into: BoltItem[]) => (items: readonly BoltItem[]) => {
      into.push(...items);
      return true;
    };
    if (!(yield* this.#visit(meta.rootPage, { meta, from, leaf: collect(buckets) }))) return false;
    const conf: BoltItem[] = [];
    const confBucket = rootOf(buckets, 'conf');
    if (confBucket !== undefined && !(yield* this.#visit(confBucket, { meta, from, leaf: collect(conf) })))
      return false;
    if (!(yield* isCurrent(meta))) return false;
    this.#conf = new Map(conf.map((item) => [decodeUtf8(item.key), item.value]));
    const logs = rootOf(buckets, 'logs');
    if (logs === undefined) {
      const detail = 'it has no bucket "logs", so it is not from raft-boltdb';
      this.#visitor.problem({ kind: 'not-a-log', offset: 0, length: this.#fileBytes, detail, fatal: true });
      return true;
    }
    return yield* this.#visit(logs, {
      meta,
      from: keyOf(this.#last?.index ?? 0n),
      leaf: (items) => this.#takeEntries(items, meta),
    });
  }

  /** Goes through a tree of pages in the order of keys. */
  *#visit(root: BucketRoot, walk: Walk, depth = 0): Reading<boolean> {
    const page = typeof root === 'number' ? yield* this.#page(root, walk.meta, depth) : root;
    switch (page.type) {
      case 'leaf': {
        const taken = walk.leaf(page.items.filter(({ key }) => compareBytes(key, walk.from) >= 0));
        return typeof taken === 'boolean' ? taken : yield* taken;
      }
      case 'branch':
        for (const [i, child] of page.children.entries()) {
          const next = page.children[i + 1];
          const isBefore = next !== undefined && compareBytes(next.key, walk.from) <= 0;
          if (!isBefore && !(yield* this.#visit(child.page, walk, depth + 1))) return false;
        }
        return true;
      case 'damaged':
        if (!(yield* isCurrent(walk.meta))) return false;
        this.#reportPage(typeof root === 'number' ? root : 0, walk.meta);
        return true;
    }
  }

  *#page(number: number, meta: BoltMeta, depth: number): Reading<BoltPage> {
    const reading = readBoltPage(number, meta);
    let step = reading.next();
    while (step.done !== true) {
      this.#bytesLeft -= step.value.length;
      if (this.#bytesLeft < 0 || depth > DEPTH_MAX) return { type: 'damaged' };
      step = reading.next(yield step.value);
    }
    return step.value;
  }

  *#takeEntries(items: readonly BoltItem[], meta: BoltMeta): Reading<boolean> {
    for (const { key, value, valueOffset } of items) {
      const index = uint64Of(key);
      const entry = logIn(value);
      const { index: lastIndex = 0n, term: lastTerm } = this.#last ?? {};
      if (index === lastIndex && entry?.term === lastTerm) continue;
      const isNext = entry?.index === index && index === lastIndex + 1n;
      if (!isNext && !(yield* isCurrent(meta))) return false;
      const place = { offset: valueOffset, length: 0, fatal: false };
      if (entry === undefined || entry.index !== index) {
        const detail = `entry ${index ?? ''} cannot be decoded`;
        this.#visitor.problem({
          kind: 'damaged-page',
          offset: valueOffset,
          length: value.length,
          detail,
          fatal: true,
        });
        this.#mayLackEntries = true;
        continue;
      }
      if (index === lastIndex) {
        const detail = `a new leader has replaced entry ${index}, and maybe others before. Open the log again to see them`;
        this.#visitor.problem({ kind: 'index-repeat', ...place, index, detail });
      } else if (!isNext && !this.#mayLackEntries) {
        const detail = `index ${index} follows ${lastIndex}: a snapshot has the entries between`;
        this.#visitor.problem({ kind: 'index-gap', ...place, index: lastIndex + 1n, detail });
      }
      this.#last = entry;
      this.#mayLackEntries = false;
      this.#visitor.entry(this.#entries.take(entry, { offset: valueOffset, recordBytes: value.length }));
    }
    return true;
  }

  #reportPage(page: number, { pageSize }: BoltMeta): void {
    if (this.#reportedPages.has(page)) return;
    this.#reportedPages.add(page);
    const offset = Math.min(page * pageSize, this.#fileBytes);
    const place = { offset, length: Math.min(pageSize, this.#fileBytes - offset) };
    const detail = `page ${page} is damaged, and with it the entries that it has or leads to`;
    this.#visitor.problem({ kind: 'damaged-page', ...place, detail, fatal: true });
    this.#mayLackEntries = true;
  }
}

/** Whether no later transaction has ended. */
function* isCurrent({ transaction }: BoltMeta): Reading<boolean> {
  return (yield* readBoltMeta())?.transaction === transaction;
}

function rootOf(buckets: readonly BoltItem[], name: string): BucketRoot | undefined {
  const bucket = buckets.find(({ key, isBucket }) => isBucket && decodeUtf8(key) === name);
  return bucket && decodeBucketRoot(bucket);
}

/** The entry in a value of the bucket `logs`. */
export function logIn(bytes: Uint8Array): RaftLog | undefined {
  const fields = decodeMsgpack(bytes);
  if (!isMsgpackMap(fields)) return undefined;
  const index = uint64In(fields.get('Index'));
  const term = uint64In(fields.get('Term'));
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
    // Consul has them in Go's form.
    timeMs: time instanceof Uint8Array ? (timestampMs(time) ?? goTimeMs(time)) : undefined,
  };
}

function uint64In(value: unknown): bigint | undefined {
  return (typeof value === 'number' && value >= 0) || typeof value === 'bigint' ? BigInt(value) : undefined;
}

/** A number as bbolt's keys have it, with the highest byte first. */
function uint64Of(key: Uint8Array | undefined): bigint | undefined {
  return key?.length === 8 ? new DataView(key.buffer, key.byteOffset, 8).getBigUint64(0) : undefined;
}

function keyOf(index: bigint): Uint8Array {
  const key = new Uint8Array(8);
  new DataView(key.buffer).setBigUint64(0, index);
  return key;
}
