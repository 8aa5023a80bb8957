// The pages of the bucket `key` that a scan has found, and the trees that they form.

import { findFirstPosition } from '../../../lib/binary-search.ts';
import { compareBigInts, maxBigInt } from '../../../lib/math.ts';
import type { FoundPage } from '../../containers/bbolt-scan.ts';
import { listCopiesAt, mergeCopies, type RecordCopy } from './evidence.ts';
import type { KeyLeaf } from './leaves.ts';
import { decodePosition, getRevision, isAdjacent, type Position, toPosition } from './positions.ts';
import type { Root } from './roots.ts';

/** A deeper tree has a cycle. */
const TREE_DEPTH_MAX = 16;

interface KeyBranch {
  readonly first: Position | undefined;
  readonly children: readonly { readonly first: Position | undefined; readonly pageId: number }[];
}

type Child = KeyBranch['children'][number];

const listChildren = (page: KeyPage) => ('children' in page ? page.children : []);

/** A compaction leaves one record of each key. So a tree that has two is older than the compaction. */
function hasReplacedRecord(leaves: readonly KeyLeaf[], compaction: number): boolean {
  const end = toPosition(compaction + 1);
  const compacted = leaves.flatMap(({ copies }) => copies).filter(({ position }) => position < end);
  return new Set(compacted.map(({ key }) => key)).size < compacted.length;
}

/** The records whose removal no later record explains, in order. Calling them compacted could hide a loss. */
interface Orphans {
  /** Each is the last known change of its key. */
  readonly lastPuts: readonly Position[];
  /** A branch names them, but no leaf has them. */
  readonly missing: readonly Position[];
}

function listOrphans(leaves: readonly KeyLeaf[], children: readonly Child[]): Orphans {
  const copies = mergeCopies(leaves);
  const lastCopies = [...new Map(copies.map((copy) => [copy.key, copy])).values()];
  const missing = children.flatMap(({ first }) => (first && listCopiesAt(copies, first).length === 0 ? first : []));
  const lastPuts = lastCopies.flatMap(({ isDelete, position }) => (isDelete ? [] : position));
  return { lastPuts: lastPuts.sort(compareBigInts), missing: missing.sort(compareBigInts) };
}

/** `isProven` means that the top page certainly belongs to the root. */
type RootClaim = Root & { readonly liveThrough: number; readonly isCommitted: boolean; readonly isProven: boolean };

export type KeyPage = KeyLeaf | KeyBranch;

/** What a root reaches. */
export interface KeyTree {
  readonly pages: ReadonlySet<KeyPage | undefined>;
  readonly copies: readonly RecordCopy[];
  /** Whether no page, record or revision is missing, except perhaps at its end. */
  readonly isIntact: boolean;
}

export function findLastPosition(page: KeyPage): Position {
  if ('copies' in page) return page.last ?? page.copies.at(-1)?.position ?? 0n;
  // A key next to a damaged one may be damaged too.
  return page.children.every(({ first }) => first !== undefined) ? (page.children.at(-1)?.first ?? 0n) : 0n;
}

/** The pages of the bucket `key`, of all ages. */
export class KeyPages {
  readonly #pages = new Map<number, KeyPage>();
  /** The small buckets that lie within a root page, by the ID of that page. */
  readonly #inlineLeaves = new Map<number, KeyLeaf>();
  #orphans: Orphans | undefined;

  get leaves(): readonly KeyLeaf[] {
    return [...this.#pages.values(), ...this.#inlineLeaves.values()].filter((page) => 'copies' in page);
  }

  add({ id, page }: FoundPage, leaf: KeyLeaf | undefined): void {
    if (leaf !== undefined) this.#pages.set(id, leaf);
    if (page.type !== 'branch') return;
    const children = page.children.map(({ key, pageId }) => ({ first: decodePosition(key), pageId }));
    if (children.some(({ first }) => first !== undefined)) this.#pages.set(id, { first: children[0]?.first, children });
  }

  addInline({ pageId }: Root, leaf: KeyLeaf | undefined): void {
    if (leaf !== undefined) this.#inlineLeaves.set(pageId, leaf);
  }

  remove(isForeign: (page: KeyPage) => boolean): void {
    for (const pages of [this.#pages, this.#inlineLeaves])
      for (const [id, page] of pages) if (isForeign(page)) pages.delete(id);
    this.#orphans = undefined;
  }

  /** Returns the last record in any page. A branch can prove that one existed whose leaf is lost. */
  findLastPosition(): Position {
    return [...this.#pages.values()].map(findLastPosition).reduce(maxBigInt, 0n);
  }

  /** Returns the page that a root names, which may be of another age. */
  getTop({ pageId, keyRoot }: Root): KeyPage | undefined {
    return typeof keyRoot === 'number' ? this.#pages.get(keyRoot) : this.#inlineLeaves.get(pageId);
  }

  findLastLeaf(root: Root): KeyLeaf | undefined {
    return this.#findEdge(this.getTop(root), -1);
  }

  walk(root: Root, roots: readonly Root[]): KeyTree {
    const top = this.getTop(root);
    const pages = this.#listPages(top);
    const leaves = pages.filter((page) => page !== undefined && 'copies' in page);
    const start = toPosition(Math.max(1, root.scheduledCompaction) + 1);
    const isIntactLeaf = ({ first, last, stretches, isEmpty }: KeyLeaf, i: number) =>
      isEmpty ||
      (first !== undefined &&
        last !== undefined &&
        stretches.length === 1 &&
        (first <= start || isAdjacent(leaves[i - 1]?.last ?? 0n, first)));
    const isIntact =
      !pages.includes(undefined) &&
      leaves.every(isIntactLeaf) &&
      !this.#isChild(top) &&
      this.#startsTree(root, roots) &&
      !hasReplacedRecord(leaves, root.finishedCompaction);
    return { pages: new Set(pages), copies: leaves.flatMap(({ copies }) => copies), isIntact };
  }

  /** Returns the pages of a tree, unless bbolt has reused one of them, which shows that the tree mixes several ages. */
  listUnmixedPages(root: Root): readonly KeyPage[] {
    const pages = this.#listPages(this.getTop(root)).filter((page) => page !== undefined);
    const isReused = ({ first, pageId }: Child) => (this.#pages.get(pageId)?.first ?? first) !== first;
    return pages.flatMap(listChildren).some(isReused) || this.#isChild(pages[0]) ? [] : pages;
  }

  /** Extends each leaf up to the next one, if a branch shows that nothing was between them. */
  joinNeighbours(compactedThrough: number, unmixed: ReadonlySet<KeyPage>): void {
    for (const page of this.#pages.values()) {
      if (!('children' in page)) continue;
      for (const [i, child] of page.children.entries()) {
        const next = this.#findStart(page.children[i + 1]);
        const { last, stretches = [] } = this.#findEdge(this.#findChild(child), -1) ?? {};
        const stretch = stretches.at(-1);
        if (next === undefined || last === undefined || stretch === undefined || next <= last) continue;
        // The leaf may be of another age than the branch, and end earlier than the one that the branch means.
        // Old branches name many compacted records, so those count only if no tree with a branch is unmixed.
        if (!unmixed.has(page) && this.#hasOrphan(last + 1n, next, unmixed.size <= 1)) continue;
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
  #findTop(root: RootClaim, lastPosition: Position): KeyPage | undefined {
    const top = this.getTop(root);
    if (top === undefined || root.isProven) return top;
    const mayBeTop =
      typeof root.keyRoot !== 'number' || 'children' in top || (root.isCommitted && top.last === lastPosition);
    return mayBeTop && !this.#isChild(top) ? top : undefined;
  }

  /** A page that reaches into the next child is not the one that the branch means. */
  #isChild(page: KeyPage | undefined): boolean {
    const last = page === undefined ? 0n : findLastPosition(page);
    const isPage = (child: Child, i: number, all: readonly Child[]) =>
      this.#findChild(child) === page && last < (all[i + 1]?.first ?? last + 1n);
    return [...this.#pages.values()].some((each) => listChildren(each).some(isPage));
  }

  /**
   * Whether the records before a root's top page were compacted away. If the top is really a middle branch, they were
   * not. `witnesses` are all roots, newest first. The top of another root confirms this for the records before it.
   */
  #startsTree(root: Root, witnesses: readonly Root[]): boolean {
    const end = this.getTop(root)?.first ?? 0n;
    // A root that is much older can have the same page ID by chance.
    const others = witnesses.filter(
      ({ keyRoot }, i) => keyRoot !== root.keyRoot || witnesses[i - 1]?.pageId === root.pageId,
    );
    const firsts = others.flatMap((other) => this.getTop(other)?.first ?? []);
    const start = firsts.filter((first) => first <= end).reduce(maxBigInt, 0n);
    return typeof root.keyRoot !== 'number' || start === end || !this.#hasOrphan(start, end, true);
  }

  #hasOrphan(start: Position, end: Position, countsMissing: boolean): boolean {
    this.#orphans ??= listOrphans(this.leaves, [...this.#pages.values()].flatMap(listChildren));
    const lists = [this.#orphans.lastPuts, countsMissing ? this.#orphans.missing : []];
    return lists.some((list) => (list[findFirstPosition(list, (position) => position >= start)] ?? end) < end);
  }

  /** Records in the stretches of a tree that it reaches them. Returns the last revision that it reaches. */
  markReached(root: RootClaim, lastPosition: Position, witnesses: readonly Root[]): number {
    const top = this.#findTop(root, lastPosition);
    const leaves = [...new Set(this.#listPages(top))].filter((page) => page !== undefined && 'copies' in page);
    const reached = leaves.flatMap(({ stretches }) => stretches);
    const [first, last] = [this.#findEdge(top, 0), this.#findEdge(top, -1)];
    const [head, tail] = [first?.stretches[0], last?.stretches.at(-1)];
    // A compaction by an older etcd removes the last revisions if they are deletions. But a stale tree also ends early.
    let lastRevision = root.isProven ? root.scheduledCompaction : 0;
    for (const { end } of reached) lastRevision = Math.max(lastRevision, getRevision(end - 1n));
    const endsEarly = last?.last !== undefined && lastRevision < root.scheduledCompaction;
    const startsLate = (top?.first ?? 0n) > toPosition(Math.max(root.scheduledCompaction, 1) + 1);
    if (endsEarly || startsLate || hasReplacedRecord(leaves, root.finishedCompaction)) return 0;
    for (const stretch of reached) {
      stretch.uniqueThrough = Math.max(stretch.uniqueThrough, root.finishedCompaction);
      stretch.liveThrough = Math.max(stretch.liveThrough, root.liveThrough);
    }
    const end = toPosition(lastRevision + 1);
    // In a torn copy, several old roots can name versions of the same middle branch.
    const isCurrent = (last?.last ?? lastPosition) >= lastPosition;
    if (first?.first !== undefined && head && this.#startsTree(root, isCurrent ? witnesses : [])) head.start = 0n;
    // If a later record exists, the last leaf may be a newer version that ends within a transaction.
    if (tail !== undefined && (last?.last ?? -1n) >= lastPosition) tail.end = maxBigInt(tail.end, end);
    if (first?.isEmpty) first.stretches.push({ start: 0n, end, uniqueThrough: 0, liveThrough: 0 });
    return lastRevision;
  }

  /** Has undefined for each lost page. */
  #listPages(page: KeyPage | undefined, depth = 0): readonly (KeyPage | undefined)[] {
    if (page === undefined || depth > TREE_DEPTH_MAX) return [undefined];
    if (!('children' in page)) return [page];
    return [page, ...page.children.flatMap((child) => this.#listPages(this.#findChild(child), depth + 1))];
  }

  /** A branch has the first key of each child. A page with another one is not that child, but older or newer. */
  #findChild({ first, pageId }: Child): KeyPage | undefined {
    const page = this.#pages.get(pageId);
    return first !== undefined && page?.first === first ? page : undefined;
  }

  /** A torn sector can change the end of a key in a branch, so only the child itself confirms more than the revision. */
  #findStart(child: Child | undefined): Position | undefined {
    return child?.first === undefined || this.#findChild(child) ? child?.first : toPosition(getRevision(child.first));
  }

  /** Returns the first or the last leaf below a page. */
  #findEdge(page: KeyPage | undefined, side: 0 | -1, depth = 0): KeyLeaf | undefined {
    if (page === undefined || !('children' in page)) return page;
    const child = page.children.at(side);
    return child && depth < TREE_DEPTH_MAX ? this.#findEdge(this.#findChild(child), side, depth + 1) : undefined;
  }
}
