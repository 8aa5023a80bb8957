import type { Step } from '../advice/steps.ts';
import { type Surroundings, wordStep } from '../advice/wording.ts';
import { advise, findPods } from './advise.ts';
import { type HealthRule, hasDataAtRisk, isMootAfterRemoval } from './finding.ts';
import type { Observation, ObservedNode } from './observation.ts';
import type { Problem } from './overview.ts';
import * as addressRules from './rules/address-and-tls-rules.ts';
import * as availabilityRules from './rules/availability-rules.ts';
import * as clockRules from './rules/clock-rules.ts';
import * as conflictRules from './rules/conflict-rules.ts';
import * as dataRules from './rules/data-integrity-rules.ts';
import * as heapRules from './rules/heap-rules.ts';
import * as latencyRules from './rules/latency-rules.ts';
import * as machineRules from './rules/machine-rules.ts';
import * as networkRules from './rules/network-rules.ts';
import * as performanceRules from './rules/performance-rules.ts';
import * as releaseRules from './rules/release-rules.ts';
import * as restartRules from './rules/restart-rules.ts';
import { listSteps, runRules, toProblem } from './rules/run-rules.ts';
import { nameHeavyClient } from './traffic.ts';

/** Order matters: causes come before effects, and many rules skip nodes that an earlier rule has reported. */
const RULES: readonly HealthRule[] = [
  releaseRules.findTooOldReleases,
  addressRules.findOtherClusters,
  addressRules.findOtherPrograms,
  clockRules.findClocksRejectingCertificates,
  addressRules.findRejectedCertificates,
  addressRules.findMovedNodes,
  addressRules.findCopiedNodes,
  machineRules.findMismatchedMachines,
  availabilityRules.findUnresponsiveLeader,
  availabilityRules.findMajorityOutOfReach,
  dataRules.findOutdatedMajority,
  availabilityRules.findLostQuorum,
  networkRules.findCutOffLeader,
  availabilityRules.findStuckMembershipChange,
  dataRules.findOutdatedNodes,
  restartRules.findRestartLoopsWhileDown,
  availabilityRules.findMissingNodes,
  addressRules.findWrongLeaderAddresses,
  availabilityRules.findPartitionedFollowers,
  restartRules.findRestartLoopsWhileUp,
  conflictRules.findLogConflicts,
  dataRules.findLostLogs,
  performanceRules.findFullDisks,
  performanceRules.findFailingDisks,
  performanceRules.findFullState,
  performanceRules.findReadOverload,
  performanceRules.findLargeWrites,
  performanceRules.findSlowDisks,
  networkRules.findLostEntries,
  performanceRules.findWatchOverload,
  performanceRules.findOverload,
  performanceRules.findCpuStarvation,
  latencyRules.findSlowNetwork,
  performanceRules.findLaggingNodes,
  availabilityRules.findBlockedElection,
  networkRules.findBrokenLinks,
  availabilityRules.findMissingLeader,
  availabilityRules.findFrequentElections,
  performanceRules.findWriteSaturation,
  availabilityRules.findUnfinishedJoins,
  availabilityRules.findNodesNotAdded,
  dataRules.findDivergedStates,
  dataRules.findRepairedStates,
  dataRules.findUnsavableStates,
  machineRules.findFailingTimers,
  clockRules.findClockSkew,
  clockRules.findStuckNow,
  addressRules.findExpiringCertificates,
  addressRules.findNodesOutOfReach,
  machineRules.findUnnamedMachines,
  addressRules.findPlaintextNodes,
  addressRules.findDifferentDenyLists,
  addressRules.findUnclearDenyLines,
  heapRules.findFillingHeaps,
  latencyRules.findUnwantedLeader,
  conflictRules.findKeptCopies,
];

/**
 * Returns the problems, root cause first, and what to do about them. Commands still lack the flags that select the
 * cluster.
 */
export function diagnose(
  observation: Observation,
  context: Surroundings,
): { readonly problems: readonly Problem[]; readonly steps: readonly Step[] } {
  const isRemoved = ({ id }: ObservedNode) => observation.removals.some((removal) => removal.id === id);
  const all = runRules(RULES, (rule, diagnosed) =>
    rule(observation, diagnosed).filter((finding) => !isMootAfterRemoval(finding, isRemoved)),
  );
  // Nodes that refuse a release look as if they were cut off from it.
  const found = all.some(({ code }) => code === 'release-too-old')
    ? all.filter(({ code }) => code !== 'partition')
    : all;
  const isDataAtRisk = hasDataAtRisk(found);
  const pods = context.isInPod && !context.isLocal ? findPods(observation, isDataAtRisk) : undefined;
  const surroundings = { ...context, pods, isDataAtRisk };
  const { findings, otherSteps } = advise(observation, found, surroundings.isLocal);
  const problems = findings.map((finding) => toProblem(finding, surroundings));
  return {
    problems: nameHeavyClient(problems, observation.nodes),
    steps: [...listSteps(findings, surroundings), ...otherSteps.map((step) => wordStep(step, surroundings))],
  };
}
