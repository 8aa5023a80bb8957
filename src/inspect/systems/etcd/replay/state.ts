import { areBytesEqual, decodeUtf8 } from '../../../../lib/bytes.ts';
import { type BucketRoot, readBucket, readBuckets } from '../../../../logfmt/containers/bbolt-buckets.ts';
import { type BoltItem, type BoltMeta, readBoltMeta } from '../../../../logfmt/containers/bbolt-pages.ts';
import { ProtoMessage } from '../../../../logfmt/containers/protobuf.ts';
import { padLikeMmap, readAhead } from '../../../../logfmt/read-ahead.ts';
import { readSha256 } from '../../../../logfmt/sha256.ts';
import type { Reading } from '../../../../logfmt/window.ts';
import type { ForeignMember } from '../../foreign-entry.ts';
import type { StateReport } from '../../log-format.ts';
import { memberIn } from '../words.ts';
import { Revisions, uint64Of } from './revisions.ts';

const SHA256_BYTES = 32;

/** A file is a backup if its length is a multiple of this and 32 bytes more (etcdutl: hasChecksum). */
const SECTOR_BYTES = 512;

/** If etcd writes to the file meanwhile, it is read again this often, unless it is long. */
const RACES_MAX = 3;
const READ_AGAIN_BYTES_MAX = 64 * 1024 * 1024;

/** Problems that are named. */
const PROBLEMS_MAX = 5;

/** The buckets whose values are Protocol Buffers, besides `key`. etcd decodes them when it starts. */
const MESSAGES: ReadonlySet<string> = new Set(['lease', 'authUsers', 'authRoles']);

/** The database of a member, `member/snap/db`, or a backup: the same with its SHA-256 at the end. */
export interface EtcdState extends StateReport {
  /** etcd can open it. */
  readonly isReadable: boolean;
  /** The last entry of the log whose changes it has; 0 if it does not say. */
  readonly consistentIndex: number;
  readonly members: readonly ForeignMember[];
}

/** What a walk through all pages finds. */
interface Contents {
  readonly meta: BoltMeta | undefined;
  readonly problems: readonly string[];
  readonly revisions: Revisions;
  readonly consistentIndex: number;
  readonly members: readonly ForeignMember[];
}

/** Checks what etcd does when it opens its database, and the hash of a backup. */
export function* readState(fileBytes: number): Reading<EtcdState> {
  const isBackup = fileBytes % SECTOR_BYTES === SHA256_BYTES;
  const databaseBytes = fileBytes - (isBackup ? SHA256_BYTES : 0);
  let contents = yield* readAhead(padLikeMmap(readContents()));
  let isBusy = yield* isDisturbed(contents);
  for (let races = 0; isBusy && races < RACES_MAX && fileBytes <= READ_AGAIN_BYTES_MAX; races++) {
    contents = yield* readAhead(padLikeMmap(readContents()));
    isBusy = yield* isDisturbed(contents);
  }
  const { meta, revisions, consistentIndex, members } = contents;
  const problemsInPages = isBusy ? [] : contents.problems.slice(0, PROBLEMS_MAX);
  const problems = [...problemsInPages];
  const wholeBytes = meta === undefined ? 0 : meta.pageCount * meta.pageSize;
  // It may have grown meanwhile.
  if (wholeBytes > databaseBytes && (yield { position: wholeBytes - 1, length: 1 }).length === 0)
    problems.push(`${wholeBytes - databaseBytes} bytes are missing at its end`);
  const rest = fileBytes % SECTOR_BYTES;
  if (rest !== 0 && !isBackup)
    problems.push('its last bytes are missing, among them a part of its SHA-256: "snapshot missing hash"');
  const isRight = isBackup ? yield* isHashRight(databaseBytes) : undefined;
  if (isRight === false)
    problems.push('its SHA-256 is wrong, so bytes have changed since it was saved: "expected sha256"');
  const checked = isBusy ? 'little, because etcd is writing to it' : 'structure, not values';
  return {
    ok: problems.length === 0,
    facts: [
      // Of a file that is damaged or changing, they would be wrong.
      ...(problemsInPages.length === 0 && !isBusy
        ? [fact('revision', revisions.last), fact('keys', revisions.liveKeys)]
        : []),
      ...(consistentIndex === 0 ? [] : [fact('consistentIndex', consistentIndex)]),
      fact('bytes', fileBytes),
      isRight === undefined ? fact('checked', checked) : fact('hash', isRight ? 'right' : 'wrong'),
    ],
    problems,
    isReadable: problemsInPages.length === 0,
    consistentIndex,
    members,
  };
}

function fact(name: string, value: number | string) {
  return { name, value: String(value) };
}

function* readContents(): Reading<Contents> {
  const problems: string[] = [];
  const damaged = (page: number, why: string) => {
    problems.push(`page ${page} is damaged: ${why}`);
  };
  const found = yield* readBuckets(damaged);
  const seen = new Set<number>();
  function* readAll(name: string, take: (item: BoltItem) => string | undefined): Reading<void> {
    const root: BucketRoot | undefined = found?.buckets.get(name);
    if (found === undefined || root === undefined) return;
    const items = (all: readonly BoltItem[]) => {
      for (const item of all) {
        const problem = take(item);
        if (problem !== undefined) problems.push(problem);
      }
    };
    yield* readBucket(root, found.meta, { onItems, onDamage }, seen);
  }
  if (found === undefined) problems.push('both copies of its metadata are damaged: "invalid database"');
  const values = new Map<string, Uint8Array>();
  const members: ForeignMember[] = [];
  for (const name of found?.buckets.keys() ?? []) {
    if (name === 'key') continue;
    yield* readAll(name, ({ key, value }) => {
      if (name === 'meta') values.set(decodeUtf8(key), value);
      if (name === 'members') members.push({ id: decodeUtf8(key), ...memberIn(decodeUtf8(value)) });
      const isGood = !MESSAGES.has(name) || ProtoMessage.decode(value) !== undefined;
      return isGood ? undefined : `a value in the bucket ${name} cannot be decoded`;
    });
  }
  const revisions = new Revisions({
    compacted: uint64Of(values.get('finishedCompactRev')),
    scheduled: uint64Of(values.get('scheduledCompactRev')),
  });
  yield* readAll('key', (item) => revisions.take(item));
  const consistentIndex = uint64Of(values.get('consistent_index'));
  return { meta: found?.meta, problems, revisions, consistentIndex, members };
}

/** etcd writes to pages that it needs no longer, so they can be those of another transaction by now. */
function* isDisturbed({ meta }: Contents): Reading<boolean> {
  return (yield* readBoltMeta())?.transaction !== meta?.transaction;
}

function* isHashRight(databaseBytes: number): Reading<boolean> {
  const hash = yield* readSha256(databaseBytes);
  return areBytesEqual(hash, yield { position: databaseBytes, length: SHA256_BYTES });
}
