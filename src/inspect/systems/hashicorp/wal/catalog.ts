import { decodeUtf8, tryDecodeUtf8 } from '../../../../lib/bytes.ts';
import { readBucket, readBuckets } from '../../../../logfmt/containers/bbolt-buckets.ts';
import { type BoltItem, readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import type { Reading } from '../../../../logfmt/window.ts';
import type { ServerFiles } from '../../log-format.ts';
import { segmentName } from './names.ts';

export const CATALOG_FILE = 'wal-meta.db';

/** How often reading begins again because the file has changed. */
const RACES_MAX = 20;

/** A segment in the catalog. Its program deletes files that are not there. */
export interface ListedSegment {
  readonly id: number;
  readonly firstIndex: number;
  /** It is full, or was closed because a new leader replaced its last entries. All but the last are. */
  readonly isSealed: boolean;
}

export interface Catalog {
  /** In order; empty before the first start. */
  readonly segments: readonly ListedSegment[];
  /** Term and vote, by the names of hashicorp/raft. Numbers are little-endian here. */
  readonly stable: ReadonlyMap<string, Uint8Array>;
}

/**
 * Reads `wal-meta.db`, a file of bbolt: the bucket `wal-meta` has the list of the segments in JSON, `stable` has the term and
 * the vote. Undefined if it is damaged.
 */
export function* readCatalog(): Reading<Catalog | undefined> {
  for (let races = 0; races < RACES_MAX; races++) {
    let isDamaged = false;
    const damaged = () => {
      isDamaged = true;
    };
    const found = yield* readBuckets(damaged);
    if (found === undefined) return undefined;
    const { buckets, meta } = found;
    const items: BoltItem[] = [];
    const visitor = { onItems: (more: readonly BoltItem[]) => items.push(...more), damaged };
    for (const name of ['stable', 'wal-meta']) {
      const root = buckets.get(name);
      if (root !== undefined) yield* readBucket(root, meta, visitor);
    }
    if ((yield* readBoltMeta())?.transaction !== meta.transaction) continue;
    const values = new Map(items.map(({ key, value }) => [decodeUtf8(key), value]));
    const segments = segmentsIn(values.get('m'));
    return isDamaged || !buckets.has('wal-meta') || segments === undefined
      ? undefined
      : { segments, stable: values };
  }
  return undefined;
}

function segmentsIn(json: Uint8Array | undefined): readonly ListedSegment[] | undefined {
  if (json === undefined) return [];
  try {
    const { Segments: listed }: { Segments?: unknown } = JSON.parse(tryDecodeUtf8(json) ?? '');
    return Array.isArray(listed) ? listed.map(segmentIn) : undefined;
  } catch {
    // Damaged, as the caller reports.
    return undefined;
  }
}

function segmentIn(segment: { ID?: unknown; BaseIndex?: unknown; SealTime?: unknown }): ListedSegment {
  return {
    id: Number(segment.ID),
    firstIndex: Number(segment.BaseIndex),
    isSealed: !String(segment.SealTime).startsWith('0001-'),
  };
}

/** Why a server would not open its log, although the segments that are there are whole. */
export async function whyNotOpened(files: ServerFiles): Promise<string | undefined> {
  // First, because the program adds a segment to the catalog before it makes the file.
  const names = await files.list('.');
  const catalog = await files.read(CATALOG_FILE, readCatalog);
  if (catalog === undefined) {
    const isCopy = !/(^|\/)wal\/?$/.test(files.directory);
    if (!names.includes(CATALOG_FILE))
      return isCopy ? undefined : `would not start, because ${CATALOG_FILE} is missing`;
    return `would not start, because ${CATALOG_FILE} is damaged`;
  }
  const missing = catalog.segments.filter((segment) => segment.isSealed).map(segmentName);
  const [first] = missing.filter((name) => !names.includes(name));
  return first === undefined ? undefined : `would not start, because ${first} is missing`;
}
