import { pluralize } from '../../../lib/text/pluralize.ts';
import { formatNodeNames } from '../../../operate/health/finding.ts';
import type { Problem } from '../../../operate/health/overview.ts';
import { findClockSkew } from '../../../operate/health/rules/clock-rules.ts';
import { runRules, toProblem } from '../../../operate/health/rules/run-rules.ts';
import type { EtcdObservation } from './observation.ts';
import type { EtcdRule, EtcdRuleContext } from './rule.ts';
import * as availabilityRules from './rules/availability-rules.ts';
import * as certificateRules from './rules/certificate-rules.ts';
import * as databaseRules from './rules/database-rules.ts';
import * as performanceRules from './rules/performance-rules.ts';

/** Reports members that are known only from peer metrics: no member list or flag gives their addresses. */
const findMembersWithoutAddress: EtcdRule = ({ unknownPeerCount, running }) => {
  if (unknownPeerCount === 0) return [];
  const message = `The cluster has ${pluralize(unknownPeerCount, 'more member')}, whose ${unknownPeerCount === 1 ? 'address is' : 'addresses are'} not known: ${formatNodeNames(running)} did not return the member list.`;
  const suggestion = 'Give the addresses of all members with --endpoints or --server.';
  return [{ code: 'out-of-reach', nodes: [], message, suggestions: [suggestion] }];
};

/** All health rules for etcd. Order matters: causes come before their effects. */
const RULES: readonly EtcdRule[] = [
  availabilityRules.findMembersInOtherClusters,
  availabilityRules.findOtherEtcdClusters,
  availabilityRules.findSplitBrain,
  certificateRules.findLockedOutMembers,
  availabilityRules.findLostEtcdQuorum,
  availabilityRules.findMissingMembers,
  availabilityRules.findPartitionedMembers,
  availabilityRules.findDisconnectedFollowers,
  // Divergence comes first: compacting a full database would erase the history that shows what differs.
  databaseRules.findDivergedRevisions,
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
  certificateRules.findExpiringEtcdCertificates,
  databaseRules.findFragmentedDatabases,
  findMembersWithoutAddress,
  availabilityRules.findRemovedMembers,
  availabilityRules.findUnlistedAddresses,
];

/** Returns the problems of an etcd cluster, root cause first. */
export function diagnoseEtcd(
  observation: EtcdObservation,
  context: Omit<EtcdRuleContext, 'diagnosed'>,
): readonly Problem[] {
  // `isLocal` is false because `raft cluster` cannot start or stop etcd members. These rules give no step to judge.
  return runRules(RULES, (rule, diagnosed) => rule(observation, { ...context, diagnosed })).map((finding) =>
    toProblem(finding, { isLocal: false, isDataAtRisk: false }),
  );
}
