import { formatDuration } from '../../lib/text/format.ts';
import type { NodeFailure } from './failures.ts';
import {
  type LeadershipPeriod,
  NOTICEABLE_GAP_MS,
  overlaps,
  type TimeSpan,
  type WriteInterruptions,
} from './interruptions.ts';

/**
 * The interval between one leader and the next. If `previous` and `successor` are both undefined, writes were
 * interrupted without a change of leader.
 */
export interface LeaderChange extends TimeSpan {
  /** The previous leader. Undefined if there was none. */
  readonly previous: LeadershipPeriod | undefined;
  /** The next leader. Undefined if none has been elected since. */
  readonly successor: LeadershipPeriod | undefined;
}

/**
 * Two phrases for each reason: one for a failure that ended, and one for a failure that lasted until the end of the
 * recording. `no-contact` is a running node that did not follow the leader; `cut-off` is an observed network
 * partition.
 */
const FAILURE_PHRASES: Readonly<Record<NodeFailure['reason'], readonly [during: string, since: string]>> = {
  down: ['was down', 'went down'],
  paused: ['was paused', 'was paused'],
  silent: ['did not answer', 'stopped answering'],
  starting: ['was starting', 'was starting'],
  'no-contact': ['had no contact with the leader', 'lost contact with the leader'],
  'cut-off': ['was cut off', 'was cut off'],
};

/** Describes one failure: which nodes failed, for how long, and the effect on writes. */
export function describeNodeFailure(
  failure: NodeFailure,
  change: LeaderChange | undefined,
  interruptions: WriteInterruptions,
  endMs: number,
): string {
  const { names, reason, otherSideCount, fromMs, toMs } = failure;
  const leaderName = change?.previous?.name;
  const [endedPhrase, ongoingPhrase] = FAILURE_PHRASES[reason];
  const verb = toMs === undefined ? ongoingPhrase : endedPhrase;
  const subject = joinWithAnd(names.map((name) => (name === leaderName ? `${name} (the leader)` : name)));
  const otherSideText =
    reason === 'cut-off'
      ? ` from the other ${otherSideCount === 1 ? 'node' : `${otherSideCount} nodes`}`
      : '';
  const durationText = toMs === undefined ? '' : ` for ${formatPreciseDuration(toMs - fromMs)}`;
  const sentence = `${subject} ${names.length > 1 ? verb.replace(/^was /, 'were ') : verb}${otherSideText}${durationText}.`;
  if (change !== undefined) return `${sentence} ${describeSuccession(change, interruptions)}`;
  const span = { fromMs, toMs: toMs ?? endMs };
  // Compare inclusively: one poll may show both the end of a failure and its effect.
  const isInterrupted = [...interruptions.refused, ...interruptions.unknown].some(
    (each) => each.fromMs <= span.toMs && each.toMs >= span.fromMs,
  );
  if (isInterrupted) return sentence;
  const isPartitioned = reason === 'cut-off' || reason === 'no-contact';
  return `${sentence} ${isPartitioned ? 'The others still accepted writes.' : 'Writes were still possible.'}`;
}

/** Describes a leader change that no failure explains. */
export function describeLeaderChange(change: LeaderChange, interruptions: WriteInterruptions): string {
  const { previous, successor, fromMs, toMs } = change;
  const succession = describeSuccession(change, interruptions);
  if (previous === undefined) return succession;
  if (successor !== undefined && successor.name !== previous.name && toMs - fromMs < NOTICEABLE_GAP_MS)
    return `${successor.name} took over from ${previous.name}. Writes were still possible.`;
  const lossText = previous.nextPhase === 'no-contact' ? 'lost its majority' : 'was not the leader any more';
  return `${previous.name} ${lossText}. ${succession}`;
}

function describeSuccession(change: LeaderChange, { refused }: WriteInterruptions): string {
  const { previous, successor, fromMs, toMs } = change;
  const interruption = refused.find((each) => overlaps(each, change));
  if (previous === undefined && successor === undefined)
    return `Nobody could write for ${formatPreciseDuration(toMs - fromMs)}.`;
  if (successor === undefined)
    return interruption === undefined ? 'No node has led since then.' : 'Since then, nobody could write.';
  const { name } = successor;
  const verb = previous === undefined ? 'was elected' : previous.name === name ? 'led again' : 'took over';
  if (interruption !== undefined)
    return `Nobody could write for ${formatPreciseDuration(interruption.toMs - interruption.fromMs)}, until ${name} ${verb}.`;
  return `${name} ${verb} ${toMs - fromMs < NOTICEABLE_GAP_MS ? 'at once' : `after ${formatPreciseDuration(toMs - fromMs)}`}.`;
}

export function joinWithAnd(names: readonly string[]): string {
  return [names.slice(0, -1).join(', '), names.at(-1)].filter((part) => part !== '').join(' and ');
}

/** Formats a duration for a sentence, with one decimal below ten seconds. */
export function formatPreciseDuration(ms: number): string {
  return ms < 9_950 ? `${(ms / 1_000).toFixed(1)} s` : formatDuration(ms);
}
