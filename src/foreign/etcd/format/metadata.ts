// Decodes what etcd's database records about itself and its cluster.

import type { ForeignMember } from '../../../inspect/model/foreign-entry.ts';
import { decodeUtf8, EMPTY_BYTES } from '../../../lib/bytes.ts';
import type { BoltPair } from '../../containers/bbolt-writer.ts';
import { ProtoMessage } from '../../containers/protobuf.ts';
import { formatEtcdId, parseMemberAttributes } from './describe-entry.ts';
import { AlarmMember } from './messages.ts';
import { decodeUint64BE } from './revisions.ts';

export const METADATA_BUCKETS = ['meta', 'cluster', 'members', 'members_removed', 'alarm', 'auth'] as const;

/** The value of etcdserverpb.AlarmType for CORRUPT. The only other alarm is NOSPACE. */
const CORRUPT_ALARM = 2n;

export interface Alarm {
  readonly memberId: string;
  readonly isCorrupt: boolean;
}

export function createAlarm(memberId: bigint, type: bigint): Alarm {
  return { memberId: formatEtcdId(memberId), isCorrupt: type === CORRUPT_ALARM };
}

export interface DatabaseMetadata {
  /** The index and term of the last entry applied to it; 0 if not recorded, like the term before etcd 3.5. */
  readonly index: bigint;
  readonly term: bigint;
  readonly finishedCompaction: number;
  /** Later than `finishedCompaction` while a compaction runs, and after a restore with a bumped revision. */
  readonly scheduledCompaction: number;
  /** The revision of the last compaction, which is the oldest whose state is known; 1 without a compaction. */
  readonly firstRevision: number;
  readonly members: readonly ForeignMember[];
  readonly removedMemberIds: readonly string[];
  readonly alarms: readonly Alarm[];
  readonly hasAuthentication: boolean;
  /** Such as `3.5.0`; empty if it is not recorded. */
  readonly clusterVersion: string;
}

/** A missing bucket counts as empty. */
export function decodeMetadata(buckets: ReadonlyMap<string, readonly BoltPair[]>): DatabaseMetadata {
  type Name = (typeof METADATA_BUCKETS)[number];
  const list = (bucket: Name) => buckets.get(bucket) ?? [];
  const find = (bucket: Name, name: string) => list(bucket).find(({ key }) => decodeUtf8(key) === name)?.value;
  const finishedCompaction = decodeUint64BE(find('meta', 'finishedCompactRev'));
  const scheduledCompaction = Math.max(finishedCompaction, decodeUint64BE(find('meta', 'scheduledCompactRev')));
  return {
    index: BigInt(decodeUint64BE(find('meta', 'consistent_index'))),
    term: BigInt(decodeUint64BE(find('meta', 'term'))),
    finishedCompaction,
    scheduledCompaction,
    firstRevision: Math.max(1, scheduledCompaction),
    members: list('members').map(({ key, value }) => decodeStoredMember(key, value)),
    removedMemberIds: list('members_removed').map(({ key }) => decodeUtf8(key)),
    alarms: list('alarm').flatMap(({ key }) => {
      // An alarm is stored in the key.
      const alarm = ProtoMessage.decode(key);
      return alarm === undefined
        ? []
        : createAlarm(alarm.getUint64(AlarmMember.memberId), alarm.getUint64(AlarmMember.alarm));
    }),
    hasAuthentication: find('auth', 'authEnabled')?.[0] === 1,
    clusterVersion: decodeUtf8(find('cluster', 'clusterVersion') ?? EMPTY_BYTES),
  };
}

/** Decodes an item of the bucket `members`. */
function decodeStoredMember(key: Uint8Array, value: Uint8Array): ForeignMember {
  const json = decodeUtf8(value);
  return { id: decodeUtf8(key), ...parseMemberAttributes(json), isLearner: json.includes('"isLearner":true') };
}
