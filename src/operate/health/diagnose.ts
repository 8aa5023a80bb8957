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
import { findOtherMachines, findUnnamedMachines } from './rules/machine-rules.ts';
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

/** Order matters: causes come before effects, and many rules skip nodes that an earlier rule has reported. */
const RULES: readonly HealthRule[] = [
  findIncompatibleNodes,
  findOtherClusters,
  findOtherPrograms,
  findClocksRejectingCertificates,
  findRejectedCertificates,
  findMovedNodes,
  findCopiedNodes,
  findOtherMachines,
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
  findUnnamedMachines,
];

/** Returns the problems, root cause first. Suggested commands still lack the flags that select the cluster. */
export function diagnose(observation: Observation, context: SuggestionContext): readonly Problem[] {
  return runRules(RULES, observation.nodes, (rule, explained) => rule(observation, explained), context);
}
