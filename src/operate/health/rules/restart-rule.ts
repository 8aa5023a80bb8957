import { formatDuration } from '../../../lib/text/format.ts';
import type { Restarts } from '../../../raft/stats.ts';
import { describeFailure, type Finding, restartSuggestions, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';

/** An operator may restart a node twice. */
const RESTARTS_MIN = 3;

/** A node that has run, or been down, for this long since its last start does not restart again and again. */
const STEADY_MS = 60_000;

/** The same, in times of the usual interval between two starts: a person has restarted it, and is done. */
const STEADY_INTERVALS = 2;

interface RestartingNode {
  readonly node: ObservedNode;
  readonly count: number;
  readonly withinMs: number;
}

/** Nodes that run now, start, or have just ended, and which the others have seen restart again and again. */
export function nodesRestartingOften({ nodes }: Observation): readonly RestartingNode[] {
  return nodes.filter(canRestart).flatMap((node) => {
    // Each node counts only what it has seen since its own start.
    const { count, withinMs, lastMs } =
      restartsSeen(node, nodes).toSorted((a, b) => b.count - a.count)[0] ?? {};
    if (count === undefined || withinMs == null || lastMs == null) return [];
    const steadyMs = Math.min(STEADY_MS, (STEADY_INTERVALS * withinMs) / count);
    return count < RESTARTS_MIN || lastMs > steadyMs ? [] : [{ node, count, withinMs }];
  });
}

function canRestart({ state, probeFailure }: ObservedNode): boolean {
  return (
    state === 'running' ||
    state === 'starting' ||
    probeFailure?.type === 'refused' ||
    probeFailure?.type === 'stopped'
  );
}

function restartsSeen({ id }: ObservedNode, nodes: readonly ObservedNode[]): readonly Restarts[] {
  const peers = nodes.flatMap(({ report }) => report?.stats.peers ?? []);
  return peers.flatMap((peer) => (peer.id === id ? (peer.restarts ?? []) : []));
}

/** Nodes that restart again and again, and do not answer now. */
export function restartingNodesDown(observation: Observation): readonly Finding[] {
  return findingsFor(observation, ({ report }) => report === null);
}

/** Nodes that restart again and again, and are just up. */
export function restartingNodesUp(observation: Observation): readonly Finding[] {
  return findingsFor(observation, ({ report }) => report !== null);
}

function findingsFor(
  observation: Observation,
  isWanted: (node: ObservedNode) => boolean,
): readonly Finding[] {
  const unsteady = nodesRestartingOften(observation).filter(({ node }) => isWanted(node));
  return unsteady.map(({ node, count, withinMs }) => {
    const error = observation.lastErrors.get(node.id ?? '');
    const often = `has restarted ${count} times in the last ${formatDuration(withinMs)}`;
    const message =
      node.report === null
        ? `${node.name} ${describeFailure([node])}. It ${often}.`
        : `${node.name} ${often}.${error === undefined ? '' : ` Its last error: ${error}.`}`;
    const logs: Suggestion = {
      local: `cluster logs ${node.name}`,
      else: `journalctl -u raft -n 50   # on the machine of ${node.name}`,
    };
    return {
      code: 'node-restarts',
      nodes: [node],
      message,
      next: [logs, ...(node.probeFailure?.type === 'stopped' ? restartSuggestions([node]) : [])],
    };
  });
}
