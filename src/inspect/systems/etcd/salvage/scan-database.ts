// Reads all that is left of a database in one pass. The leaves supply the records. The branches show which leaves are
// neighbours, and the newest roots, in use or freed, show which leaves were current at their time.

import { decodeUtf8 } from '../../../../lib/bytes.ts';
import { compareBigInts, maxBigInt } from '../../../../lib/math.ts';
import { readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { type FoundPage, guessPageSize, scanBoltPages } from '../../../../logfmt/containers/bbolt-scan.ts';
import type { ReadSteps } from '../../../../logfmt/window.ts';
import { hasBackupHash } from '../replay/database.ts';
import type { Evidence, SourceFile, Stretch } from './evidence.ts';
import { type KeyLeaf, LeafCollector } from './leaves.ts';
import { decodePosition, getRevision, isAdjacent, type Position, toPosition } from './positions.ts';
import { type Root, readNewestRoots } from './roots.ts';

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

export function* scanDatabase(file: SourceFile, fileBytes: number): ReadSteps<ScannedDatabase> {
  const meta = yield* readBoltMeta();
  const pageSize = meta?.pageSize ?? (yield* guessPageSize());
  const hasValidHash = yield* hasBackupHash(fileBytes);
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
  const keyRoots = newestRoots.map(({ keyRoot }) => {
    if (typeof keyRoot === 'number') return tree.pages.get(keyRoot);
    // A small bucket lies within the root page, and has too few bytes to tell zeros from damage.
    const inline = { bytes: new Uint8Array(0), intactBytes: fileBytes };
    return keyRoot?.type === 'leaf' ? leaves.addLeaf(keyRoot.items, inline, 0) : undefined;
  });
  const compactedThrough = Math.max(leaves.compactedThrough, ...newestRoots.map((root) => root.scheduledCompaction));
  tree.joinNeighbours(compactedThrough);
  const walkedRoots = newestRoots.map((root, i) => {
    // An older tree can mix pages from before and after a compaction that was still running.
    const isCurrent = (i === 0 || root.pageId === meta?.rootPageId) && root.scheduledCompaction === compactedThrough;
    const liveThrough = isCurrent ? compactedThrough : root.finishedCompaction;
    return { ...root, revision: tree.markReached(keyRoots[i], root, liveThrough, leaves.stretches) };
  });
  // A restore restarts the indexes, so a freed root from before it can seem newer than the committed one.
  const committed = walkedRoots.find(({ pageId }) => pageId === meta?.rootPageId);
  const roots = walkedRoots.filter(
    (root) => !(committed && root.index > committed.index && root.revision < committed.revision),
  );
  const end = leaves.stretches.reduce((last, stretch) => maxBigInt(last, stretch.end - 1n), tree.lastSeparator);
  const copies = leaves.copies.sort((a, b) => compareBigInts(a.position, b.position));
  const lastRevision = Math.max(compactedThrough, getRevision(end));
  const { stretches, isKubernetes } = leaves;
  return { file, hasValidHash, isKubernetes, roots, copies, stretches, compactedThrough, lastRevision };
}

function mayBeRoot({ page }: FoundPage): boolean {
  if (page.type === 'leaf') return page.items.some(({ isBucket }) => isBucket);
  return page.children.some(({ key }, i) => i === 0 && decodeUtf8(key) === FIRST_BUCKET);
}

type KeyPage = KeyLeaf | KeyBranch;

/** The pages of the bucket `key`, of all ages. */
class KeyPages {
  readonly pages = new Map<number, KeyPage>();
  /** A branch can prove that a revision existed whose leaf is lost. */
  lastSeparator: Position = 0n;

  add({ id, page }: FoundPage, leaf: KeyLeaf | undefined): void {
    if (leaf !== undefined) this.pages.set(id, leaf);
    if (page.type !== 'branch') return;
    const children = page.children.map(({ key, pageId }) => ({ first: decodePosition(key), pageId }));
    if (children.some(({ first }) => first !== undefined)) this.pages.set(id, { first: children[0]?.first, children });
    for (const { first = 0n } of children) this.lastSeparator = maxBigInt(this.lastSeparator, first);
  }

  /** Extends each leaf up to the next one, if a branch shows that nothing was between them. */
  joinNeighbours(compactedThrough: number): void {
    for (const page of this.pages.values()) {
      if (!('children' in page)) continue;
      for (const [i, child] of page.children.entries()) {
        const next = page.children[i + 1]?.first;
        const { last, stretches = [] } = this.#findEdge(this.#findChild(child), -1) ?? {};
        const stretch = stretches.at(-1);
        if (next === undefined || last === undefined || stretch === undefined || next <= last) continue;
        // After the compaction no revision is missing, so a gap there means that the leaf is an old version.
        if (next <= toPosition(compactedThrough + 1) || isAdjacent(last, next))
          stretch.end = maxBigInt(stretch.end, next);
      }
    }
  }

  /** Records in the stretches of a tree that it reaches them. Returns the last revision that it reaches. */
  markReached(top: KeyPage | undefined, root: Root, liveThrough: number, allStretches: Stretch[]): number {
    let lastRevision = 0;
    let isIntact = true;
    const visit = (page: KeyPage | undefined, depth: number): void => {
      if (page === undefined || depth > TREE_DEPTH_MAX) isIntact = false;
      else if ('children' in page) for (const child of page.children) visit(this.#findChild(child), depth + 1);
      else
        for (const stretch of page.stretches) {
          stretch.uniqueThrough = Math.max(stretch.uniqueThrough, root.finishedCompaction);
          stretch.liveThrough = Math.max(stretch.liveThrough, liveThrough);
          lastRevision = Math.max(lastRevision, getRevision(page.last ?? stretch.start));
        }
    };
    visit(top, 0);
    // The compaction may have removed the last revisions, if they were deletions.
    if (isIntact) lastRevision = Math.max(lastRevision, root.scheduledCompaction);
    const [first, last] = [this.#findEdge(top, 0), this.#findEdge(top, -1)];
    const [head, tail] = [first?.stretches[0], last?.stretches.at(-1)];
    const end = toPosition(lastRevision + 1);
    if (first?.first !== undefined && head !== undefined) head.start = 0n;
    if (last?.last !== undefined && tail !== undefined) tail.end = maxBigInt(tail.end, end);
    if (first?.isEmpty) allStretches.push({ start: 0n, end, uniqueThrough: 0, liveThrough: 0 });
    return lastRevision;
  }

  /** A branch has the first key of each child. A page with another one is not that child, but older or newer. */
  #findChild({ first, pageId }: KeyBranch['children'][number]): KeyPage | undefined {
    const page = this.pages.get(pageId);
    return first !== undefined && page?.first === first ? page : undefined;
  }

  /** Returns the first or the last leaf below a page. */
  #findEdge(page: KeyPage | undefined, side: 0 | -1, depth = 0): KeyLeaf | undefined {
    if (page === undefined || !('children' in page)) return page;
    const child = page.children.at(side);
    return child && depth < TREE_DEPTH_MAX ? this.#findEdge(this.#findChild(child), side, depth + 1) : undefined;
  }
}
