// Reads all that is left of a database in one pass. The leaves supply the records. The branches show which leaves are
// neighbours, and the newest roots, in use or freed, show which leaves were current at their time.

import { decodeUtf8 } from '../../../lib/bytes.ts';
import { maxBigInt } from '../../../lib/math.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { readBoltMeta } from '../../containers/bbolt-pages.ts';
import { type FoundPage, guessPageSize, scanBoltPages } from '../../containers/bbolt-scan.ts';
import { type Evidence, isSound, mergeCopies, type SourceFile } from './evidence.ts';
import { KeyPages } from './key-pages.ts';
import { LeafDecoder } from './leaves.ts';
import { keepOwnHistory, type Witnesses } from './own-history.ts';
import { getRevision, type Position } from './positions.ts';
import { listRoots, readNewestRoots } from './roots.ts';
import type { SavedSettings } from './settings.ts';

/** The first bucket of each version of etcd, and so the first key of a root that is a branch. */
const FIRST_BUCKET = 'alarm';

export interface ScannedDatabase extends Evidence {
  readonly file: SourceFile;
  /** Whether the file is a sound backup, whose state at its index is certain. */
  readonly isSoundBackup: boolean;
  readonly isKubernetes: boolean;
  /** Newest first. `revision` is the last one that the root's tree still reaches. */
  readonly roots: readonly SavedSettings[];
}

export function* scanDatabase(file: SourceFile, fileBytes: number, witnesses: Witnesses): ReadSteps<ScannedDatabase> {
  const meta = yield* readBoltMeta();
  const pageSize = meta?.pageSize ?? (yield* guessPageSize());
  const decoder = new LeafDecoder(file);
  const pages = new KeyPages();
  const rootIds: number[] = [];
  yield* scanBoltPages(fileBytes, pageSize, (found) => {
    const { id, page } = found;
    if (mayBeRoot(found)) rootIds.push(id);
    else pages.add(found, page.type === 'leaf' ? decoder.decode(page.items, found, id * pageSize) : undefined);
  });
  const shape = { pageSize, pageCount: Math.ceil(fileBytes / pageSize), committedRootId: meta?.rootPageId };
  const allRoots = yield* listRoots(rootIds, shape);
  // A small bucket lies within the root page, and has too few bytes to tell zeros from damage.
  const inline = { bytes: new Uint8Array(0), intactBytes: fileBytes };
  for (const root of allRoots)
    if (typeof root.keyRoot === 'object' && root.keyRoot.type === 'leaf')
      pages.addInline(root, decoder.decode(root.keyRoot.items, inline, 0));
  const own = keepOwnHistory(pages, allRoots, meta, witnesses);
  const newestRoots = yield* readNewestRoots(own.roots, shape);
  const [leaves, lastPosition] = [pages.leaves, pages.findLastPosition()];
  const compactedThrough = leaves.reduce(
    (last, leaf) => Math.max(last, leaf.compactedThrough),
    newestRoots[0]?.scheduledCompaction ?? 0,
  );
  // The commits of a compaction share an index, so any of them may be the last.
  const lastRoots = newestRoots.filter(({ index }) => index === newestRoots[0]?.index);
  const unmixed = new Set(lastRoots.flatMap((root) => pages.listUnmixedPages(root)));
  pages.joinNeighbours(compactedThrough, unmixed);
  const walkedRoots = newestRoots.map((root, i) => {
    const isCommitted = root.pageId === meta?.rootPageId;
    // An older tree can mix pages from before and after a compaction that was still running.
    const isCurrent = (i === 0 || isCommitted) && root.scheduledCompaction === compactedThrough;
    const liveThrough = isCurrent ? compactedThrough : root.finishedCompaction;
    const isProven = isCommitted && typeof root.keyRoot !== 'number';
    const top = pages.getTop(root);
    const otherRoots = top && unmixed.has(top) && (isCommitted || meta === undefined) ? allRoots : [];
    const claim = { ...root, liveThrough, isCommitted, isProven };
    return { ...root, revision: pages.markReached(claim, lastPosition, otherRoots) };
  });
  // A restore restarts the indexes, so a freed root from before it can seem newer than the committed one.
  const committed = walkedRoots.find(({ pageId }) => pageId === meta?.rootPageId);
  const roots = walkedRoots.filter(
    (root) => !(committed && root.index > committed.index && root.revision < committed.revision),
  );
  const copies = mergeCopies(leaves);
  const lastRevision = Math.max(compactedThrough, getRevision(maxBigInt(lastPosition, copies.at(-1)?.position ?? 0n)));
  const evidence = { copies, stretches: leaves.flatMap((leaf) => leaf.stretches), compactedThrough, lastRevision };
  return {
    ...doubtFrom(evidence, own.doubtfulFrom),
    file,
    isSoundBackup: false,
    isKubernetes: decoder.isKubernetes,
    roots,
  };
}

/** The records from `start` on stay available, but count as unconfirmed, and their revisions as lost. */
function doubtFrom(evidence: Evidence, start: Position | undefined): Evidence {
  if (start === undefined) return evidence;
  return {
    ...evidence,
    copies: evidence.copies.map((copy) =>
      copy.position >= start && isSound(copy) ? { ...copy, quality: 'suspect' } : copy,
    ),
    stretches: evidence.stretches
      .filter((each) => each.start < start)
      .map((each) => (each.end > start ? { ...each, end: start } : each)),
  };
}

function mayBeRoot({ page }: FoundPage): boolean {
  if (page.type === 'leaf') return page.items.some(({ isBucket }) => isBucket);
  return page.children.some(({ key }, i) => i === 0 && decodeUtf8(key) === FIRST_BUCKET);
}
