// The types of a health rule and its result, and the phrases and suggestions that several rules share.

import type { Denial } from '../../lib/denial.ts';
import { stripScheme } from '../../lib/node-url.ts';
import { parseLegacyDenial } from '../../lib/text/legacy-messages.ts';
import { suggest } from '../../lib/text/suggestion.ts';
import type { Observation, ObservedNode, ProbeFailure } from './observation.ts';
import { hasProbeFailure, NO_RESPONSE_FAILURES } from './observation.ts';
import type { Problem } from './overview.ts';

/** Finds one kind of problem. `diagnosed` holds the nodes that earlier rules reported, to avoid duplicate findings. */
export type HealthRule = (observation: Observation, diagnosed: ReadonlySet<ObservedNode>) => readonly Finding[];

/** A problem as a rule returns it, before formatting. The best suggestion comes first. */
export interface Finding extends Omit<Problem, 'nodes' | 'suggestions'> {
  readonly nodes: readonly ObservedNode[];
  readonly suggestions: readonly Suggestion[];
}

/**
 * A next step for the user: plain text, or a `raft` command. `fallbackText` replaces the command if
 * it cannot be used: `localCommand` needs a local cluster, and `authorityCommand` needs the directory of the
 * certificate authority, which is its argument. `nonLocalText` is omitted for a local cluster.
 */
export type Suggestion =
  | string
  | { readonly nonLocalText: string }
  | { readonly localCommand: string; readonly fallbackText: string }
  | { readonly authorityCommand: 'tls renew'; readonly fallbackText: string };

export function hasDamagedData({ probeFailure }: ObservedNode): boolean {
  return probeFailure?.isDamaged === true;
}

/** Returns why TLS, a certificate or a token was rejected. Releases up to 0.2.0 send the cause only as text. */
export function findDenial(failure: ProbeFailure | undefined): Denial | undefined {
  return failure && (failure.denial ?? parseLegacyDenial(failure.reason));
}

/** Suggests how to bring back unresponsive nodes, most useful first. */
export function suggestRestarts(nodes: readonly ObservedNode[]): readonly Suggestion[] {
  const paused = nodes.filter(({ state }) => state === 'paused');
  // If a node's failure has suggestions of its own, show those instead: a restart would fail with the same error.
  const withOwnSuggestions = nodes.filter(({ probeFailure }) => (probeFailure?.suggestions ?? []).length > 0);
  const others = nodes.filter(
    (node) => !paused.includes(node) && !withOwnSuggestions.includes(node) && node.state !== 'starting',
  );
  // `cluster start` starts only local processes, which are reported as `stopped`. Other members may be remote.
  const stopped = others.filter((node) => hasProbeFailure(node, 'stopped'));
  // Unresponsive and unreachable nodes may still be running, and a restart could destroy evidence of the cause.
  const notListening = others.filter((node) => !hasProbeFailure(node, 'stopped', ...NO_RESPONSE_FAILURES));
  const resume = {
    localCommand: suggest('cluster resume', listNodeNames(paused)),
    fallbackText: `kill -CONT PID   # on ${formatNodeNames(paused)}`,
  };
  const start = {
    localCommand: suggest('cluster start', listNodeNames(stopped)),
    fallbackText: formatRestartAdvice(stopped),
  };
  return [
    ...(paused.length === 0 ? [] : [resume]),
    ...(stopped.length === 0 ? [] : [start]),
    ...(notListening.length === 0 ? [] : [formatRestartAdvice(notListening)]),
    ...suggestForFailure(others, ['silent'], (names) => [
      `On ${names}, check whether the process is paused, short of CPU, or blocked on disk I/O.`,
    ]),
    ...suggestNetworkChecks(others),
    ...withOwnSuggestions.flatMap(({ probeFailure }) => probeFailure?.suggestions ?? []),
  ];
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

/** If nothing listens at an address, the process may have exited or may listen elsewhere. */
function formatRestartAdvice(nodes: readonly ObservedNode[]): string {
  // Do not name the address flag: this text is also used for other programs, such as etcd.
  const [address, itIs] = nodes.length === 1 ? ['its address', 'it is'] : ['their addresses', 'they are'];
  return `Start ${formatNodeNames(nodes)} again, or correct ${address} if ${itIs} running.`;
}

/** Describes nodes that sent no status, grouped by failure: `node1 is paused; node2 and node3 are down`. */
export function describeMissingNodes(nodes: readonly ObservedNode[], { isTotalOutage = false } = {}): string {
  // A node with an error message of its own gets its own group.
  const getGroupKey = ({ probeFailure, name }: ObservedNode): string | undefined =>
    probeFailure?.reason !== '' && (probeFailure?.type === 'stopped' || probeFailure?.type === 'starting')
      ? name
      : probeFailure?.type;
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
      return `${are} starting${isSingular ? detail : ''}`;
    case 'incompatible':
      return `${isSingular ? 'runs' : 'run'} the first release`;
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

/** Joins names for a sentence: `node1, node2 and node3`. */
export function joinWithAnd(names: readonly string[]): string {
  return names.length < 2 ? (names[0] ?? '') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`;
}
