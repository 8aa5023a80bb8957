import { dirname } from 'node:path';
import type { MemberHistory } from '../../log/entry/members.ts';
import { type InspectRow, toInspectRow } from '../../log/entry/output-rows.ts';
import { type LogLocation, listSegments } from '../../log/locate.ts';
import { readLog } from '../../log/read-log.ts';
import type { RepairAction, RepairPlan } from './plan.ts';

/** A plan, as `raft log repair --json` prints it. Every uint64 is a decimal string. */
export interface PlanReport {
  readonly type: 'plan';
  readonly log: string;
  /** `whole` means that the log needs no repair. */
  readonly verdict: RepairPlan['verdict'];
  readonly refusal: string | null;
  /** What to try instead, one line each. */
  readonly suggestions: readonly string[];
  readonly actions: readonly ActionReport[];
  /** The node will not campaign until it has regained the entries up to this index; null if nothing is lost. */
  readonly abstainThrough: string | null;
}

export interface ActionReport {
  /** `fill` copies entries from another node's log, `drop` removes junk bytes, and `cut` truncates the log. */
  readonly type: RepairAction['type'];
  readonly segment: string;
  readonly offset: number;
  /** The first index that is copied or truncated. `to` is the last index copied. */
  readonly from: string | null;
  readonly to: string | null;
  readonly why: string;
}

export function toPlanReport(plan: RepairPlan): PlanReport {
  const { survey, verdict, refusal, suggestions, actions, abstainThrough } = plan;
  return {
    type: 'plan',
    log: survey.location.path,
    verdict,
    refusal: refusal ?? null,
    suggestions,
    actions: actions.map(toActionReport),
    abstainThrough: abstainThrough === undefined ? null : String(abstainThrough),
  };
}

function toActionReport(action: RepairAction): ActionReport {
  const { type, segment, offset, why } = action;
  const from = type === 'drop' ? null : (action.from?.toString() ?? null);
  return { type, segment: segment.name, offset, why, from, to: type === 'fill' ? String(action.to) : null };
}

/** Yields the entries and damaged regions that a repair would lose, in order. */
export async function* readLostRows(plan: RepairPlan, members?: MemberHistory): AsyncGenerator<InspectRow, void> {
  const { survey, actions } = plan;
  // Only the last action can lose entries: it truncates the log, or refills the log's end and may not restore it all.
  const lastAction = plan.abstainThrough === undefined ? undefined : actions.at(-1);
  if (lastAction === undefined) return;
  const lastRefilledIndex = lastAction.type === 'fill' ? lastAction.to : 0n;
  const segments = survey.location.segments.slice(survey.location.segments.indexOf(lastAction.segment));
  const [first, ...rest] = segments;
  if (first === undefined) return;
  const location: LogLocation = { ...survey.location, segments: [first, ...rest], omitsEarlierSegments: true };
  for await (const segmentItem of readLog(location)) {
    members?.observeItem(segmentItem);
    const { item } = segmentItem;
    const offset = item.type === 'entry' ? item.frame.offset : item.problem.offset;
    if (segmentItem.segment.path === lastAction.segment.path && offset < lastAction.offset) continue;
    // A `zero-tail` is preallocated space, so removing it loses nothing.
    const isNotLost = item.type === 'entry' ? item.frame.index <= lastRefilledIndex : item.problem.kind === 'zero-tail';
    if (!isNotLost) yield toInspectRow(segmentItem, { members });
  }
}

/** Lists the log's segments again, because a repair may have removed some. */
export async function locateRepairedLog(location: LogLocation): Promise<LogLocation> {
  // A single file needs no new listing. `firstIndex` is undefined if the file is not named like a segment.
  if (location.segments[0].firstIndex === undefined || location.kind === 'file') return location;
  const [first, ...rest] = await listSegments(dirname(location.segments[0].path));
  return first === undefined ? location : { ...location, segments: [first, ...rest] };
}
