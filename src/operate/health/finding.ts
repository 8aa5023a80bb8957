// The types of a health rule and its result, and the phrases and suggestions that several rules share.

import { stripScheme } from '../../lib/node-url.ts';
import { joinWithAnd } from '../../lib/text/pluralize.ts';
import type { PlannedStep } from '../advice/steps.ts';
import type { Observation, ObservedNode, ProbeFailure } from './observation.ts';
import { hasProbeFailure } from './observation.ts';
import type { Problem, ProblemCode } from './overview.ts';

/** Finds one kind of problem. `diagnosed` holds the nodes that earlier rules reported, to avoid duplicate findings. */
export type HealthRule = (observation: Observation, diagnosed: ReadonlySet<ObservedNode>) => readonly Finding[];

/** A problem as a rule returns it, before formatting. The best suggestion comes first. */
export interface Finding extends Omit<Problem, 'nodes' | 'suggestions'> {
  readonly nodes: readonly ObservedNode[];
  readonly suggestions: readonly Suggestion[];
}

/** Marks the place in a finding's suggestions where the planner's steps go. */
export const PLANNED_STEPS: unique symbol = Symbol('planned steps');

/**
 * Something to do next. A rule may give a step that depends on its problem alone. Any other that changes the cluster
 * comes from the planner. `localCommand` needs a local cluster, and `fallbackText` replaces it elsewhere.
 * `forPod` replaces `otherwise` if the node at `url` runs in a pod. A `restart` gets a warning while data is at risk.
 */
export type Suggestion =
  | string
  | { readonly localCommand: string; readonly fallbackText: string }
  | { readonly url: string; readonly forPod: (pod: string) => readonly string[]; readonly otherwise: Suggestion }
  | { readonly restart: Suggestion }
  | PlannedStep
  | typeof PLANNED_STEPS;

const DATA_RISKS: readonly ProblemCode[] = ['log-lost', 'log-conflict', 'states-differ'];

/** Whether any node may hold the only copy of an acknowledged write, even while there is a leader. */
export function hasDataAtRisk(problems: readonly Pick<Problem, 'code'>[]): boolean {
  return problems.some(({ code }) => DATA_RISKS.includes(code));
}

/** Whether a problem shows that a state machine cannot keep what it has acknowledged. Other repairs need not wait. */
export function isMachineFault({ code }: Pick<Problem, 'code'>): boolean {
  return code === 'states-differ' || code === 'state-repaired' || code === 'state-unsavable';
}

export function suggestNetworkChecks(nodes: readonly ObservedNode[]): readonly string[] {
  return [
    ...suggestForFailure(nodes, ['unreachable'], (names) => [`Check the host and network of ${names}.`]),
    ...suggestForFailure(nodes, ['unresolved'], (names) => [`Check the address of ${names}.`]),
  ];
}

/** Calls `advise` with the names of the nodes whose probe failed in one of these ways, if there are any. */
export function suggestForFailure(
  nodes: readonly ObservedNode[],
  types: readonly ProbeFailure['type'][],
  advise: (names: string) => readonly string[],
): readonly string[] {
  const failed = nodes.filter((node) => hasProbeFailure(node, ...types));
  return failed.length === 0 ? [] : advise(formatNodeNames(failed));
}

export function listNodeNames(nodes: readonly ObservedNode[]): readonly string[] {
  return nodes.map(({ name }) => name);
}

/** Describes nodes that sent no status, grouped by failure: `node1 is paused; node2 and node3 are down`. */
export function describeMissingNodes(nodes: readonly ObservedNode[], { isTotalOutage = false } = {}): string {
  const getGroupKey = ({ probeFailure, name }: ObservedNode): string | undefined => {
    if (probeFailure?.type === 'starting') return `starting ${probeFailure.reason}`;
    // A node with an error message of its own gets its own group.
    return probeFailure?.type === 'stopped' && probeFailure.reason !== '' ? name : probeFailure?.type;
  };
  return [...new Set(nodes.map(getGroupKey))]
    .map((key) => {
      const group = nodes.filter((node) => getGroupKey(node) === key);
      // After `No node answers:`, a reason that names the address needs no subject of its own.
      if (isTotalOutage && group.every(hasAddressInReason)) return joinFailureReasons(group);
      return `${formatNodeNames(group)} ${describeProbeFailure(group, { isInList: true })}`;
    })
    .join('; ');
}

/** Describes nodes with the same kind of failure, as a phrase to follow their names: `are down`. */
export function describeProbeFailure(nodes: readonly ObservedNode[], { isInList = false } = {}): string {
  const probeFailure = nodes[0]?.probeFailure;
  const [isSingular, reason] = [nodes.length === 1, probeFailure?.reason ?? ''];
  const detail = isInList ? ` (${reason})` : `: ${reason}`;
  const are = isSingular ? 'is' : 'are';
  const doNot = isSingular ? 'does not' : 'do not';
  switch (probeFailure?.type) {
    case 'stopped':
      return isSingular && reason !== '' ? `is down${detail}` : `${are} down`;
    case 'paused':
      return `${are} paused`;
    case 'starting':
      if (isSingular) return `is starting${detail}`;
      return isInList && reason !== '' ? `are starting (for each: ${reason})` : 'are starting';
    case 'silent':
      return `${isSingular ? 'accepts' : 'accept'} connections, but ${doNot} answer`;
    case undefined:
      return `${doNot} answer`;
    default:
      return `${doNot} answer: ${joinFailureReasons(nodes)}`;
  }
}

function hasAddressInReason({ url, probeFailure }: ObservedNode): boolean {
  return probeFailure?.reason.endsWith(` ${stripScheme(url)}`) === true;
}

/** States a reason once, even if it differs in the address at its end: `nothing is listening at A and B`. */
function joinFailureReasons(nodes: readonly ObservedNode[]): string {
  const reasons = [...new Set(nodes.map(({ probeFailure }) => probeFailure?.reason ?? ''))];
  const [prefix, ...otherPrefixes] = new Set(reasons.map((reason) => reason.replace(/\S+$/, '')));
  if (otherPrefixes.length > 0 || !nodes.every(hasAddressInReason)) return reasons.join(', ');
  return `${prefix}${joinWithAnd(nodes.map(({ url }) => stripScheme(url)))}`;
}

export function formatNodeNames(nodes: readonly ObservedNode[]): string {
  return joinWithAnd(nodes.map(({ name }) => name));
}

/** A removed node runs on for some seconds. It is meant to get no entries, and its speed no longer matters. */
export function isMootAfterRemoval<N>(
  { code, nodes }: { readonly code: ProblemCode; readonly nodes: readonly N[] },
  isRemoved: (node: N) => boolean,
): boolean {
  const isAboutSpeed = ['node-behind', 'slow-disk', 'slow-network', 'starved'].includes(code);
  return isAboutSpeed && nodes.length > 0 && nodes.every(isRemoved);
}
