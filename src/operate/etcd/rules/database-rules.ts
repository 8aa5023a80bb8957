import { type Finding, names } from '../../health/finding.ts';
import { gaugeOf } from '../metrics.ts';
import { isFull, isRunning, type Member, type Observation, type RunningMember } from '../observation.ts';
import { anyOf, leaderLast, type Rule, type RuleContext } from '../rule.ts';

/** The part of the quota from which on a database is reported. */
const NEAR = 0.8;

/** Space that is worth a defragmentation, which stops a member for a moment. */
const UNUSED_BYTES = 100e6;

/** The first member that ran out of space stops the writes of all. */
export const fullDatabase: Rule = (observation, context) => {
  const alarms = observation.alarms.filter(({ type }) => type === 'NOSPACE');
  if (alarms.length === 0) return [];
  const disarm = { text: context.etcdctl(anyOf(observation), 'alarm disarm') };
  const affected = observation.members.filter(({ id }) => alarms.some(({ memberId }) => memberId === id));
  const full = observation.members.filter(isRunning).filter((member) => usedPart(member) >= NEAR);
  const isKnown = affected.filter(isRunning).some((member) => usedPart(member) > 0);
  if (full.length === 0 && isKnown) {
    const message = `Writes are still refused, although ${names(affected)} ${affected.length === 1 ? 'has' : 'have'} space again.`;
    return [{ code: 'state-full', nodes: affected, message, next: [disarm] }];
  }
  const quota = affected.find(isRunning)?.facts.quotaBytes;
  const limit = typeof quota === 'number' && quota > 0 ? ` of ${megabytes(quota)} MB` : '';
  // An alarm can outlive its member.
  const whose = affected.length === 0 ? 'a member' : names(affected);
  const [database, its] =
    affected.length > 1 ? ['databases', 'have reached their'] : ['database', 'has reached its'];
  const message = `Writes are refused: the ${database} of ${whose} ${its} quota${limit}.`;
  const next = [...freeSpace(observation, affected, context), disarm, LARGER_QUOTA];
  return [{ code: 'state-full', nodes: affected, message, next }];
};

const LARGER_QUOTA = {
  text: 'If the keys themselves need that much, start all members with a larger --quota-backend-bytes.',
};

/** Databases that will soon reach their quota. */
export const nearlyFullDatabase: Rule = (observation, context) => {
  const near = observation.members
    .filter(isRunning)
    .filter((member) => usedPart(member) >= NEAR && !context.explained.has(member))
    .toSorted((a, b) => usedPart(b) - usedPart(a));
  const [first] = near;
  if (first === undefined || observation.alarms.length > 0) return [];
  const { dbBytes, quotaBytes } = first.facts;
  const quota = megabytes(quotaBytes ?? 0);
  // Somebody has turned off the alarm without making space. The next write raises it again.
  const message = isFull(first)
    ? `Writes are refused: the database of ${first.name} has reached its quota of ${quota} MB.`
    : `Writes will soon be refused: the database of ${first.name} has ${megabytes(dbBytes ?? 0)} of ${quota} MB.`;
  return [
    {
      code: isFull(first) ? 'state-full' : 'quota-near',
      nodes: near,
      message,
      next: [...freeSpace(observation, near, context), LARGER_QUOTA],
    },
  ];
};

/** Removes old versions of keys, then gives their space back: etcd does neither by itself when it is full. */
function freeSpace(
  observation: Observation,
  full: readonly Member[],
  { etcdctl }: RuleContext,
): Finding['next'] {
  const members = leaderLast(observation);
  const running = members.filter(isRunning);
  const revision = Math.max(0, ...running.map(({ facts }) => facts.revision ?? 0));
  const compacted = Math.max(
    0,
    ...running.map(
      ({ answer }) => gaugeOf(answer.readings.at(-1)?.metrics, 'etcd_debugging_mvcc_compact_revision') ?? 0,
    ),
  );
  const isCompacted = revision <= compacted;
  // Only the member that gets the command waits until it is done.
  const [first] = full.filter(isRunning);
  const compact = etcdctl(
    first === undefined ? anyOf(observation) : [first],
    `compact --physical ${revision}`,
  );
  return [
    ...(isCompacted || revision === 0 ? [] : [{ text: compact }]),
    { text: etcdctl(members, 'defrag') },
  ];
}

/** Databases of which most is free. Reported while nothing else is wrong, because it can wait. */
export const unusedSpace: Rule = (observation, { explained, etcdctl }) => {
  const members = leaderLast(observation).filter(isRunning);
  const unused = members.filter((member) => {
    const { dbBytesInUse } = member.facts;
    const free = freeBytes(member);
    return free >= UNUSED_BYTES && free >= (dbBytesInUse ?? free + 1) && !explained.has(member);
  });
  const [first] = unused.toSorted((a, b) => freeBytes(b) - freeBytes(a));
  if (first === undefined) return [];
  const upTo = unused.length === 1 ? '' : 'up to ';
  const message = `${names(observation.members.filter((member) => unused.some(({ id }) => id === member.id)))} could free ${upTo}${megabytes(freeBytes(first))} of ${megabytes(first.facts.dbBytes ?? 0)} MB.`;
  const text = `${etcdctl(unused, 'defrag')}   # one after the other: each stops for a moment`;
  return [{ code: 'unused-space', nodes: unused, message, next: [{ text }] }];
};

/** The members have found that their data differs. */
export const differentData: Rule = (observation, { etcdctl }) => {
  const alarms = observation.alarms.filter(({ type }) => type === 'CORRUPT');
  if (alarms.length === 0) return [];
  const members = leaderLast(observation);
  const odd = oddHashes(observation.members.filter(isRunning));
  const named = observation.members.filter(({ id }) => alarms.some(({ memberId }) => memberId === id));
  const wrong = odd.length > 0 ? odd : named;
  const compare = { text: `${etcdctl(members, 'endpoint hashkv')}   # compares them` };
  const others = members.filter((each) => !wrong.includes(each));
  const disarm = {
    text: `${etcdctl(others.slice(-1), 'alarm disarm')}   # at last: writes are accepted again`,
  };
  if (wrong.length !== 1) {
    const message = 'Reads and writes are refused: the data of the members differs.';
    const text = 'Replace the member whose hash differs from that of the majority, then turn off the alarm:';
    return [{ code: 'states-differ', nodes: wrong, message, next: [compare, { text }, disarm] }];
  }
  const [member] = wrong;
  const message = `Reads and writes are refused: the data of ${member?.name} differs from that of the others.`;
  const next = [
    compare,
    { text: etcdctl(others.slice(-1), `member remove ${member?.id}`) },
    { text: `Stop etcd on the machine of ${member?.name}, and move its data directory away.` },
    {
      text: etcdctl(others.slice(-1), `member add ${member?.name} --peer-urls=${member?.peerUrls.join(',')}`),
    },
    { text: 'Start it with the settings that this prints.' },
    disarm,
  ];
  return [{ code: 'states-differ', nodes: wrong, message, next }];
};

/** The members whose hash differs from that of a majority in the same round and at the same revision. */
function oddHashes(members: readonly RunningMember[]): readonly Member[] {
  const hashed = members.flatMap((member) => {
    const { hash } = member.answer;
    return hash?.value === undefined ? [] : [{ member, hash, at: `${hash.round} ${hash.revision}` }];
  });
  const agreeing = hashed.map(({ at, hash }) =>
    hashed.filter((each) => each.at === at && each.hash.value === hash.value),
  );
  const most = agreeing.toSorted((a, b) => b.length - a.length)[0] ?? [];
  if (2 * most.length <= members.length) return [];
  const odd = hashed.filter((each) => each.at === most[0]?.at && !most.includes(each));
  return odd.map(({ member }) => member);
}

function usedPart({ facts: { dbBytes, quotaBytes } }: RunningMember): number {
  return dbBytes === null || !quotaBytes ? 0 : dbBytes / quotaBytes;
}

function freeBytes({ facts: { dbBytes, dbBytesInUse } }: RunningMember): number {
  return (dbBytes ?? 0) - (dbBytesInUse ?? dbBytes ?? 0);
}

function megabytes(bytes: number): number {
  return Math.round(bytes / 1e6);
}
