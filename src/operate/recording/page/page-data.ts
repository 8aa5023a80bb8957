import { SECOND_MS } from '../../../lib/time.ts';
import { mergeBusyHosts } from '../../health/busy-hosts.ts';
import type { TimeSpan } from '../../health/leaderships.ts';
import type { ClusterOverview } from '../../health/overview.ts';
import { classifyPhase } from '../../monitor/timeline/phase.ts';
import type { Lane, ThroughputStep } from '../../monitor/timeline/timeline.ts';
import { findLaneNode } from '../../monitor/timeline/timeline.ts';
import type { RecordedPeriod, RecordedPhase } from '../failures.ts';
import type { RecordingHeader } from '../format.ts';
import { findWriteInterruptions } from '../interruptions.ts';
import { buildRecordedTimeline } from '../lanes.ts';
import { buildHeadline, buildNarrative, type NarrativeEvent } from '../narrative.ts';
import { omitPollsBeforeTunnel, omitRemovedNodes } from '../polls.ts';

/** The data embedded in the recording page. All times except `fromMs` are milliseconds since `fromMs`. */
export interface PageData {
  /** Start of the recording, as a Unix time. */
  readonly fromMs: number;
  /** The duration of the recording. */
  readonly spanMs: number;
  readonly header: RecordingHeader;
  readonly headline: string;
  /** What happened, as sentences in chronological order. */
  readonly moments: readonly NarrativeEvent[];
  readonly lanes: readonly PageLane[];
  /** The intervals in which writes were refused. */
  readonly refused: readonly PageSpan[];
  /** The intervals for which it is unknown whether writes were accepted. */
  readonly unknown: readonly PageSpan[];
  /** The end time and write rate of each interval between two polls. The rate is null if unknown. */
  readonly writes: readonly (readonly [toMs: number, perSecond: number | null])[];
  /** One frame for each poll of the cluster. */
  readonly frames: readonly PageFrame[];
  /** The distinct findings of the polls. Frames refer to them by position. */
  readonly remarks: readonly PageRemark[];
  /** The distinct sets of blocked links. Frames refer to them by position. */
  readonly cuts: readonly (readonly PageBlockedLink[])[];
}

export type PageSpan = readonly [fromMs: number, toMs: number];

/** A poll's problems, and the state in which it found them. `phases` is in lane order, joined by commas. */
export type PageRemark = readonly [problems: string, phases: string, writes: ClusterOverview['writes']];

/** One node's row in the timeline. */
export interface PageLane {
  readonly name: string;
  readonly periods: readonly PagePeriod[];
}

export type PagePeriod = readonly [fromMs: number, toMs: number, phase: RecordedPhase, term: number | null];

/** A blocked link, as two positions in `lanes`: `from` cannot reach `to`. */
export type PageBlockedLink = readonly [from: number, to: number];

/**
 * The part of one poll that the page shows. `remark` and `cuts` are positions in `PageData.remarks` and
 * `PageData.cuts`. `nodes` is in lane order, with null for a node that did not report.
 */
export type PageFrame = readonly [
  atMs: number,
  remark: number,
  cuts: number,
  nodes: readonly (readonly [term: number, lastIndex: number, commitIndex: number] | null)[],
];

/** `allOverviews` must not be empty. */
export function buildPageData(header: RecordingHeader, allOverviews: readonly ClusterOverview[]): PageData {
  const overviews = omitPollsBeforeTunnel(allOverviews);
  const { lanes, steps } = buildRecordedTimeline(header.intervalMs, overviews);
  const fromMs = overviews[0]?.atMs ?? 0;
  const spanMs = Math.max(1, Math.round((overviews.at(-1)?.atMs ?? 0) - fromMs));
  const toOffsetMs = (atMs: number) => Math.min(spanMs, Math.max(0, Math.round(atMs - fromMs)));
  const toPageSpans = (spans: readonly TimeSpan[]) =>
    spans.map(({ fromMs: from, toMs }): PageSpan => [toOffsetMs(from), toOffsetMs(toMs)]);
  const toPagePeriod = ({ fromMs: from, toMs, phase, term, isRestart }: RecordedPeriod): PagePeriod => [
    toOffsetMs(from),
    toOffsetMs(toMs),
    isRestart ? 'restarted' : phase,
    term,
  ];
  const { refusedSpans, unknownSpans } = findWriteInterruptions(lanes, overviews);
  const remarks = new InternTable<PageRemark>();
  const cuts = new InternTable<readonly PageBlockedLink[]>();
  const findLanePosition = (id: string) => lanes.findIndex((lane) => lane.id === id);
  return {
    // Round to a full second, so that displayed times and durations agree.
    fromMs: header.intervalMs < SECOND_MS ? fromMs : Math.round(fromMs / SECOND_MS) * SECOND_MS,
    spanMs,
    header,
    headline: buildHeadline(lanes, overviews),
    moments: buildNarrative(lanes, overviews).map(({ atMs, text }) => ({ atMs: toOffsetMs(atMs), text })),
    lanes: lanes.map(({ name, periods }) => ({ name, periods: periods.map(toPagePeriod) })),
    refused: toPageSpans(refusedSpans),
    unknown: toPageSpans(unknownSpans),
    writes: collectWriteRates(steps).map(([toMs, perSecond]) => [toOffsetMs(toMs), perSecond]),
    frames: omitRemovedNodes(overviews).map((overview) => [
      toOffsetMs(overview.atMs),
      remarks.intern(buildRemark(overview, lanes)),
      cuts.intern(
        (overview.cutLinks ?? []).map(
          ({ from, to }): PageBlockedLink => [findLanePosition(from), findLanePosition(to)],
        ),
      ),
      lanes.map((lane) => {
        const node = findLaneNode(overview, lane);
        const { term, commitIndex } = node ?? {};
        // An etcd member does not report entries beyond its commit index.
        const lastIndex = node?.lastIndex ?? commitIndex;
        return term == null || lastIndex == null || commitIndex == null ? null : [term, lastIndex, commitIndex];
      }),
    ]),
    remarks: remarks.values,
    cuts: cuts.values,
  };
}

const PROBLEMS_SHOWN_MAX = 3;

function buildRemark(overview: ClusterOverview, lanes: readonly Lane[]): PageRemark {
  const messages = mergeBusyHosts(overview)
    .slice(0, PROBLEMS_SHOWN_MAX)
    .map(({ message }) => message);
  const nodes = lanes.map((lane) => findLaneNode(overview, lane));
  const phases = nodes.map((node) => (node && !node.isUnobserved ? classifyPhase(node, overview) : ''));
  return [messages.join(' '), phases.join(), overview.writes];
}

/** An interval without a write rate takes the next known rate, because that measurement spans the interval too. */
function collectWriteRates(steps: readonly ThroughputStep[]): PageData['writes'] {
  let rate: number | null = null;
  return steps
    .toReversed()
    .map(({ toMs, writesPerSecond }) => {
      rate = writesPerSecond === null ? rate : Math.round(writesPerSecond);
      return [toMs, rate] as const;
    })
    .toReversed();
}

/** Stores each distinct value once. `intern` returns its position in `values`. */
class InternTable<T> {
  readonly #positionByKey = new Map<string, number>();
  readonly values: T[] = [];

  intern(value: T): number {
    const key = JSON.stringify(value);
    const index = this.#positionByKey.get(key) ?? this.values.push(value) - 1;
    this.#positionByKey.set(key, index);
    return index;
  }
}
