import { pluralize } from '../../lib/text/counted.ts';
import { describeWriteAvailability, getNodeLabel } from '../health/describe-overview.ts';
import type { ClusterOverview, NodeOverview, ProblemCode } from '../health/overview.ts';
import { classifyPhase } from '../monitor/timeline/phase.ts';
import type { Lane } from '../monitor/timeline/timeline.ts';
import { type Change, changeWords, exactWords, failureWords, listed } from './failure-words.ts';
import { type Away, type Failure, failuresIn, isAway } from './failures.ts';
import { type Interruptions, interruptionsIn, overlaps, type Span } from './interruptions.ts';
import { ELECTION_MS_MAX, type Reign, reignsIn } from './reigns.ts';

/** Something that happened, in a few sentences. */
export interface Moment {
  /** In milliseconds since 1970. */
  readonly atMs: number;
  readonly text: string;
}

interface Told extends Moment {
  readonly isFault?: boolean;
}

/** What happened, in order. The lanes begin with the first overview. */
export function storyOf(lanes: readonly Lane[], overviews: readonly ClusterOverview[]): readonly Moment[] {
  const [first, last] = [overviews[0], overviews.at(-1)];
  if (first === undefined || last === undefined) return [];
  const reigns = reignsIn(lanes);
  const interruptions = interruptionsIn(lanes, overviews);
  const changes = changesIn(reigns, interruptions, { fromMs: first.atMs, toMs: last.atMs });
  const unexplained = new Set(changes);
  const failures = failuresIn(lanes, overviews, reigns).map((failure): Told => {
    const change = changes.find((each) => unexplained.has(each) && isCauseOf(failure, each, lanes.length));
    if (change !== undefined) unexplained.delete(change);
    return { atMs: failure.fromMs, text: failureWords(failure, change, interruptions, last.atMs) };
  });
  const told: readonly Told[] = [
    // At the same time, the cause comes first.
    ...failures,
    ...[...unexplained].map((change) => ({ atMs: change.fromMs, text: changeWords(change, interruptions) })),
    ...interruptions.unknown.map(doubtWords),
    ...eventsIn(overviews),
    ...problemsIn(overviews),
  ];
  return [
    beginning(first),
    ...told.toSorted((a, b) => orderOf(a) - orderOf(b)).map(({ atMs, text }) => ({ atMs, text })),
    ...(last === first ? [] : [ending(last)]),
  ];
}

/** A node may be seen to fail just before the test has noted that it caused that. */
const NOTED_LATE_MS = 500;

function orderOf({ atMs, isFault }: Told): number {
  return isFault === true ? atMs - NOTED_LATE_MS : atMs;
}

/** All changes of leaders, and the times without writes during which the leader stayed the same. */
function changesIn(reigns: readonly Reign[], { refused }: Interruptions, whole: Span): readonly Change[] {
  const changes = [undefined, ...reigns].flatMap((lost, i): readonly Change[] => {
    const successor = reigns[i];
    const span = { fromMs: lost?.toMs ?? whole.fromMs, toMs: successor?.fromMs ?? whole.toMs };
    const isChange =
      lost === undefined ? successor !== undefined && span.toMs > span.fromMs : lost.next !== undefined;
    return isChange ? [{ ...span, lost, successor }] : [];
  });
  const others = refused.filter((each) => !changes.some((change) => overlaps(each, change)));
  return [...changes, ...others.map((span) => ({ ...span, lost: undefined, successor: undefined }))];
}

/** A leader is lost when it fails itself, or when too few of the others are left. */
function isCauseOf(failure: Failure, change: Change, nodes: number): boolean {
  const { fromMs, toMs, lost, successor } = change;
  const { names } = failure;
  const isFirstElection = lost === undefined && successor !== undefined;
  // When its nodes are back, they elect a leader. If that takes longer, there is another cause, too.
  const isLonger = toMs - (failure.toMs ?? toMs) > ELECTION_MS_MAX;
  if (isFirstElection || isLonger) return false;
  const isLeader = lost !== undefined && names.includes(lost.name);
  return Math.abs(fromMs - failure.fromMs) <= ELECTION_MS_MAX && (isLeader || 2 * names.length >= nodes);
}

function beginning(first: ClusterOverview): Moment {
  const leader = first.nodes.find(({ id }) => id !== null && id === first.leader);
  const who = leader === undefined ? 'No node leads.' : `${getNodeLabel(leader)} leads.`;
  const text = [
    `The recording of ${pluralize(first.nodes.length, 'node')} begins.`,
    who,
    ...stateWords(first),
  ];
  return { atMs: first.atMs, text: text.join(' ') };
}

function ending(last: ClusterOverview): Moment {
  const { atMs, nodes } = last;
  const away = stateWords(last);
  const behind = nodes.filter((node) => !isAway(classifyPhase(node, last)) && isBehind(node));
  const run = `All ${pluralize(nodes.length, 'node')} run`;
  const state =
    behind.length > 0
      ? [`${listed(behind.map(getNodeLabel))} did not have the latest data yet.`]
      : away.length === 0
        ? [`${run} and have the latest data.`]
        : [];
  return {
    atMs,
    text: ['The recording ends.', ...away, ...state, describeWriteAvailability(last)].join(' '),
  };
}

/** A node that follows has the entries of the last moment. Other systems tell only how many it lacks. */
const BEHIND_MS = 1_000;
const BEHIND_ENTRIES = 1_000;

function isBehind({ lagMs, lagEntries }: NodeOverview): boolean {
  return lagMs === null ? (lagEntries ?? 0) >= BEHIND_ENTRIES : lagMs >= BEHIND_MS;
}

/** What one node does, and what several do. */
const STATES: Readonly<Record<Away, readonly [one: string, several: string]>> = {
  down: ['is down', 'are down'],
  paused: ['is paused', 'are paused'],
  silent: ['does not answer', 'do not answer'],
  starting: ['is starting', 'are starting'],
  'no-contact': ['runs, but has no contact with a leader', 'run, but have no contact with a leader'],
};

/** The nodes that do not take part. */
function stateWords(overview: ClusterOverview): readonly string[] {
  return Object.entries(STATES).flatMap(([phase, [one, several]]) => {
    // Without a leader, no node has contact with one.
    if (phase === 'no-contact' && overview.leader === null) return [];
    const names = overview.nodes.filter((node) => classifyPhase(node, overview) === phase).map(getNodeLabel);
    return names.length === 0 ? [] : [`${listed(names)} ${names.length === 1 ? one : several}.`];
  });
}

function doubtWords({ fromMs, toMs }: Span): Told {
  return {
    atMs: fromMs,
    text: `For ${exactWords(toMs - fromMs)}, it is unknown whether writes were possible.`,
  };
}

/** Changes of members, and what a test did to the cluster. */
function eventsIn(overviews: readonly ClusterOverview[]): readonly Told[] {
  const [first] = overviews;
  const seen = new Map<string, Told>();
  for (const { events } of overviews)
    for (const { atMs, type, node, message } of events) {
      if (atMs <= (first?.atMs ?? 0)) continue;
      if (type === 'configuration') seen.set(message, { atMs, text: `The ${message}.` });
      if (type === 'fault')
        seen.set(`${atMs} ${message}`, { atMs, text: `Fault: ${message}.`, isFault: true });
      if (type === 'other') seen.set(`${atMs} ${node}`, { atMs, text: `${node} ${message}.` });
    }
  return [...seen.values()];
}

/** What the lanes show. */
const SHOWN: ReadonlySet<ProblemCode> = new Set([
  'leader-silent',
  'no-quorum',
  'no-leader',
  'partition',
  'node-paused',
  'node-down',
  'node-behind',
  'node-restarts',
  'frequent-elections',
]);

/** Problems that come and go at once explain nothing. */
const LASTING_MS = 3_000;

/** Other problems, when they were first seen. */
function problemsIn(overviews: readonly ClusterOverview[]): readonly Told[] {
  const seen = new Map<string, Told & { readonly untilMs: number }>();
  for (const { atMs, problems } of overviews)
    for (const { code, nodes, message } of problems) {
      const key = `${code} ${nodes.join()}`;
      if (!SHOWN.has(code)) seen.set(key, { atMs, text: message, ...seen.get(key), untilMs: atMs });
    }
  return [...seen.values()].filter(({ atMs, untilMs }) => untilMs - atMs >= LASTING_MS);
}
