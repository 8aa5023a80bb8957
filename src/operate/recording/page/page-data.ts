import { SECOND_MS } from '../../../lib/time.ts';
import type { ClusterOverview } from '../../health/overview.ts';
import type { Phase } from '../../monitor/timeline/phase.ts';
import type { ThroughputStep } from '../../monitor/timeline/steps.ts';
import type { RecordingHeader } from '../format.ts';
import { headlineOf } from '../headline.ts';
import { interruptionsIn, type Span } from '../interruptions.ts';
import { watched } from '../lanes.ts';
import { type Moment, storyOf } from '../story.ts';

/** What the script of the page gets. All times but `fromMs` are in milliseconds since that one. */
export interface PageData {
  /** In milliseconds since 1970. */
  readonly fromMs: number;
  readonly spanMs: number;
  readonly header: RecordingHeader;
  readonly headline: string;
  readonly moments: readonly Moment[];
  readonly lanes: readonly PageLane[];
  /** When nobody could write, and when that is unknown. */
  readonly refused: readonly PageSpan[];
  readonly unknown: readonly PageSpan[];
  /** The end of each step, and its writes per second; null if unknown. */
  readonly writes: readonly (readonly [toMs: number, perSecond: number | null])[];
  readonly frames: readonly PageFrame[];
  /** The problems of a frame, by its place here. */
  readonly remarks: readonly string[];
  /** The cut links of a frame, by their place here: the lanes of two nodes. */
  readonly cuts: readonly (readonly PageCut[])[];
}

export type PageSpan = readonly [fromMs: number, toMs: number];

export interface PageLane {
  readonly name: string;
  readonly periods: readonly PagePeriod[];
}

export type PagePeriod = readonly [fromMs: number, toMs: number, phase: Phase, term: number | null];

/** The first node does not reach the second. */
export type PageCut = readonly [from: number, to: number];

/** An overview, as far as the page shows it. The nodes are in the order of the lanes; null if they did not tell. */
export type PageFrame = readonly [
  atMs: number,
  remark: number,
  cuts: number,
  nodes: readonly (readonly [term: number, lastIndex: number, commitIndex: number] | null)[],
];

/** The data of a page. There must be an overview. */
export function pageDataOf(header: RecordingHeader, overviews: readonly ClusterOverview[]): PageData {
  const { lanes, steps } = watched(header.intervalMs, overviews);
  const fromMs = overviews[0]?.atMs ?? 0;
  const spanMs = Math.max(1, Math.round((overviews.at(-1)?.atMs ?? 0) - fromMs));
  const since = (atMs: number) => Math.min(spanMs, Math.max(0, Math.round(atMs - fromMs)));
  const pageSpans = (spans: readonly Span[]) =>
    spans.map(({ fromMs: from, toMs }): PageSpan => [since(from), since(toMs)]);
  const { refused, unknown } = interruptionsIn(lanes, overviews);
  const remarks = new Numbered<string>();
  const cuts = new Numbered<readonly PageCut[]>();
  const placeOf = (id: string) => lanes.findIndex((lane) => lane.id === id);
  return {
    // So its clock and its lengths agree when they are shown in seconds.
    fromMs: header.intervalMs < SECOND_MS ? fromMs : Math.round(fromMs / SECOND_MS) * SECOND_MS,
    spanMs,
    header,
    headline: headlineOf(lanes, overviews),
    moments: storyOf(lanes, overviews).map(({ atMs, text }) => ({ atMs: since(atMs), text })),
    lanes: lanes.map(({ name, periods }) => ({
      name,
      periods: periods.map(({ fromMs: from, toMs, phase, term }) => [since(from), since(toMs), phase, term]),
    })),
    refused: pageSpans(refused),
    unknown: pageSpans(unknown),
    writes: writesIn(steps).map(([toMs, perSecond]) => [since(toMs), perSecond]),
    frames: overviews.map((overview) => [
      since(overview.atMs),
      remarks.placeOf(remarkOn(overview)),
      cuts.placeOf((overview.cutLinks ?? []).map(({ from, to }): PageCut => [placeOf(from), placeOf(to)])),
      lanes.map(({ id, url }) => {
        const node = overview.nodes.find((each) => (id === null ? each.url === url : each.id === id));
        const { term, commitIndex } = node ?? {};
        // A member of etcd does not tell what it has after its last committed entry.
        const lastIndex = node?.lastIndex ?? commitIndex;
        return term == null || lastIndex == null || commitIndex == null
          ? null
          : [term, lastIndex, commitIndex];
      }),
    ]),
    remarks: remarks.values,
    cuts: cuts.values,
  };
}

const PROBLEMS_MAX = 3;

/** The first problems. */
function remarkOn({ problems }: ClusterOverview): string {
  const first = problems.slice(0, PROBLEMS_MAX).map(({ message }) => message);
  return first.join(' ');
}

/** If no node answered in a step, the next one has the average of both. */
function writesIn(steps: readonly ThroughputStep[]): PageData['writes'] {
  let next: number | null = null;
  return steps
    .toReversed()
    .map(({ toMs, writesPerSecond }) => {
      next = writesPerSecond === null ? next : Math.round(writesPerSecond);
      return [toMs, next] as const;
    })
    .toReversed();
}

/** Different values, each of them once. */
class Numbered<T> {
  readonly #places = new Map<string, number>();
  readonly values: T[] = [];

  placeOf(value: T): number {
    const key = JSON.stringify(value);
    const place = this.#places.get(key) ?? this.values.push(value) - 1;
    this.#places.set(key, place);
    return place;
  }
}
