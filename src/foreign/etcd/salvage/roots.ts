// Reads the roots of a damaged database, and the small buckets below them. Each transaction writes a new root, so the
// free pages usually have a few older ones.

import { areBytesEqual, decodeUtf8 } from '../../../lib/bytes.ts';
import type { ReadSteps } from '../../../logfmt/window.ts';
import { type BucketRoot, decodeBucketRoot, readBucket } from '../../containers/bbolt-buckets.ts';
import type { BoltItem, PageLayout } from '../../containers/bbolt-pages.ts';
import type { BoltPair } from '../../containers/bbolt-writer.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { parseMemberAttributes } from '../format/describe-entry.ts';
import { AuthUser, StoredLease } from '../format/messages.ts';
import { decodeMetadata } from '../format/metadata.ts';

/** An older root adds little, because bbolt has reused the pages in which it differed. */
const ROOTS_MAX = 4;

export interface Root {
  readonly pageId: number;
  /** The last log entry that had been applied. */
  readonly index: bigint;
  readonly scheduledCompaction: number;
  readonly finishedCompaction: number;
  readonly keyRoot: BucketRoot | undefined;
  /** The other buckets, if they are intact. */
  readonly buckets: ReadonlyMap<BucketName, readonly BoltPair[]>;
}

const hasText = ({ key, value }: BoltPair) => key.length > 0 && !key.includes(0) && !value.includes(0);

/** The name of a user or role is both its key and its first field. Neither has two zeros in a row. */
const hasOwnName = ({ key, value }: BoltPair) =>
  key.length > 0 &&
  areBytesEqual(key, ProtoMessage.decode(value)?.getBytes(AuthUser.name) ?? value) &&
  !decodeUtf8(value).includes('\0\0');

/** For each bucket, a test that fails for a zeroed item and for one of another bucket, as in a reused page. */
const ITEM_CHECKS = {
  alarm: ({ key }) => key.length > 0 && ProtoMessage.decode(key) !== undefined,
  auth: ({ key }) => ['authEnabled', 'authRevision'].includes(decodeUtf8(key)),
  authRoles: (item) => hasOwnName(item) && ProtoMessage.decode(item.value)?.has(AuthUser.options) === false,
  authUsers: (item) =>
    hasOwnName(item) && /^(\$2|$)/.test(ProtoMessage.decode(item.value)?.getString(AuthUser.password) ?? ''),
  cluster: hasText,
  lease: ({ key, value }) => key.length === 8 && Boolean(ProtoMessage.decode(value)?.getUint64(StoredLease.ttl)),
  members: (item) => hasText(item) && parseMemberAttributes(decodeUtf8(item.value)).peerUrls !== undefined,
  meta: ({ key }) => key.length > 0 && !key.includes(0),
} satisfies Record<string, (item: BoltPair) => boolean>;

export type BucketName = keyof typeof ITEM_CHECKS;

export const BUCKET_NAMES = Object.keys(ITEM_CHECKS) as readonly BucketName[];

interface FileShape extends PageLayout {
  /** The root that the meta pages name. */
  readonly committedRootId: number | undefined;
}

/** Returns the newest roots first, with only the bucket `meta`. */
export function* listRoots(pageIds: readonly number[], shape: FileShape): ReadSteps<readonly Root[]> {
  const { committedRootId } = shape;
  const candidates: Root[] = [];
  for (const pageId of pageIds) candidates.push(...(yield* readRoot(pageId, shape, ['meta'])));
  return candidates.sort(
    (a, b) =>
      b.scheduledCompaction - a.scheduledCompaction ||
      Number(b.index - a.index) ||
      b.finishedCompaction - a.finishedCompaction ||
      Number(b.pageId === committedRootId) - Number(a.pageId === committedRootId),
  );
}

/** Reads all small buckets of the newest `candidates`, and of the committed one. */
export function* readNewestRoots(candidates: readonly Root[], shape: FileShape): ReadSteps<readonly Root[]> {
  const chosen = candidates.filter(({ pageId }, i) => i < ROOTS_MAX || pageId === shape.committedRootId);
  const roots: Root[] = [];
  for (const { pageId } of chosen) roots.push(...(yield* readRoot(pageId, shape, BUCKET_NAMES)));
  return roots;
}

/** Returns no root if its bucket `meta` is damaged, because its age is then unknown. */
function* readRoot(pageId: number, layout: PageLayout, names: readonly BucketName[]): ReadSteps<readonly Root[]> {
  const { items } = yield* readItems(pageId, layout);
  const bucketRoots = new Map(
    items.filter((item) => item.isBucket).map((item) => [decodeUtf8(item.key), decodeBucketRoot(item)]),
  );
  const buckets = new Map<BucketName, readonly BoltPair[]>();
  for (const name of names) {
    const root = bucketRoots.get(name);
    const bucket = root === undefined ? undefined : yield* readItems(root, layout);
    if (bucket?.isIntact && bucket.items.every(ITEM_CHECKS[name])) buckets.set(name, bucket.items);
  }
  if (!buckets.has('meta')) return [];
  const { index, scheduledCompaction, finishedCompaction } = decodeMetadata(buckets);
  return [{ pageId, index, scheduledCompaction, finishedCompaction, keyRoot: bucketRoots.get('key'), buckets }];
}

function* readItems(root: BucketRoot, layout: PageLayout) {
  const bucket = { items: [] as BoltItem[], isIntact: true };
  const onDamage = () => {
    bucket.isIntact = false;
  };
  yield* readBucket(root, layout, { onItems: (items) => bucket.items.push(...items), onDamage });
  return bucket;
}
