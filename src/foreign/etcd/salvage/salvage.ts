// Writes a backup from the remains of a broken etcd, and reports what is doubtful in it.

import { open } from 'node:fs/promises';
import { runFileParser } from '../../../inspect/log/foreign/server-files.ts';
import type { OnProgress } from '../../../inspect/log/progress.ts';
import { toKeyBytes } from '../../../inspect/model/binary-key.ts';
import { tryDecodeUtf8 } from '../../../lib/bytes.ts';
import { createUsageError, RaftError } from '../../../lib/errors.ts';
import { createWriteError } from '../../../lib/fs-errors.ts';
import { compareBigInts } from '../../../lib/math.ts';
import { writeFileAtomic } from '../../../lib/sys/atomic-write.ts';
import { syncFile } from '../../../lib/sys/platform/files.ts';
import { type BoltPair, encodeBoltFile } from '../../containers/bbolt-writer.ts';
import { readSha256 } from '../../containers/sha256.ts';
import { isDamagedObject } from '../../kubernetes/check-object.ts';
import { RootFinder } from '../../kubernetes/key-roots.ts';
import { formatObjectName, parseObjectKey } from '../undelete/object-key.ts';
import { encodeRecord, layOutBuckets, REPLACED_LEASE_TTL_SECONDS } from './backup.ts';
import type { Doubt, KeyVerdict } from './evidence.ts';
import { type Findings, gatherFindings } from './gather.ts';
import { getRevision, hasGap } from './positions.ts';
import type { Remains } from './read-remains.ts';
import { ValueReader } from './value-reader.ts';

const WRITE_CHUNK_BYTES = 1024 * 1024;

export interface SalvageOptions {
  readonly output: string;
  /** Whether to leave out the keys that may have been deleted. */
  readonly dropsDoubtful: boolean;
  /** Whether to write a backup without authentication if the users and roles are lost. */
  readonly mayLackUsers: boolean;
  /** Starts a phase, and returns the callback for its progress. */
  readonly beginPhase?: (label: 'Reading' | 'Writing') => OnProgress;
}

export interface DoubtfulKey {
  /** Has U+FFFD for bytes that are not UTF-8. `keyBase64` is then set. */
  readonly key: string;
  readonly keyBase64?: string;
  /** The name of a Kubernetes object, such as `deployments shop/api`. */
  readonly object?: string;
  /** `unreadable` means that the value is damaged and no older one is left. */
  readonly doubts: readonly (Doubt | 'unreadable')[];
  /** Whether the backup has the key. */
  readonly kept: boolean;
  /** Null for a value from the log whose revision is unknown. */
  readonly revision: number | null;
  readonly file: string;
  readonly offset: number;
}

export interface SalvageReport
  extends Pick<
    Findings,
    | 'revision'
    | 'members'
    | 'contradictedLogs'
    | 'detachedLogs'
    | 'damagedBackups'
    | 'uncommitted'
    | 'hasV2Keys'
    | 'mayLackBump'
  > {
  /** Keys that nothing up to `revision` can have changed. */
  readonly certainCount: number;
  /** Intact keys that a lost revision may have changed or deleted. */
  readonly exposedCount: number;
  listExposedKeys(): Iterable<Omit<DoubtfulKey, 'doubts' | 'kept'>>;
  /** How many certain or exposed keys have a value that neither a checksum nor a second file confirms. */
  readonly uncheckedCount: number;
  /** How many of them differ in one file from the log, or from most other copies. */
  readonly correctedCount: number;
  readonly doubtfulKeys: readonly DoubtfulKey[];
  /** The revisions whose changes are lost, all or some. Both ends are included. */
  readonly lostRanges: readonly { readonly first: number; readonly last: number }[];
  readonly authentication: 'enabled' | 'disabled' | 'lost';
  /** Set if users and roles lack any change after this revision. */
  readonly authenticationRevision: number | undefined;
  readonly usersWithoutPassword: readonly string[];
  /** How many leases were lost and have been made again. */
  readonly replacedLeaseCount: number;
}

/** Errors: `usage`, those of `gatherFindings`, and of writing a new file. */
export async function salvage(inputs: readonly Remains[], options: SalvageOptions): Promise<SalvageReport> {
  const { output, dropsDoubtful, beginPhase = () => () => {} } = options;
  using values = new ValueReader();
  const findings = await gatherFindings(inputs, { values, onProgress: beginPhase('Reading') });
  if (findings.accounts === undefined && !options.mayLackUsers)
    throw createUsageError(
      'The users and roles are lost, so a restored cluster would have no authentication. Nothing was written.',
      [
        'To take them from another copy, name it too, or add --backup FILE.',
        'If etcd had no users, as under Kubernetes, or you will create them again, add --without-users.',
      ],
    );
  const verdicts = [...findings.keys.values()].filter(({ exists }) => exists);
  verdicts.sort((a, b) => compareBigInts(a.record.position, b.record.position));
  const isDropped = ({ doubts, isDeletedInLog }: KeyVerdict) =>
    isDeletedInLog === true || (dropsDoubtful && doubts.includes('deleted'));
  const unreadable = new Set(verdicts.filter(({ record }) => record.quality === 'unreadable'));
  const chosen = verdicts.filter((verdict) => !unreadable.has(verdict) && !isDropped(verdict));
  const leases = new Map(findings.leases);
  for (const { record } of chosen)
    if (record.lease !== 0n && !leases.has(record.lease)) leases.set(record.lease, BigInt(REPLACED_LEASE_TTL_SECONDS));
  const onProgress = beginPhase('Writing');
  const finder = new RootFinder();
  function* readRecords(): Generator<BoltPair> {
    let doneBytes = 0;
    for (const [i, verdict] of chosen.entries()) {
      const { record } = verdict;
      const value = values.readValue(record);
      finder.observe(record.key, value);
      // One object that does not decode makes the API server fail to list any of its kind.
      const mayBeDamaged = findings.isKubernetes && record.quality !== 'checksummed';
      if (mayBeDamaged && isDamagedObject(record.key, value, finder.roots)) unreadable.add(verdict);
      else yield encodeRecord(record, value);
      doneBytes += value.length;
      onProgress(doneBytes, (doneBytes * chosen.length) / (i + 1));
    }
  }
  await writeBackup(
    output,
    layOutBuckets({ ...findings, leases, records: readRecords(), revision: findings.nextRevision - 1 }),
  );
  const isDoubtful = (verdict: KeyVerdict) => verdict.doubts.length > 0 || unreadable.has(verdict);
  const doubtfulKeys = verdicts.filter(isDoubtful).map((verdict) => {
    const doubts = unreadable.has(verdict) ? [...verdict.doubts, 'unreadable' as const] : verdict.doubts;
    return {
      ...describeKey(verdict, findings, finder.roots),
      doubts,
      kept: !unreadable.has(verdict) && !isDropped(verdict),
    };
  });
  const intact = verdicts.filter((verdict) => !isDoubtful(verdict));
  const exposed = intact.filter(
    ({ exposedFrom }) => findings.detachedLogs.length > 0 || hasGap(findings.holes, exposedFrom),
  );
  return {
    ...summarize(findings),
    certainCount: intact.length - exposed.length,
    exposedCount: exposed.length,
    *listExposedKeys() {
      for (const verdict of exposed) yield describeKey(verdict, findings, finder.roots);
    },
    uncheckedCount: intact.filter(({ record, isInSeveralFiles }) => record.quality === 'plain' && !isInSeveralFiles)
      .length,
    correctedCount: intact.filter(({ hasWrongCopy }) => hasWrongCopy).length,
    doubtfulKeys,
    replacedLeaseCount: leases.size - findings.leases.size,
  };
}

function summarize({ revision, holes, accounts, accountsRevision = revision, ...findings }: Findings) {
  const lostRanges: { first: number; last: number }[] = [];
  for (const { start, end } of holes) {
    const [first, last, previous] = [getRevision(start), getRevision(end - 1n), lostRanges.at(-1)];
    if (previous !== undefined && first <= previous.last + 1) previous.last = last;
    else lostRanges.push({ first, last });
  }
  return {
    revision,
    lostRanges,
    authentication: accounts === undefined ? 'lost' : accounts.permissions.contents.isEnabled ? 'enabled' : 'disabled',
    authenticationRevision: accountsRevision < revision ? Math.max(1, accountsRevision) : undefined,
    usersWithoutPassword: accounts?.usersWithoutPassword ?? [],
    members: findings.members,
    contradictedLogs: findings.contradictedLogs,
    detachedLogs: findings.detachedLogs,
    damagedBackups: findings.damagedBackups,
    mayLackBump: findings.mayLackBump,
    hasV2Keys: findings.hasV2Keys,
    uncommitted: findings.uncommitted,
  } as const;
}

function describeKey(
  { record }: KeyVerdict,
  { revision: lastRevision }: Findings,
  roots: readonly string[],
): Omit<DoubtfulKey, 'doubts' | 'kept'> {
  const bytes = Buffer.from(toKeyBytes(record.key));
  const key = bytes.toString();
  const object = parseObjectKey(key, roots);
  const revision = getRevision(record.position);
  return {
    key,
    ...(tryDecodeUtf8(bytes) === undefined && { keyBase64: bytes.toString('base64') }),
    ...(object && {
      object: `${object.resource}${object.group ? `.${object.group}` : ''} ${formatObjectName(object)}`,
    }),
    revision: revision > lastRevision ? null : revision,
    file: record.file.name,
    offset: record.offset,
  };
}

/** Writes a bbolt file followed by its SHA-256, as `etcdctl snapshot save` does. */
async function writeBackup(path: string, buckets: ReadonlyMap<string, Iterable<BoltPair>>): Promise<void> {
  let metaPages: Uint8Array;
  function* joinPages(): Generator<Uint8Array> {
    const pages = encodeBoltFile(buckets);
    let [step, chunk, chunkBytes] = [pages.next(), [] as Uint8Array[], 0];
    for (; step.done !== true; step = pages.next()) {
      chunk.push(step.value);
      chunkBytes += step.value.length;
      if (chunkBytes < WRITE_CHUNK_BYTES) continue;
      yield Buffer.concat(chunk);
      [chunk, chunkBytes] = [[], 0];
    }
    metaPages = step.value;
    yield Buffer.concat(chunk);
  }
  const finish = async (temporaryPath: string) => {
    const file = await open(temporaryPath, 'r+');
    try {
      await file.write(metaPages, 0, metaPages.length, 0);
      const hash = (await runFileParser(temporaryPath, readSha256)) ?? new Uint8Array(0);
      await file.write(hash, 0, hash.length, (await file.stat()).size);
      await syncFile(file);
    } finally {
      await file.close();
    }
  };
  await writeFileAtomic(path, joinPages(), { beforeRename: finish }).catch((cause: unknown) => {
    throw cause instanceof RaftError ? cause : createWriteError(path, cause);
  });
}
