import { pluralize } from '../../lib/text/pluralize.ts';
import { DAY_MS } from '../../lib/time.ts';
import { isDueForRenewal, type Validity } from '../../net/tls/validity.ts';
import { type Finding, formatNodeNames } from '../health/finding.ts';
import type { Problem } from '../health/overview.ts';
import { findClockSkew } from '../health/rules/clock-rules.ts';
import { runRules } from '../health/rules/run-rules.ts';
import { type EtcdMember, type EtcdObservation, isMemberRunning } from './observation.ts';
import type { EtcdRule, EtcdRuleContext } from './rule.ts';
import {
  findDisconnectedFollowers,
  findLostEtcdQuorum,
  findMissingEtcdLeader,
  findMissingMembers,
  findOtherEtcdClusters,
  findPartitionedMembers,
  findRemovedMembers,
  findSplitBrain,
  findUnlistedAddresses,
  findUnstartedMembers,
} from './rules/availability-rules.ts';
import {
  findDivergedData,
  findFragmentedDatabases,
  findFullDatabases,
  findNearlyFullDatabases,
} from './rules/database-rules.ts';
import {
  findFrequentEtcdElections,
  findLaggingMembers,
  findMixedVersions,
  findPromotableLearners,
  findSlowEtcdDisks,
  findSlowEtcdNetwork,
} from './rules/performance-rules.ts';

const EXPIRY_WARNING_MS = 30 * DAY_MS;

/** Certificates with at most this lifetime are assumed to be renewed automatically. */
const SHORT_LIFETIME_MS = 7 * DAY_MS;

function shouldWarnOfExpiry(validity: Validity, nowMs: number): boolean {
  const isShortLived = validity.endsMs - validity.startsMs <= SHORT_LIFETIME_MS;
  return isShortLived ? isDueForRenewal(validity, nowMs) : validity.endsMs - nowMs < EXPIRY_WARNING_MS;
}

const findExpiringEtcdCertificates: EtcdRule = ({ atMs, members }) =>
  members.filter(isMemberRunning).flatMap((member): readonly Finding[] => {
    const { validity } = member.pollResult;
    if (validity === undefined || !shouldWarnOfExpiry(validity, atMs)) return [];
    const days = Math.floor((validity.endsMs - atMs) / DAY_MS);
    const expiryPhrase = days < 1 ? 'today' : `in ${pluralize(days, 'day')}`;
    const message = `The certificate of ${member.name} expires ${expiryPhrase}.`;
    const text = `Renew it, and put the new one in the place of the old: etcd reads it again for each connection.`;
    return [{ code: 'certificate-expires', nodes: [member], message, suggestions: [text] }];
  });

/** Reports members that are known only from peer metrics: no member list or flag gives their addresses. */
const findMembersWithoutAddress: EtcdRule = ({ unknownPeerCount, members }) => {
  if (unknownPeerCount === 0) return [];
  const message = `The cluster has ${pluralize(unknownPeerCount, 'more member')}, whose ${unknownPeerCount === 1 ? 'address is' : 'addresses are'} not known: ${formatNodeNames(members.filter(isMemberRunning))} does not give the list.`;
  const text = 'Give the addresses of all members with --endpoints or --server.';
  return [{ code: 'out-of-reach', nodes: [], message, suggestions: [text] }];
};

/** All health rules for etcd. Order matters: causes come before their effects. */
const RULES: readonly EtcdRule[] = [
  findOtherEtcdClusters,
  findSplitBrain,
  findLostEtcdQuorum,
  findMissingMembers,
  findPartitionedMembers,
  findDisconnectedFollowers,
  findFullDatabases,
  findDivergedData,
  findUnstartedMembers,
  findSlowEtcdDisks,
  findSlowEtcdNetwork,
  findLaggingMembers,
  findMissingEtcdLeader,
  findFrequentEtcdElections,
  findNearlyFullDatabases,
  findPromotableLearners,
  findMixedVersions,
  ({ members }) => findClockSkew({ nodes: members }),
  findExpiringEtcdCertificates,
  findFragmentedDatabases,
  findMembersWithoutAddress,
  findRemovedMembers,
  findUnlistedAddresses,
];

/** Returns the problems of an etcd cluster, root cause first. `etcdctl` formats suggested commands. */
export function diagnoseEtcd(observation: EtcdObservation, etcdctl: EtcdRuleContext['etcdctl']): readonly Problem[] {
  const applyRule = (rule: EtcdRule, explained: ReadonlySet<EtcdMember>) =>
    rule(observation, { explainedMembers: explained, etcdctl });
  // `isLocal` is false because `raft cluster` cannot start or stop etcd members.
  return runRules(RULES, observation.members, applyRule, { isLocal: false });
}
