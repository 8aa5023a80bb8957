import { formatDuration } from '../../../lib/text/format.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import type { Restarts } from '../../../raft/stats.ts';
import type { HealthRule } from '../finding.ts';
import { describeProbeFailure, type Finding, PLANNED_STEPS, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { isRunning } from '../observation.ts';

/** Fewest restarts that count as a loop. An operator may well restart a node twice. */
const RESTARTS_MIN = 3;

/** A restart loop is over once the node has not restarted for this long. */
const STABLE_AFTER_MS = 60_000;

/** A loop is also over after this many average intervals without a restart: the restarts were probably manual. */
const STABLE_AFTER_INTERVALS = 2;

interface RestartingNode {
  readonly node: ObservedNode;
  /** The number of restarts in the last `withinMs` that no command caused. */
  readonly count: number;
  readonly withinMs: number;
}

/** Lists the nodes that are in a restart loop, judging by the restarts that their peers have seen. */
export function listRestartingNodes({ nodes, requestedStops }: Observation): readonly RestartingNode[] {
  return nodes.filter(mayBeRestarting).flatMap((node) => {
    // Take the highest count, because a peer knows only of the restarts since its own start.
    const {
      count,
      withinMs,
      lastMs,
      atMs = 0,
    } = collectRestartsSeenByPeers(node, nodes).toSorted((a, b) => b.count - a.count)[0] ?? {};
    if (count === undefined || withinMs == null || lastMs == null) return [];
    const stableAfterMs = Math.min(STABLE_AFTER_MS, (STABLE_AFTER_INTERVALS * withinMs) / count);
    // `lastMs` is the time since the last restart.
    const isCountedByPeer = (stopMs: number) => stopMs >= atMs - withinMs && stopMs <= atMs - lastMs;
    const crashes = count - (requestedStops.get(node.id ?? '') ?? []).filter(isCountedByPeer).length;
    return crashes < RESTARTS_MIN || lastMs > stableAfterMs ? [] : [{ node, count: crashes, withinMs }];
  });
}

/** False for a node that is merely unresponsive, and so not known to have exited. */
function mayBeRestarting({ state }: ObservedNode): boolean {
  return state === 'running' || state === 'starting' || state === 'stopped';
}

/** `atMs` is the time of the peer's report, from which the other times count back. */
function collectRestartsSeenByPeers(
  { id }: ObservedNode,
  nodes: readonly ObservedNode[],
): readonly (Restarts & { readonly atMs: number })[] {
  return nodes.flatMap(({ report }) => {
    const restarts = report?.stats.peers.find((peer) => peer.id === id)?.restarts;
    return report && restarts ? [{ ...restarts, atMs: report.stats.atMs }] : [];
  });
}

// These are two rules so that `diagnose.ts` can rank a node that is down higher than one that is up.
export const findRestartLoopsWhileDown: HealthRule = (observation) => findRestartLoops(observation, { isUp: false });
export const findRestartLoopsWhileUp: HealthRule = (observation) => findRestartLoops(observation, { isUp: true });

function findRestartLoops(observation: Observation, { isUp }: { readonly isUp: boolean }): readonly Finding[] {
  // If a command has stopped the node, that is why it is down, and `findMissingNodes` says so.
  const restarting = listRestartingNodes(observation).filter(
    ({ node }) => isRunning(node) === isUp && node.probeFailure?.stopCause === undefined,
  );
  return restarting.map(({ node, count, withinMs }) => {
    const error = observation.lastErrors.get(node.id ?? '');
    const restartsText = `has restarted ${count} times in the last ${formatDuration(withinMs)}`;
    const message =
      node.report === null
        ? `${node.name} ${describeProbeFailure([node])}. It ${restartsText}.`
        : `${node.name} ${restartsText}.${error === undefined ? '' : ` Its last error: ${error}.`}`;
    const logsSuggestion: Suggestion = {
      url: node.url,
      forPod: (pod) => [`kubectl logs ${pod} --previous --tail 50   # shows why it last exited`],
      otherwise: {
        localCommand: suggest('cluster logs', [node.name]),
        fallbackText: `Read the output of ${node.name}: journalctl -u raft -n 50   # on ${node.name}, if it runs under systemd`,
      },
    };
    return {
      code: 'node-restarts',
      nodes: [node],
      message,
      suggestions: [logsSuggestion, PLANNED_STEPS],
    };
  });
}
