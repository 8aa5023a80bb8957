// Reads the catalog of HashiCorp's raft-wal, which lists the log's segment files and stores the term and vote.

import type { ServerFiles } from '../../../inspect/model/log-format.ts';
import { decodeUtf8, tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { tryParseJson } from '../../../lib/json.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { readBucket, readBuckets } from '../../containers/bbolt-buckets.ts';
import { findFreeListProblem } from '../../containers/bbolt-free-list.ts';
import { type BoltItem, readBoltMeta } from '../../containers/bbolt-pages.ts';
import { formatWalSegmentName } from './segment.ts';

export const CATALOG_FILE = 'wal-meta.db';

const REREADS_MAX = 20;

/** A segment listed in the catalog. The server deletes segment files that are not listed. */
export interface CatalogSegment {
  readonly id: number;
  readonly firstIndex: number;
  /** The first entry that has not been deleted. Earlier entries stay in the file, but the server cannot read them. */
  readonly minIndex: number;
  /** True for all but the last segment. A segment is sealed when it is full, or when a leader replaces its tail. */
  readonly isSealed: boolean;
}

export interface WalCatalog {
  /** The segments in order; empty before the server's first start. */
  readonly segments: readonly CatalogSegment[];
  /** The term and the vote, under the keys of hashicorp/raft's stable store. raft-wal writes numbers little-endian. */
  readonly stableStoreValues: ReadonlyMap<string, Uint8Array>;
}

/**
 * Reads `wal-meta.db`, a bbolt file. The bucket `wal-meta` contains the segment list as JSON under the key `m`, and
 * the bucket `stable` contains the term and the vote. Returns undefined if the file is damaged or keeps changing.
 */
export function* readWalCatalog(): ReadSteps<WalCatalog | undefined> {
  for (let rereads = 0; rereads < REREADS_MAX; rereads++) {
    let isDamaged = false;
    const onDamage = () => {
      isDamaged = true;
    };
    const database = yield* readBuckets(onDamage);
    if (database === undefined) return undefined;
    const { buckets, meta } = database;
    const items: BoltItem[] = [];
    const visitor = { onItems: (batch: readonly BoltItem[]) => items.push(...batch), onDamage };
    for (const name of ['stable', 'wal-meta']) {
      const root = buckets.get(name);
      if (root !== undefined) yield* readBucket(root, meta, visitor);
    }
    if ((yield* findFreeListProblem(meta, new Set([meta.rootPageId]))) !== undefined) onDamage();
    // Start over if the server has changed the file during the read.
    if ((yield* readBoltMeta())?.transactionId !== meta.transactionId) continue;
    const values = new Map(items.map(({ key, value }) => [decodeUtf8(key), value]));
    const segments = parseSegmentList(values.get('m'));
    return isDamaged || !buckets.has('wal-meta') || segments === undefined
      ? undefined
      : { segments, stableStoreValues: values };
  }
  return undefined;
}

/** Returns undefined if the list is damaged. */
function parseSegmentList(json: Uint8Array | undefined): readonly CatalogSegment[] | undefined {
  if (json === undefined) return [];
  const { Segments: segments } = Object(tryParseJson(tryDecodeUtf8(json)));
  return Array.isArray(segments) && !segments.includes(null) ? segments.map(toCatalogSegment) : undefined;
}

function toCatalogSegment(segment: Readonly<Record<string, unknown>>): CatalogSegment {
  return {
    id: Number(segment.ID),
    firstIndex: Number(segment.BaseIndex),
    minIndex: Number(segment.MinIndex),
    // An unsealed segment has Go's zero time, which is in the year 1.
    isSealed: !String(segment.SealTime).startsWith('0001-'),
  };
}

/** Returns why a server would not open its log: the catalog is missing or damaged, or a sealed segment is missing. */
export async function findWalOpenFailure(files: ServerFiles): Promise<string | undefined> {
  // List the files first, because a running server removes a segment from the catalog before it deletes the file.
  const names = await files.list('.');
  const catalog = await files.read(CATALOG_FILE, readWalCatalog);
  if (catalog === undefined) {
    // Segments outside a `wal` directory are probably a copy, which need not include the catalog.
    const isOutsideWalDirectory = !/(^|\/)wal\/?$/.test(files.directory);
    if (!names.includes(CATALOG_FILE))
      return isOutsideWalDirectory ? undefined : `would not start, because ${CATALOG_FILE} is missing`;
    return `would not start, because ${CATALOG_FILE} is damaged`;
  }
  // Skip the unsealed segment, because the server adds it to the catalog before it creates the file.
  const sealedNames = catalog.segments.filter((segment) => segment.isSealed).map(formatWalSegmentName);
  const [firstMissing] = sealedNames.filter((name) => !names.includes(name));
  return firstMissing === undefined ? undefined : `would not start, because ${firstMissing} is missing`;
}
