import type { Denial } from '../../lib/denial.ts';
import { parseLegacyDenial } from '../../lib/text/legacy-messages.ts';
import { quoteShellArg } from '../../lib/text/shell-word.ts';
import type { Observation, ObservedNode, ProbeFailure } from './observation.ts';
import type { Problem } from './overview.ts';

/** Finds problems in an observation. Nodes in `explained` already have a problem, which may be the cause of others. */
export type Rule = (observation: Observation, explained: ReadonlySet<ObservedNode>) => readonly Finding[];

/** A problem, with suggested commands that do not name the cluster yet. */
export interface Finding extends Omit<Problem, 'nodes' | 'suggestions'> {
  readonly nodes: readonly ObservedNode[];
  readonly next: readonly Suggestion[];
}

/**
 * `raft`, `local` and `authority` are commands of this program. `local` works only on a local cluster, and `authority` gets
 * the directory of its certificates; other clusters get `else`.
 */
export type Suggestion =
  | { readonly raft: string }
  | { readonly local: string; readonly else: string }
  | { readonly authority: string; readonly else: string }
  | { readonly text: string };

/** Whether a node has reported that its data is damaged or gone. */
export function isDamaged({ probeFailure }: ObservedNode): boolean {
  return probeFailure?.isDamaged === true;
}

/** Returns why a probe was rejected: the code that came with the failure, else what the text of an older release shows. */
export function findDenial(failure: ProbeFailure | undefined): Denial | undefined {
  return failure && (failure.denial ?? parseLegacyDenial(failure.reason));
}

/** Suggestions that bring back nodes that do not answer, the most useful first. */
export function restartSuggestions(nodes: readonly ObservedNode[]): readonly Suggestion[] {
  const paused = nodes.filter(({ state }) => state === 'paused');
  // A restart would fail with the same error.
  const failed = nodes.filter(({ probeFailure }) => (probeFailure?.suggestions ?? []).length > 0);
  const others = nodes.filter(
    (node) => !paused.includes(node) && !failed.includes(node) && node.state !== 'starting',
  );
  // Only the processes of a local cluster are known to have stopped. It may have members elsewhere.
  const stopped = others.filter(({ probeFailure }) => probeFailure?.type === 'stopped');
  const unknown = others.filter(({ probeFailure }) => probeFailure?.type === 'unresolved');
  // These processes run, or may run: a restart could destroy what shows the cause.
  const silent = others.filter(({ probeFailure }) => probeFailure?.type === 'silent');
  const unreachable = others.filter(({ probeFailure }) => probeFailure?.type === 'unreachable');
  const rest = others.filter((node) => ![stopped, unknown, silent, unreachable].flat().includes(node));
  return [
    ...forAll(paused, (them) => ({
      local: `cluster resume ${them}`,
      else: `kill -CONT PID   # on the machine of ${names(paused)}`,
    })),
    ...forAll(stopped, (them) => ({ local: `cluster start ${them}`, else: startAgain(stopped) })),
    ...forAll(rest, () => ({ text: startAgain(rest) })),
    ...forAll(silent, () => ({
      text: `Check on the machine of ${names(silent)} whether the process is paused, short of CPU, or waits for its disk.`,
    })),
    ...forAll(unreachable, () => ({ text: `Check the machine and the network of ${names(unreachable)}.` })),
    ...forAll(unknown, () => ({ text: `Check the address of ${names(unknown)}.` })),
    ...failed.flatMap(({ probeFailure }) => (probeFailure?.suggestions ?? []).map((text) => ({ text }))),
  ];
}

function forAll(nodes: readonly ObservedNode[], next: (them: string) => Suggestion): readonly Suggestion[] {
  return nodes.length === 0 ? [] : [next(nodes.map(({ name }) => quoteShellArg(name)).join(' '))];
}

/** Nothing listens at the address: whether the process has ended, or listens elsewhere, only its machine knows. */
function startAgain(nodes: readonly ObservedNode[]): string {
  // The flag for it has another name in other programs, such as etcd.
  const [address, runs] = nodes.length === 1 ? ['its address', 'it runs'] : ['their addresses', 'they run'];
  return `Start ${names(nodes)} again, or correct ${address} if ${runs}.`;
}

/** What is known about nodes without a report: `node1 is paused, node2 and node3 are down`. */
export function describeMissing(nodes: readonly ObservedNode[]): string {
  // The error of a node applies to this node only.
  const keyOf = ({ probeFailure, name }: ObservedNode): string | undefined =>
    probeFailure?.reason !== '' && (probeFailure?.type === 'stopped' || probeFailure?.type === 'starting')
      ? name
      : probeFailure?.type;
  return [...new Set(nodes.map(keyOf))]
    .map((key) => {
      const alike = nodes.filter((node) => keyOf(node) === key);
      return `${names(alike)} ${describeFailure(alike)}`;
    })
    .join(', ');
}

/** What is known about nodes with the same kind of failure, as a predicate. */
export function describeFailure(nodes: readonly ObservedNode[]): string {
  const probeFailure = nodes[0]?.probeFailure;
  const [isOne, reason] = [nodes.length === 1, probeFailure?.reason ?? ''];
  const are = isOne ? 'is' : 'are';
  const doNot = isOne ? 'does not' : 'do not';
  switch (probeFailure?.type) {
    case 'stopped':
      return isOne && reason !== '' ? `is down: ${reason}` : `${are} down`;
    case 'paused':
      return `${are} paused`;
    case 'starting':
      return `${are} starting${isOne ? `: ${reason}` : ''}`;
    case 'incompatible':
      return `${isOne ? 'runs' : 'run'} the first release`;
    case 'silent':
      return `${isOne ? 'accepts' : 'accept'} connections, but ${doNot} answer`;
    case undefined:
      return `${doNot} answer`;
    default:
      return `${doNot} answer: ${nodes.map((node) => node.probeFailure?.reason).join(', ')}`;
  }
}

export function names(nodes: readonly ObservedNode[]): string {
  const all = nodes.map(({ name }) => name);
  return all.length < 2 ? (all[0] ?? '') : `${all.slice(0, -1).join(', ')} and ${all.at(-1)}`;
}
