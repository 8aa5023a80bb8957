import type { ClusterOverview } from '../health/overview.ts';
import type { Phase } from '../monitor/timeline/phase.ts';
import type { Lane, Period } from '../monitor/timeline/timeline.ts';
import { partitionsIn } from './partitions.ts';
import { ELECTION_MS_MAX, type Reign } from './reigns.ts';

export type Away = Exclude<Phase, 'leader' | 'follower'>;

/** A time during which nodes did not take part, for the same reason. Times are in milliseconds since 1970. */
export interface Failure {
  readonly fromMs: number;
  /** When all of them were back; undefined if one was not. */
  readonly toMs: number | undefined;
  readonly names: readonly string[];
  readonly reason: Away | 'cut-off';
  /** How many nodes they did not reach, if they were cut off. */
  readonly others: number;
}

export function isAway(phase: Phase): phase is Away {
  return phase !== 'leader' && phase !== 'follower';
}

/** The earliest first. Nodes that failed together are one failure. */
export function failuresIn(
  lanes: readonly Lane[],
  overviews: readonly ClusterOverview[],
  reigns: readonly Reign[],
): readonly Failure[] {
  const absences = lanes.flatMap((lane) =>
    absencesOf(
      lane,
      reigns.filter(({ name }) => name !== lane.name),
    ),
  );
  const lostContact = absences.filter(({ reason }) => reason === 'no-contact');
  const endMs = overviews.at(-1)?.atMs ?? 0;
  const partitions = partitionsIn(overviews).map(({ fromMs, toMs, names, others }): Failure => {
    // The nodes notice it one after the other, and the links are known to be cut a little later.
    const isIts = (name: string, atMs: number) =>
      names.includes(name) && atMs > fromMs - ELECTION_MS_MAX && atMs <= toMs;
    const own = lostContact.filter((absence) => isIts(absence.names[0] ?? '', absence.fromMs));
    const lost = reigns.filter((reign) => reign.next !== undefined && isIts(reign.name, reign.toMs));
    const ends = own.map((absence) => absence.toMs ?? endMs);
    return {
      fromMs: Math.min(fromMs, ...own.map((absence) => absence.fromMs), ...lost.map((reign) => reign.toMs)),
      toMs: toMs === endMs ? undefined : Math.max(...(ends.length === 0 ? [toMs] : ends)),
      names,
      reason: 'cut-off',
      others,
    };
  });
  const isExplained = ({ reason, names, fromMs }: Failure) =>
    reason === 'no-contact' &&
    partitions.some(
      (partition) =>
        partition.names.includes(names[0] ?? '') &&
        fromMs >= partition.fromMs &&
        fromMs <= (partition.toMs ?? endMs),
    );
  return [...partitions, ...together(absences.filter((absence) => !isExplained(absence)))].toSorted(
    (a, b) => a.fromMs - b.fromMs,
  );
}

/** `reigns` are those of the other nodes. */
function absencesOf({ name, periods }: Lane, reigns: readonly Reign[]): readonly Failure[] {
  const runs: (Period & { readonly phase: Away })[][] = [];
  for (const [i, period] of periods.entries()) {
    const { phase } = period;
    if (!isAway(phase)) continue;
    const [run, before] = [runs.at(-1), periods[i - 1]?.phase];
    const isSame =
      before !== undefined && isAway(before) && (before === 'no-contact') === (phase === 'no-contact');
    if (isSame && run !== undefined) run.push({ ...period, phase });
    else runs.push([{ ...period, phase }]);
  }
  return runs.flatMap((run) => {
    const [first, last] = [run[0], run.at(-1)];
    if (first === undefined || last === undefined) return [];
    const reason = run.find(({ phase }) => phase === 'down' || phase === 'paused')?.phase ?? first.phase;
    const span = { fromMs: first.fromMs, toMs: last.toMs };
    // Without a leader, all have lost contact. Its story tells that.
    const isBrief = span.toMs - span.fromMs < BRIEF_MS;
    if (reason === 'no-contact' && (isBrief || !hasLeader(reigns, span))) return [];
    const isLast = last.toMs === periods.at(-1)?.toMs;
    return [{ fromMs: first.fromMs, toMs: isLast ? undefined : last.toMs, names: [name], reason, others: 0 }];
  });
}

/** An election between two overviews looks as if it had begun with the first one. */
const BRIEF_MS = 2_000;

/** The nodes tell of a new leader one after the other. */
const NEAR_MS = 1_000;

/** Whether there was a leader in a time. Around a change of leaders, no node has contact with one. */
function hasLeader(reigns: readonly Reign[], { fromMs, toMs }: Pick<Period, 'fromMs' | 'toMs'>): boolean {
  const around = reigns.filter((reign) => reign.fromMs <= toMs + NEAR_MS && reign.toMs >= fromMs);
  const ledMs = around.map((reign) => Math.min(toMs, reign.toMs) - Math.max(fromMs, reign.fromMs));
  const enoughMs = around.length === 1 ? (toMs - fromMs) / 2 : ELECTION_MS_MAX;
  return Math.max(0, ...ledMs) > enoughMs;
}

/** Nodes that fail in this time fail together. They may be back one overview after the other. */
const TOGETHER_MS = 1_000;
const BACK_TOGETHER_MS = 2_000;

function together(absences: readonly Failure[]): readonly Failure[] {
  const joined: Failure[] = [];
  for (const absence of absences.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const { fromMs, toMs, names, reason } = absence;
    const place = joined.findIndex(
      (each) =>
        each.reason === reason &&
        fromMs - each.fromMs < TOGETHER_MS &&
        !each.names.includes(names[0] ?? '') &&
        (toMs === undefined || each.toMs === undefined
          ? toMs === each.toMs
          : Math.abs(toMs - each.toMs) < BACK_TOGETHER_MS),
    );
    const other = joined[place];
    if (other === undefined) joined.push(absence);
    else
      joined[place] = {
        ...other,
        names: [...other.names, ...names],
        toMs: toMs === undefined ? undefined : Math.max(toMs, other.toMs ?? toMs),
      };
  }
  return joined;
}
