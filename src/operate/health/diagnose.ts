import type { Rule } from './finding.ts';
import type { Observation } from './observation.ts';
import type { Problem } from './overview.ts';
import {
  copiedNodes,
  movedNodes,
  otherClusters,
  otherPrograms,
  outOfReach,
  refusedCertificates,
  wrongAddresses,
} from './rules/address-rules.ts';
import {
  firstRelease,
  frequentElections,
  lostQuorum,
  missingNodes,
  noLeader,
  partition,
  stuckChange,
} from './rules/availability-rules.ts';
import { expiringCertificates } from './rules/certificate-rule.ts';
import { clocksFarOff, differentClocks } from './rules/clock-rule.ts';
import { differentStates } from './rules/difference-rule.ts';
import { fullState } from './rules/full-state-rule.ts';
import { largeWrites } from './rules/large-writes-rule.ts';
import { brokenLinks } from './rules/link-rule.ts';
import { outdatedMajority, outdatedNodes } from './rules/lost-data-rules.ts';
import { lostLogs } from './rules/lost-log-rule.ts';
import { notAdded } from './rules/not-added-rule.ts';
import {
  failingDisks,
  fullDisks,
  nodesBehind,
  overload,
  slowDisks,
  starvedProcesses,
} from './rules/performance-rules.ts';
import { restartingNodesDown, restartingNodesUp } from './rules/restart-rule.ts';
import { runRules, type SuggestionContext } from './rules/run-rules.ts';
import { silentLeader } from './rules/silent-leader-rule.ts';
import { slowNetwork } from './rules/slow-network-rule.ts';
import { majorityOutOfReach } from './rules/unreachable-majority-rule.ts';
import { manyWatches } from './rules/watches-rule.ts';

/** The rules, causes before their effects. */
const RULES: readonly Rule[] = [
  firstRelease,
  otherClusters,
  otherPrograms,
  clocksFarOff,
  refusedCertificates,
  movedNodes,
  copiedNodes,
  silentLeader,
  majorityOutOfReach,
  outdatedMajority,
  lostQuorum,
  stuckChange,
  outdatedNodes,
  restartingNodesDown,
  missingNodes,
  wrongAddresses,
  partition,
  restartingNodesUp,
  lostLogs,
  fullDisks,
  failingDisks,
  fullState,
  largeWrites,
  slowDisks,
  manyWatches,
  overload,
  starvedProcesses,
  slowNetwork,
  nodesBehind,
  brokenLinks,
  noLeader,
  frequentElections,
  notAdded,
  differentStates,
  differentClocks,
  expiringCertificates,
  outOfReach,
];

/** The problems of a cluster, the root cause first. Suggested commands do not name the cluster yet. */
export function diagnose(observation: Observation, context: SuggestionContext): readonly Problem[] {
  return runRules(RULES, observation.nodes, (rule, explained) => rule(observation, explained), context);
}
