// Looks for the values that a compaction has removed. Their pages are free, and keep their bytes until etcd reuses
// them. Each member reuses different pages.

import { runFileParser } from '../../../inspect/log/foreign/server-files.ts';
import { areBytesEqual } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { readBoltMeta } from '../../containers/bbolt-pages.ts';
import { guessPageSize, isOverwritten, scanBoltPages } from '../../containers/bbolt-scan.ts';
import { isDamagedObject } from '../../kubernetes/check-object.ts';
import type { DatabaseFile } from '../database-file.ts';
import { decodeValidRecord, hasZeroedSector } from '../salvage/leaves.ts';
import { decodePosition } from '../salvage/positions.ts';
import { decodeKeyText } from '../store/effects.ts';
import type { Deletion, DeletionHistory, DeletionReader, TrackerOptions } from './deletions.ts';
import { isTransientKey, parseObjectKey } from './object-key.ts';

interface FoundVersion {
  readonly revision: number;
  readonly storedValue: Uint8Array;
  readonly hasLease: boolean;
  readonly mayBeZeroed: boolean;
}

type FoundVersions = Map<string, FoundVersion[]>;

/** Scans the files only if a value is missing that no earlier scan has looked for. */
export function addFreePages(
  readDeletions: DeletionReader,
  files: readonly DatabaseFile[],
  { decrypt }: TrackerOptions,
): DeletionReader {
  let found: FoundVersions | undefined;
  let searchedKeys = new Set<string>();
  return async (needsValue) => {
    const history = await readDeletions(needsValue);
    const { existing, ranges, roots } = history;
    const missing = new Set(history.deletions.filter(lacksLastVersion).map(({ key }) => key));
    if (missing.size === 0 && ranges.length === 0) return history;
    if (found === undefined || [...missing].some((key) => !searchedKeys.has(key)))
      found = await scanFiles(files, (key) => missing.has(key) || (!existing.has(key) && !!findRange(history, key)));
    searchedKeys = missing;
    const all = [...history.deletions, ...listRangeDeletions(history, found)].sort((a, b) => a.end - b.end || 0);
    const lastDeletions = new Map(all.map((each) => [each.key, each]));
    const deletions = all.map((deletion) => {
      const { key, lastRevision } = deletion;
      // Without a revision, nothing tells the deleted value from that of a later key with the same name.
      const isAmbiguous = lastRevision === undefined && (existing.has(key) || lastDeletions.get(key) !== deletion);
      if (isAmbiguous || !lacksLastVersion(deletion)) return deletion;
      // Other deletions refer to this one as their container, so it must stay the same object.
      return Object.assign(deletion, chooseVersion(deletion, found?.get(key) ?? [], roots, decrypt));
    });
    return { ...history, deletions };
  };
}

/** The last version of an object that was terminating cannot replace the one from before that. */
function lacksLastVersion({ isValueKnown, isPossiblyOutdated, lastRevision, start }: Deletion): boolean {
  return !isValueKnown || (isPossiblyOutdated && lastRevision !== undefined && start.timeMs === undefined);
}

function findRange({ ranges, roots }: DeletionHistory, key: string) {
  return isTransientKey(key, roots) ? undefined : ranges.find(({ hasKey }) => hasKey(key));
}

/** Lists the keys of deleted ranges that only free pages name. They may also have been deleted before. */
function* listRangeDeletions(history: DeletionHistory, found: FoundVersions): Generator<Deletion> {
  const deletedKeys = new Set(history.deletions.map(({ key }) => key));
  for (const key of [...found.keys()].sort()) {
    const end = deletedKeys.has(key) ? undefined : findRange(history, key)?.position;
    if (end === undefined) continue;
    yield {
      key,
      object: parseObjectKey(key, history.roots),
      value: undefined,
      lastValue: undefined,
      isValueKnown: false,
      isPossiblyOutdated: false,
      mayNeverHaveExisted: false,
      start: { earliest: end, latest: end },
      end,
      isLeaseExpiry: found.get(key)?.every(({ hasLease }) => hasLease) === true,
    };
  }
}

/** A version is the last one only if it has the revision that the delete compared, and decodes. */
function chooseVersion(
  { key, object, lastRevision, isValueKnown, value: loggedValue }: Deletion,
  versions: readonly FoundVersion[],
  roots: readonly string[],
  decrypt: TrackerOptions['decrypt'],
): Partial<Deletion> {
  const [best, rival] = versions
    .filter(({ revision }) => revision <= (lastRevision ?? revision))
    .map((version) => {
      const value = decrypt?.(key, version.storedValue) ?? version.storedValue;
      const isDamaged = object !== undefined && isDamagedObject(key, value, roots);
      return { ...version, value, isDamaged, isChecked: isDamaged === false && !version.mayBeZeroed };
    })
    .filter(({ isDamaged }) => isDamaged !== true)
    .sort((a, b) => b.revision - a.revision || Number(b.isChecked) - Number(a.isChecked));
  if (best === undefined) return {};
  const { revision, value, storedValue, isChecked } = best;
  const isLast = revision === lastRevision && isChecked && !(rival?.revision === revision && rival.isChecked);
  if (isValueKnown && !isLast) return {};
  if (loggedValue !== undefined && areBytesEqual(loggedValue, value)) return { isPossiblyOutdated: false };
  return {
    value,
    ciphertext: value === storedValue ? undefined : storedValue,
    lastValue: value,
    isValueKnown: true,
    isPossiblyOutdated: !isLast,
    mayNeverHaveExisted: false,
    freePage: isLast ? 'last' : revision < (lastRevision ?? 0) ? 'older' : 'unconfirmed',
  };
}

async function scanFiles(files: readonly DatabaseFile[], isWanted: (key: string) => boolean): Promise<FoundVersions> {
  const found: FoundVersions = new Map();
  for (const file of files) {
    const report = await file.check();
    // The free pages of a backup can hold later writes, which a cluster that was restored from it never had.
    const lastRevision = report?.condition === 'sound' ? report.lastRevision : Number.POSITIVE_INFINITY;
    const accepts = (key: string, revision: number) => revision <= lastRevision && isWanted(key);
    await runFileParser(file.path, (fileBytes) => collectVersions(fileBytes, accepts, found));
  }
  return found;
}

function* collectVersions(
  fileBytes: number,
  accepts: (key: string, revision: number) => boolean,
  found: FoundVersions,
): ReadSteps<void> {
  const pageSize = (yield* readBoltMeta())?.pageSize ?? (yield* guessPageSize());
  yield* scanBoltPages(fileBytes, pageSize, (leaf) => {
    for (const item of leaf.page.type === 'leaf' ? leaf.page.items : []) {
      const record = decodePosition(item.key) === undefined ? undefined : decodeValidRecord(item);
      if (record?.stored === undefined || item.valueOffset + item.value.length > fileBytes) continue;
      const [key, { revision }, { value, lease }] = [decodeKeyText(record.key), record, record.stored];
      if (!accepts(key, revision) || isOverwritten(leaf, item, pageSize)) continue;
      const versions = found.get(key) ?? [];
      if (versions.some((each) => each.revision === revision && areBytesEqual(each.storedValue, value))) continue;
      // The last byte of an object is a zero, and padding can follow it.
      const mayBeZeroed = hasZeroedSector(value.subarray(0, -1), leaf.bytes);
      versions.push({ revision, storedValue: new Uint8Array(value), hasLease: lease !== 0n, mayBeZeroed });
      found.set(key, versions);
    }
  });
}
