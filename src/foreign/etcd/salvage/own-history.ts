// The free pages of a busy etcd's backup hold writes from after the backup. A restore copies those pages, although the
// new cluster never had the writes, and may use their revisions again. So a free page never counts against the log or
// an intact tree.

import type { BoltMeta } from '../../containers/bbolt-pages.ts';
import type { LogRun } from '../history/log-run.ts';
import { isSameChange, listCopiesAt, mergeCopies, type RecordCopy } from './evidence.ts';
import { findLastPosition, type KeyPage, type KeyPages, type KeyTree } from './key-pages.ts';
import { lacksPut, mayHaveMade, pairCopies } from './logged-copies.ts';
import { getRevision, isAdjacent, type Position, type Span, toPosition } from './positions.ts';
import type { Root } from './roots.ts';

/** Damage spoils a value or two. More differences in a row show another history. */
export const DIFFERENCES_IN_A_ROW_MAX = 2;

/** What is known about a database apart from its pages. */
export interface Witnesses {
  readonly isBackup: boolean;
  /** Whether `verify` accepts it. */
  readonly isSound: boolean;
  readonly log: OwnLog | undefined;
}

interface OwnLog {
  /** The last consecutive entries, committed or not. */
  readonly run: LogRun;
  /** Whether no damage follows them. */
  readonly hasEnd: boolean;
  readonly isRestored: boolean;
}

interface OwnHistory {
  readonly roots: readonly Root[];
  /** Set if the remaining records from here on may be of another history. */
  readonly doubtfulFrom?: Position | undefined;
}

/** Removes the pages of other histories from `pages`. `allRoots` are ordered by their apparent age, newest first. */
export function keepOwnHistory(
  pages: KeyPages,
  allRoots: readonly Root[],
  meta: BoltMeta | undefined,
  witnesses: Witnesses,
): OwnHistory {
  const { isBackup } = witnesses;
  const committed = allRoots.find(({ pageId }) => pageId === meta?.rootPageId);
  // A log that has lost whole records looks intact, but ends before the database.
  const log =
    witnesses.log && (committed?.index ?? 0n) > witnesses.log.run.last
      ? { ...witnesses.log, hasEnd: false }
      : witnesses.log;
  const bumps = pages.leaves.flatMap(({ bump }) => bump ?? []);
  const fork = findFork(pages);
  if (!isBackup && !log?.isRestored && bumps.length === 0 && fork === undefined) {
    const isCurrent = committed !== undefined && witnesses.isSound && meta?.areBothCopiesIntact === true;
    return isCurrent ? defendSoundTree(pages, allRoots, committed, log) : { roots: allRoots };
  }
  const fitsLog = (root: Root) =>
    log?.hasEnd === true && mayHaveMade(log.run, root.index, pages.findLastLeaf(root)?.copies ?? []);
  const followsBump = (root: Root) => bumps.some(({ end }) => getRevision(end) <= root.scheduledCompaction);
  const current = committed ?? allRoots.find(fitsLog) ?? (fork === undefined ? allRoots.find(followsBump) : undefined);
  const tree = current && pages.walk(current, allRoots);
  const isForeign = createForeignTest(pages, tree, bumps, { ...witnesses, log });
  pages.remove((page) => !tree?.pages.has(page) && isForeign(page));
  const lastIndex = current?.index ?? (log?.hasEnd ? log.run.last : undefined);
  const roots = allRoots
    .slice(current ? allRoots.indexOf(current) : 0)
    .filter(({ index }) => index <= (lastIndex ?? index));
  return { roots, doubtfulFrom: fork && findFork(pages) };
}

/** Returns a test for the free pages of a file that is, or was restored from, a backup. */
function createForeignTest(
  pages: KeyPages,
  tree: KeyTree | undefined,
  bumps: readonly Span[],
  { log, isBackup, isSound }: Witnesses,
): (page: KeyPage) => boolean {
  const run = log?.run;
  if (tree?.isIntact && (isBackup || isSound)) return () => true;
  const pairs = run ? pairCopies(run, mergeCopies(pages.leaves)) : [];
  // A single pair may be a coincidence.
  const anchors = pairs.length > 1 ? pairs : [];
  const treeEnd = tree?.isIntact ? (tree.copies.at(-1)?.position ?? 0n) : undefined;
  // The log has made every record from `first` to `last`.
  const first = Math.min(anchors[0]?.revision ?? Infinity, treeEnd === undefined ? Infinity : getRevision(treeEnd) + 1);
  const last = log?.hasEnd ? Infinity : (anchors.at(-1)?.revision ?? 0);
  const isForeign = (copy: RecordCopy) => {
    const { position } = copy;
    if (bumps.some(({ start, end }) => start <= position && position < end)) return true;
    const [twin] = listCopiesAt(tree?.copies ?? [], position);
    if (twin !== undefined) return !isSameChange(twin, copy) && twin.quality === 'plain';
    if (treeEnd !== undefined && (position < treeEnd || (run === undefined && bumps.length === 0))) return true;
    return (
      run !== undefined && first <= getRevision(position) && getRevision(position) <= last && isUnlogged(run, copy)
    );
  };
  // Each search for a delete reads all entries, so only the last record of a leaf gets one.
  const isUnloggedDeletion = (copy: RecordCopy | undefined) =>
    copy?.isDelete === true &&
    log?.hasEnd === true &&
    first <= getRevision(copy.position) &&
    !mayHaveMade(log.run, log.run.last, [copy]);
  // A free branch has no values that would show its history.
  return (page) => !('copies' in page) || page.copies.some(isForeign) || isUnloggedDeletion(page.copies.at(-1));
}

/**
 * A restore need not leave a trace. But records after the end of a sound tree may also be the member's own, if the
 * disk has lost the last writes to the tree.
 */
function defendSoundTree(
  pages: KeyPages,
  roots: readonly Root[],
  committed: Root,
  log: OwnLog | undefined,
): OwnHistory {
  const tree = pages.walk(committed, roots);
  const lastRevision = getRevision(tree.copies.at(-1)?.position ?? 0n);
  if (!tree.isIntact || lastRevision < committed.scheduledCompaction) return { roots };
  const end = toPosition(Math.max(1, lastRevision) + 1);
  const run = log?.hasEnd && log.run.continuesFrom(committed.index) ? log.run : undefined;
  const lastPositions = new Map(tree.copies.map(({ key, position }) => [key, position]));
  const isForeign = (copy: RecordCopy) =>
    copy.position < toPosition(lastRevision)
      ? copy.position > (lastPositions.get(copy.key) ?? end) && listCopiesAt(tree.copies, copy.position).length === 0
      : copy.position >= end && run !== undefined && isUnlogged(run, copy);
  pages.remove((page) =>
    'copies' in page ? page.copies.some(isForeign) : run !== undefined && findLastPosition(page) >= end,
  );
  return run === undefined ? { roots, doubtfulFrom: end } : { roots: roots.filter(({ index }) => index <= run.last) };
}

function isUnlogged(run: LogRun, copy: RecordCopy): boolean {
  return !copy.isDelete && copy.quality === 'plain' && lacksPut(run, copy);
}

/** Returns where the leaves begin to have two different records for one position, beyond what damage explains. */
function findFork(pages: KeyPages): Position | undefined {
  const copies = mergeCopies(pages.leaves).filter(({ quality }) => quality === 'plain');
  let disputed: Position[] = [];
  for (const [i, copy] of copies.entries()) {
    const twin = copies[i - 1];
    if (twin?.position !== copy.position || isSameChange(twin, copy)) continue;
    const previous = disputed.at(-1) ?? 0n;
    if (previous !== copy.position)
      disputed = [...(isAdjacent(previous, copy.position) ? disputed : []), copy.position];
    if (disputed.length > DIFFERENCES_IN_A_ROW_MAX || (twin.key !== copy.key && twin.valueCrc !== copy.valueCrc))
      return disputed[0];
  }
  return undefined;
}
