import { formatDuration } from '../../../lib/text/format.ts';
import { suggest } from '../../../lib/text/suggestion.ts';
import { suggestFinishUpgrade } from '../../../lib/text/upgrade-advice.ts';
import { DAY_MS, MINUTE_MS } from '../../../lib/time.ts';
import { formatNowReset } from '../../../machines/defined/protocol.ts';
import { MACHINE_VERSION_LEVEL } from '../../../raft/model/level.ts';
import { type Finding, formatNodeNames, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';
import { type ClockOffset, computeMinClockSkewMs, isRunning, listMemberNodes } from '../observation.ts';

/** Largest skew that is not reported. Synchronized clocks differ by a few milliseconds. */
const CLOCK_SKEW_MS_MAX = 1_000;

/** A `now` that is ahead by less recovers before anyone could act. */
const NOW_AHEAD_MS_MAX = MINUTE_MS;

type NodeWithClock = ObservedNode & { readonly clock: ClockOffset };

/** Reports nodes whose clock differs from the majority's, or all nodes if no majority agrees. */
export function findClockSkew({ nodes }: Pick<Observation, 'nodes'>): readonly Finding[] {
  const nodesWithClock = nodes.filter((node): node is NodeWithClock => node.clock !== undefined);
  const groups = nodesWithClock.map((one) => nodesWithClock.filter((other) => areInSync(one, other)));
  const largestGroup = groups.toSorted((a, b) => b.length - a.length)[0] ?? [];
  const outliers = nodesWithClock.filter((node) => !largestGroup.includes(node));
  if (outliers.length === 0) return [];
  const hasMajority = 2 * largestGroup.length > nodesWithClock.length;
  const affected = hasMajority ? outliers : nodesWithClock;
  const message = `${hasMajority ? describeSkewFromMajority(outliers, largestGroup) : describeMutualSkew(nodesWithClock)}. Key expiry, certificates, tokens and log timestamps depend on accurate clocks.`;
  return [{ code: 'clock-differs', nodes: affected, message, suggestions: [suggestClockCheck(affected)] }];
}

/** Reports nodes that reject a certificate as expired or not yet valid, although it is valid by this host's clock. */
export function findClocksRejectingCertificates({ atMs, nodes }: Observation): readonly Finding[] {
  return nodes.flatMap((node): readonly Finding[] => {
    // `limitMs` is the end of the validity period if the certificate was rejected as expired, otherwise its start.
    const { cause, limitMs } = node.probeFailure?.denial ?? {};
    const isClockAhead = cause === 'client-expired';
    if (limitMs === undefined || (!isClockAhead && cause !== 'client-not-yet-valid')) return [];
    // Do not blame the node's clock if, by this host's clock, the certificate is invalid too or expires within a day.
    if (isClockAhead ? atMs > limitMs - DAY_MS : atMs < limitMs) return [];
    const day = new Date(limitMs).toISOString().slice(0, 10);
    const [direction, preposition] = isClockAhead ? ['ahead', 'until'] : ['behind', 'from'];
    const message = `The clock of ${node.name} is far ${direction}: it refuses a certificate that is valid ${preposition} ${day}.`;
    return [{ code: 'clock-differs', nodes: [node], message, suggestions: [suggestClockCheck([node])] }];
  });
}

/** Reports a defined machine whose `now` is ahead of every clock. A clock that is still ahead would undo a reset. */
export function findStuckNow(observation: Observation): readonly Finding[] {
  const reports = listMemberNodes(observation)
    .filter(isRunning)
    .map(({ report }) => report);
  // A lagging node may not have applied the reset yet.
  const [newest] = reports
    .filter(({ stats }) => stats.machineNowMs !== undefined)
    .sort((a, b) => b.status.lastApplied - a.status.lastApplied);
  if (newest?.stats.machineNowMs === undefined) return [];
  const aheadMs = newest.stats.machineNowMs - Math.max(...reports.map(({ stats }) => stats.atMs));
  if (aheadMs <= NOW_AHEAD_MS_MAX) return [];
  const { machine, level = 0 } = newest.status;
  const message = `The "now" of commands is ${formatDuration(aheadMs)} ahead of every node's clock. It stands still until the clocks catch up, so nothing expires.`;
  const suggestions = [
    ...(level < MACHINE_VERSION_LEVEL ? [suggestFinishUpgrade('enables the reset')] : []),
    suggest('command', [formatNowReset(machine)], 'sets it back to the clock of the leader'),
  ];
  return [{ code: 'now-ahead', nodes: [], message, suggestions }];
}

function areInSync(a: NodeWithClock, b: NodeWithClock): boolean {
  return computeMinClockSkewMs(a.clock, b.clock) <= CLOCK_SKEW_MS_MAX;
}

function describeSkewFromMajority(outliers: readonly NodeWithClock[], [reference]: readonly NodeWithClock[]): string {
  const offsetsMs = outliers.map(({ clock }) => clock.aheadMs - (reference?.clock.aheadMs ?? 0));
  const [firstAheadMs = 0] = offsetsMs;
  if (offsetsMs.length > 1) return `The clocks of ${formatNodeNames(outliers)} differ from those of the other nodes`;
  const direction = firstAheadMs > 0 ? 'ahead of' : 'behind';
  return `The clock of ${formatNodeNames(outliers)} is ${formatDuration(Math.abs(firstAheadMs))} ${direction} those of the other nodes`;
}

function describeMutualSkew(nodesWithClock: readonly NodeWithClock[]): string {
  const offsetsMs = nodesWithClock.map(({ clock }) => clock.aheadMs);
  const upTo = nodesWithClock.length > 2 ? 'up to ' : '';
  return `The clocks of ${formatNodeNames(nodesWithClock)} differ by ${upTo}${formatDuration(Math.max(...offsetsMs) - Math.min(...offsetsMs))}`;
}

function suggestClockCheck(nodes: readonly ObservedNode[]): Suggestion {
  return `timedatectl   # on ${formatNodeNames(nodes)}: is the clock synchronized?`;
}
