import { formatDuration } from '../../../lib/text/format.ts';
import { DAY_MS, MINUTE_MS } from '../../../lib/time.ts';
import { type ClockReading, leastDifferenceMs } from '../clock-reading.ts';
import { type Finding, findDenial, names, type Suggestion } from '../finding.ts';
import type { Observation, ObservedNode } from '../observation.ts';

/** Clocks that are synchronized differ by a few milliseconds. */
const DIFFERENCE_MS = 1_000;

type Timed = ObservedNode & { readonly clock: ClockReading };

/** Nodes whose clock differs from that of the others. With no majority, it is not known which clocks are right. */
export function differentClocks({ nodes }: Pick<Observation, 'nodes'>): readonly Finding[] {
  const timed = nodes.filter((node): node is Timed => node.clock !== undefined);
  const groups = timed.map((one) => timed.filter((other) => agree(one, other)));
  const most = groups.toSorted((a, b) => b.length - a.length)[0] ?? [];
  const odd = timed.filter((node) => !most.includes(node));
  if (odd.length === 0) return [];
  const isClear = 2 * most.length > timed.length;
  const affected = isClear ? odd : timed;
  const message = `${isClear ? fromTheOthers(odd, most) : fromEachOther(timed)}. Certificates, tokens and the times in logs depend on it.`;
  return [{ code: 'clock-differs', nodes: affected, message, next: [look(affected)] }];
}

/** Nodes that refuse a certificate by its dates, although it is valid by the clock of this machine. */
export function clocksFarOff({ atMs, nodes }: Observation): readonly Finding[] {
  return nodes.flatMap((node): readonly Finding[] => {
    const { cause, limitMs } = findDenial(node.probeFailure) ?? {};
    const isAhead = cause === 'client-expired';
    if (limitMs === undefined || (!isAhead && cause !== 'client-not-yet-valid')) return [];
    // Older releases report only the day of an end and the minute of a start. All nodes are judged with that precision.
    const roundedMs = limitMs - (limitMs % (isAhead ? DAY_MS : MINUTE_MS));
    if (isAhead ? atMs > roundedMs - DAY_MS : atMs < roundedMs) return [];
    const day = new Date(limitMs).toISOString().slice(0, 10);
    const [where, valid] = isAhead ? ['ahead', 'until'] : ['behind', 'since'];
    const message = `The clock of ${node.name} is far ${where}: it refuses a certificate that is valid ${valid} ${day}.`;
    return [{ code: 'clock-differs', nodes: [node], message, next: [look([node])] }];
  });
}

function agree(a: Timed, b: Timed): boolean {
  return leastDifferenceMs(a.clock, b.clock) <= DIFFERENCE_MS;
}

function fromTheOthers(odd: readonly Timed[], [right]: readonly Timed[]): string {
  const aheadMs = odd.map(({ clock }) => clock.aheadMs - (right?.clock.aheadMs ?? 0));
  const [first = 0] = aheadMs;
  if (aheadMs.length > 1) return `The clocks of ${names(odd)} differ from those of the other nodes`;
  const where = first > 0 ? 'ahead of' : 'behind';
  return `The clock of ${names(odd)} is ${formatDuration(Math.abs(first))} ${where} those of the other nodes`;
}

function fromEachOther(timed: readonly Timed[]): string {
  const aheadMs = timed.map(({ clock }) => clock.aheadMs);
  const upTo = timed.length > 2 ? 'up to ' : '';
  return `The clocks of ${names(timed)} differ by ${upTo}${formatDuration(Math.max(...aheadMs) - Math.min(...aheadMs))}`;
}

function look(nodes: readonly ObservedNode[]): Suggestion {
  const where = nodes.length === 1 ? 'the machine' : 'the machines';
  return { text: `timedatectl   # on ${where} of ${names(nodes)}: is the clock synchronized?` };
}
