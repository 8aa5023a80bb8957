import type { HealthRule } from './finding.ts';
import type { Observation } from './observation.ts';
import type { Problem } from './overview.ts';
import {
  findCopiedNodes,
  findExpiringCertificates,
  findMovedNodes,
  findNodesOutOfReach,
  findOtherClusters,
  findOtherPrograms,
  findRejectedCertificates,
  findWrongLeaderAddresses,
} from './rules/address-and-tls-rules.ts';
import {
  findFrequentElections,
  findIncompatibleNodes,
  findLostQuorum,
  findMajorityOutOfReach,
  findMissingLeader,
  findMissingNodes,
  findNodesNotAdded,
  findPartitionedFollowers,
  findStuckMembershipChange,
  findUnresponsiveLeader,
} from './rules/availability-rules.ts';
import { findClockSkew, findClocksRejectingCertificates } from './rules/clock-rules.ts';
import {
  findDivergedStates,
  findLostLogs,
  findOutdatedMajority,
  findOutdatedNodes,
} from './rules/data-integrity-rules.ts';
import { findBrokenLinks, findSlowNetwork } from './rules/network-rules.ts';
import {
  findCpuStarvation,
  findFailingDisks,
  findFullDisks,
  findFullState,
  findLaggingNodes,
  findLargeWrites,
  findOverload,
  findSlowDisks,
  findWatchOverload,
} from './rules/performance-rules.ts';
import { findRestartLoopsWhileDown, findRestartLoopsWhileUp } from './rules/restart-rules.ts';
import { runRules, type SuggestionContext } from './rules/run-rules.ts';

/**
 * All health rules. Order matters: causes come before their effects, and many rules skip nodes for which an earlier
 * rule has reported a problem.
 */
const RULES: readonly HealthRule[] = [
  findIncompatibleNodes,
  findOtherClusters,
  findOtherPrograms,
  findClocksRejectingCertificates,
  findRejectedCertificates,
  findMovedNodes,
  findCopiedNodes,
  findUnresponsiveLeader,
  findMajorityOutOfReach,
  findOutdatedMajority,
  findLostQuorum,
  findStuckMembershipChange,
  findOutdatedNodes,
  findRestartLoopsWhileDown,
  findMissingNodes,
  findWrongLeaderAddresses,
  findPartitionedFollowers,
  findRestartLoopsWhileUp,
  findLostLogs,
  findFullDisks,
  findFailingDisks,
  findFullState,
  findLargeWrites,
  findSlowDisks,
  findWatchOverload,
  findOverload,
  findCpuStarvation,
  findSlowNetwork,
  findLaggingNodes,
  findBrokenLinks,
  findMissingLeader,
  findFrequentElections,
  findNodesNotAdded,
  findDivergedStates,
  findClockSkew,
  findExpiringCertificates,
  findNodesOutOfReach,
];

/**
 * Runs all rules and returns the problems, root cause first. The caller must still add the flags that select the
 * cluster to the suggested commands.
 */
export function diagnose(observation: Observation, context: SuggestionContext): readonly Problem[] {
  return runRules(RULES, observation.nodes, (rule, explained) => rule(observation, explained), context);
}
