import {
  copiedNodes,
  movedNodes,
  otherClusters,
  otherPrograms,
  outOfReach,
  refusedCertificates,
  wrongAddresses,
} from './address-rules.ts';
import {
  firstRelease,
  frequentElections,
  lostQuorum,
  missingNodes,
  noLeader,
  partition,
  stuckChange,
} from './availability-rules.ts';
import { expiringCertificates } from './certificate-rule.ts';
import { clocksFarOff, differentClocks } from './clock-rule.ts';
import { differentStates } from './difference-rule.ts';
import type { Rule } from './finding.ts';
import { fullState } from './full-state-rule.ts';
import { largeWrites } from './large-writes-rule.ts';
import { brokenLinks } from './link-rule.ts';
import { outdatedMajority, outdatedNodes } from './lost-data-rules.ts';
import { lostLogs } from './lost-log-rule.ts';
import { notAdded } from './not-added-rule.ts';
import type { Observation } from './observation.ts';
import type { Problem } from './overview.ts';
import {
  failingDisks,
  fullDisks,
  nodesBehind,
  overload,
  slowDisks,
  starvedProcesses,
} from './performance-rules.ts';
import { restartingNodesDown, restartingNodesUp } from './restart-rule.ts';
import { runRules, type SuggestionContext } from './run-rules.ts';
import { silentLeader } from './silent-leader-rule.ts';
import { slowNetwork } from './slow-network-rule.ts';
import { majorityOutOfReach } from './unreachable-majority-rule.ts';
import { manyWatches } from './watches-rule.ts';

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
