import { pluralize } from '../../lib/text/pluralize.ts';
import { DAY_MS } from '../../lib/time.ts';
import { isDueForRenewal, type Validity } from '../../net/tls/validity.ts';
import { type Finding, formatNodeNames } from '../health/finding.ts';
import type { Problem } from '../health/overview.ts';
import { findClockSkew } from '../health/rules/clock-rules.ts';
import { runRules } from '../health/rules/run-rules.ts';
import type { EtcdObservation } from './observation.ts';
import type { EtcdRule, EtcdRuleContext } from './rule.ts';
import * as availabilityRules from './rules/availability-rules.ts';
import * as databaseRules from './rules/database-rules.ts';
import * as performanceRules from './rules/performance-rules.ts';

const EXPIRY_WARNING_MS = 30 * DAY_MS;

/** Certificates with at most this lifetime are assumed to be renewed automatically, so the warning comes later. */
const SHORT_LIFETIME_MS = 7 * DAY_MS;

function shouldWarnOfExpiry(validity: Validity, nowMs: number): boolean {
  const isShortLived = validity.endsMs - validity.startsMs <= SHORT_LIFETIME_MS;
  return isShortLived ? isDueForRenewal(validity, nowMs) : validity.endsMs - nowMs < EXPIRY_WARNING_MS;
}

const findExpiringEtcdCertificates: EtcdRule = ({ atMs, running }) =>
  running.flatMap((member): readonly Finding[] => {
    const { validity } = member.pollResult;
    if (validity === undefined || !shouldWarnOfExpiry(validity, atMs)) return [];
    const days = Math.floor((validity.endsMs - atMs) / DAY_MS);
    const expiryPhrase = days < 1 ? 'today' : `in ${pluralize(days, 'day')}`;
    const message = `The certificate of ${member.name} expires ${expiryPhrase}.`;
    const suggestion = `Renew it, and put the new one in the place of the old: etcd reads it again for each connection.`;
    return [{ code: 'certificate-expires', nodes: [member], message, suggestions: [suggestion] }];
  });

/** Reports members that are known only from peer metrics: no member list or flag gives their addresses. */
const findMembersWithoutAddress: EtcdRule = ({ unknownPeerCount, running }) => {
  if (unknownPeerCount === 0) return [];
  const message = `The cluster has ${pluralize(unknownPeerCount, 'more member')}, whose ${unknownPeerCount === 1 ? 'address is' : 'addresses are'} not known: ${formatNodeNames(running)} does not give the list.`;
  const suggestion = 'Give the addresses of all members with --endpoints or --server.';
  return [{ code: 'out-of-reach', nodes: [], message, suggestions: [suggestion] }];
};

/** All health rules for etcd. Order matters: causes come before their effects. */
const RULES: readonly EtcdRule[] = [
  availabilityRules.findOtherEtcdClusters,
  availabilityRules.findSplitBrain,
  availabilityRules.findLostEtcdQuorum,
  availabilityRules.findMissingMembers,
  availabilityRules.findPartitionedMembers,
  availabilityRules.findDisconnectedFollowers,
  databaseRules.findFullDatabases,
  databaseRules.findDivergedData,
  availabilityRules.findUnstartedMembers,
  performanceRules.findSlowEtcdDisks,
  performanceRules.findSlowEtcdNetwork,
  performanceRules.findLaggingMembers,
  availabilityRules.findMissingEtcdLeader,
  performanceRules.findFrequentEtcdElections,
  databaseRules.findNearlyFullDatabases,
  performanceRules.findPromotableLearners,
  performanceRules.findMixedVersions,
  ({ members }) => findClockSkew({ nodes: members }),
  findExpiringEtcdCertificates,
  databaseRules.findFragmentedDatabases,
  findMembersWithoutAddress,
  availabilityRules.findRemovedMembers,
  availabilityRules.findUnlistedAddresses,
];

/** Returns the problems of an etcd cluster, root cause first. `etcdctl` formats suggested commands. */
export function diagnoseEtcd(observation: EtcdObservation, etcdctl: EtcdRuleContext['etcdctl']): readonly Problem[] {
  // `isLocal` is false because `raft cluster` cannot start or stop etcd members.
  return runRules(RULES, (rule, diagnosed) => rule(observation, { diagnosed, etcdctl }), { isLocal: false });
}
