// Reads all that is left of a database in one pass. The leaves supply the records. The branches show which leaves are
// neighbours, and the newest roots, in use or freed, show which leaves were current at their time.

import { decodeUtf8 } from '../../../../lib/bytes.ts';
import { compareBigInts, maxBigInt } from '../../../../lib/math.ts';
import { readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { type FoundPage, guessPageSize, scanBoltPages } from '../../../../logfmt/containers/bbolt-scan.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import { hasBackupHash } from '../replay/database.ts';
import type { Evidence, RecordCopy, SourceFile, Stretch } from './evidence.ts';
import { type KeyLeaf, LeafCollector } from './leaves.ts';
import { decodePosition, getRevision, isAdjacent, type Position, toPosition } from './positions.ts';
import { type Root, readNewestRoots } from './roots.ts';

const SHA256_BYTES = 32;

/** A deeper tree has a cycle. */
const TREE_DEPTH_MAX = 16;

/** The first bucket of each version of etcd, and so the first key of a root that is a branch. */
const FIRST_BUCKET = 'alarm';

export interface ScannedDatabase extends Evidence {
  readonly file: SourceFile;
  /** Whether the file is a backup that has not changed since it was saved. */
  readonly hasValidHash: boolean;
  readonly isKubernetes: boolean;
  /** Newest first. `revision` is the last one that the root's tree still reaches. */
  readonly roots: readonly (Root & { readonly revision: number })[];
}

interface KeyBranch {
  readonly first: Position | undefined;
  readonly children: readonly { readonly first: Position | undefined; readonly pageId: number }[];
}

export function* scanDatabase(source: SourceFile, fileBytes: number): ReadSteps<ScannedDatabase> {
  const meta = yield* readBoltMeta();
  const pageSize = meta?.pageSize ?? (yield* guessPageSize());
  const hasValidHash = yield* hasBackupHash(fileBytes);
  const file = { ...source, hasWrongHash: !hasValidHash && fileBytes % pageSize === SHA256_BYTES };
  const leaves = new LeafCollector(file, hasValidHash);
  const tree = new KeyPages();
  const rootIds: number[] = [];
  yield* scanBoltPages(fileBytes, pageSize, (found) => {
    if (mayBeRoot(found)) rootIds.push(found.id);
    else
      tree.add(
        found,
        found.page.type === 'leaf' ? leaves.addLeaf(found.page.items, found, found.id * pageSize) : undefined,
      );
  });
  const newestRoots = yield* readNewestRoots(rootIds, { pageSize, fileBytes, committedRootId: meta?.rootPageId });
  const tops = newestRoots.map(({ keyRoot, pageId }) => {
    if (typeof keyRoot === 'number') return tree.findTop(keyRoot, pageId === meta?.rootPageId);
    // A small bucket lies within the root page, and has too few bytes to tell zeros from damage.
    const inline = { bytes: new Uint8Array(0), intactBytes: fileBytes };
    return keyRoot?.type === 'leaf' ? leaves.addLeaf(keyRoot.items, inline, 0) : undefined;
  });
  const compactedThrough = Math.max(leaves.compactedThrough, ...newestRoots.map((root) => root.scheduledCompaction));
  tree.joinNeighbours(compactedThrough);
  const walkedRoots = newestRoots.map((root, i) => {
    const isCommitted = root.pageId === meta?.rootPageId;
    // An older tree can mix pages from before and after a compaction that was still running.
    const isCurrent = (i === 0 || isCommitted) && root.scheduledCompaction === compactedThrough;
    const liveThrough = isCurrent ? compactedThrough : root.finishedCompaction;
    const isProven = isCommitted && (hasValidHash || typeof root.keyRoot !== 'number');
    return { ...root, revision: tree.markReached(tops[i], { ...root, liveThrough, isProven }, leaves) };
  });
  // A restore restarts the indexes, so a freed root from before it can seem newer than the committed one.
  const committed = walkedRoots.find(({ pageId }) => pageId === meta?.rootPageId);
  const roots = walkedRoots.filter(
    (root) => !(committed && root.index > committed.index && root.revision < committed.revision),
  );
  const copies = leaves.copies.sort((a, b) => compareBigInts(a.position, b.position));
  const lastRevision = Math.max(
    compactedThrough,
    getRevision(maxBigInt(tree.lastPosition, copies.at(-1)?.position ?? 0n)),
  );
  const { stretches, isKubernetes } = leaves;
  return { file, hasValidHash, isKubernetes, roots, copies, stretches, compactedThrough, lastRevision };
}

function mayBeRoot({ page }: FoundPage): boolean {
  if (page.type === 'leaf') return page.items.some(({ isBucket }) => isBucket);
  return page.children.some(({ key }, i) => i === 0 && decodeUtf8(key) === FIRST_BUCKET);
}

/** A compaction leaves one record of each key. So a tree that has two is older than the compaction. */
function hasReplacedRecord(copies: readonly RecordCopy[], reached: ReadonlySet<Stretch>, compaction: number): boolean {
  const end = toPosition(compaction + 1);
  const compacted = copies.filter(({ stretch, position }) => position < end && stretch && reached.has(stretch));
  return new Set(compacted.map(({ key }) => key)).size < compacted.length;
}

/** `isProven` means that the top page certainly belongs to the root. */
type RootClaim = Root & { readonly liveThrough: number; readonly isProven: boolean };

type KeyPage = KeyLeaf | KeyBranch;

/** The pages of the bucket `key`, of all ages. */
class KeyPages {
  readonly pages = new Map<number, KeyPage>();
  /** The last record in any page. A branch can prove that one existed whose leaf is lost. */
  lastPosition: Position = 0n;

  add({ id, page }: FoundPage, leaf: KeyLeaf | undefined): void {
    if (leaf !== undefined) this.pages.set(id, leaf);
    for (const { end } of leaf?.stretches ?? []) this.lastPosition = maxBigInt(this.lastPosition, end - 1n);
    if (page.type !== 'branch') return;
    const children = page.children.map(({ key, pageId }) => ({ first: decodePosition(key), pageId }));
    if (children.some(({ first }) => first !== undefined)) this.pages.set(id, { first: children[0]?.first, children });
    // A key next to a damaged one may be damaged too.
    if (children.every(({ first }) => first !== undefined))
      this.lastPosition = maxBigInt(this.lastPosition, children.at(-1)?.first ?? 0n);
  }

  /** Extends each leaf up to the next one, if a branch shows that nothing was between them. */
  joinNeighbours(compactedThrough: number): void {
    for (const page of this.pages.values()) {
      if (!('children' in page)) continue;
      for (const [i, child] of page.children.entries()) {
        const next = this.#findStart(page.children[i + 1]);
        const { last, stretches = [] } = this.#findEdge(this.#findChild(child), -1) ?? {};
        const stretch = stretches.at(-1);
        if (next === undefined || last === undefined || stretch === undefined || next <= last) continue;
        // After the compaction no revision is missing, so a gap there means that the leaf is an old version.
        if (next <= toPosition(compactedThrough + 1) || isAdjacent(last, next))
          stretch.end = maxBigInt(stretch.end, next);
      }
    }
  }

  /**
   * A root has only the ID of its top page, and a lost write or a later one may have left another page there. So the top
   * must not be a child. It may be a leaf only for the committed root, and only if it has the file's last record.
   */
  findTop(id: number, isCommitted: boolean): KeyPage | undefined {
    const top = this.pages.get(id);
    if (top === undefined || !('children' in top || (isCommitted && top.last === this.lastPosition))) return undefined;
    const isParent = (page: KeyPage) =>
      'children' in page && page.children.some((each) => this.#findChild(each) === top);
    return [...this.pages.values()].some(isParent) ? undefined : top;
  }

  /** Records in the stretches of a tree that it reaches them. Returns the last revision that it reaches. */
  markReached(top: KeyPage | undefined, root: RootClaim, leaves: LeafCollector): number {
    const reached = new Set(this.#listStretches(top));
    const [first, last] = [this.#findEdge(top, 0), this.#findEdge(top, -1)];
    const [head, tail] = [first?.stretches[0], last?.stretches.at(-1)];
    // A compaction by an older etcd removes the last revisions if they are deletions. But a stale tree also ends early.
    let lastRevision = root.isProven ? root.scheduledCompaction : 0;
    for (const { end } of reached) lastRevision = Math.max(lastRevision, getRevision(end - 1n));
    const endsEarly = last?.last !== undefined && lastRevision < root.scheduledCompaction;
    const startsLate = (top?.first ?? 0n) > toPosition(Math.max(root.scheduledCompaction, 1) + 1);
    if (endsEarly || startsLate || hasReplacedRecord(leaves.copies, reached, root.finishedCompaction)) return 0;
    for (const stretch of reached) {
      stretch.uniqueThrough = Math.max(stretch.uniqueThrough, root.finishedCompaction);
      stretch.liveThrough = Math.max(stretch.liveThrough, root.liveThrough);
    }
    const end = toPosition(lastRevision + 1);
    if (first?.first !== undefined && head !== undefined) head.start = 0n;
    // If a later record exists, the last leaf may be a newer version that ends within a transaction.
    if (tail !== undefined && (last?.last ?? -1n) >= this.lastPosition) tail.end = maxBigInt(tail.end, end);
    if (first?.isEmpty) leaves.stretches.push({ start: 0n, end, uniqueThrough: 0, liveThrough: 0 });
    return lastRevision;
  }

  #listStretches(page: KeyPage | undefined, depth = 0): readonly Stretch[] {
    if (page === undefined || depth > TREE_DEPTH_MAX) return [];
    if (!('children' in page)) return page.stretches;
    return page.children.flatMap((child) => this.#listStretches(this.#findChild(child), depth + 1));
  }

  /** A branch has the first key of each child. A page with another one is not that child, but older or newer. */
  #findChild({ first, pageId }: KeyBranch['children'][number]): KeyPage | undefined {
    const page = this.pages.get(pageId);
    return first !== undefined && page?.first === first ? page : undefined;
  }

  /** A torn sector can change the end of a key in a branch, so only the child itself confirms more than the revision. */
  #findStart(child: KeyBranch['children'][number] | undefined): Position | undefined {
    return child?.first === undefined || this.#findChild(child) ? child?.first : toPosition(getRevision(child.first));
  }

  /** Returns the first or the last leaf below a page. */
  #findEdge(page: KeyPage | undefined, side: 0 | -1, depth = 0): KeyLeaf | undefined {
    if (page === undefined || !('children' in page)) return page;
    const child = page.children.at(side);
    return child && depth < TREE_DEPTH_MAX ? this.#findEdge(this.#findChild(child), side, depth + 1) : undefined;
  }
}
