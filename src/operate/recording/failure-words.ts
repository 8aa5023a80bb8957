import { formatDuration } from '../../lib/text/format.ts';
import type { Failure } from './failures.ts';
import { type Interruptions, overlaps, type Span } from './interruptions.ts';
import { type Reign, SHORT_MS } from './reigns.ts';

/** How a leader was lost, and who followed it. Without both, only writes were interrupted. */
export interface Change extends Span {
  /** Undefined if no node led before. */
  readonly lost: Reign | undefined;
  /** Undefined if no node has led since then. */
  readonly successor: Reign | undefined;
}

/** What nodes did for a time, and what they did if they were not back in the end. */
const REASONS: Readonly<Record<Failure['reason'], readonly [during: string, since: string]>> = {
  down: ['was down', 'went down'],
  paused: ['was paused', 'was paused'],
  silent: ['did not answer', 'stopped answering'],
  starting: ['was starting', 'was starting'],
  'no-contact': ['had no contact with the leader', 'lost contact with the leader'],
  'cut-off': ['was cut off', 'was cut off'],
};

/** One failure from its beginning to its end, with what it meant for those who write. */
export function failureWords(
  failure: Failure,
  change: Change | undefined,
  interruptions: Interruptions,
  endMs: number,
): string {
  const { names, reason, others, fromMs, toMs } = failure;
  const leader = change?.lost?.name;
  const [during, since] = REASONS[reason];
  const does = toMs === undefined ? since : during;
  const who = listed(names.map((name) => (name === leader ? `${name} (the leader)` : name)));
  const from = reason === 'cut-off' ? ` from the other ${others === 1 ? 'node' : `${others} nodes`}` : '';
  const length = toMs === undefined ? '' : ` for ${exactWords(toMs - fromMs)}`;
  const what = `${who} ${names.length > 1 ? does.replace(/^was /, 'were ') : does}${from}${length}.`;
  if (change !== undefined) return `${what} ${successionWords(change, interruptions)}`;
  const span = { fromMs, toMs: toMs ?? endMs };
  // An overview may tell of the end of a failure and of its effect at the same moment.
  const isInterrupted = [...interruptions.refused, ...interruptions.unknown].some(
    (each) => each.fromMs <= span.toMs && each.toMs >= span.fromMs,
  );
  if (isInterrupted) return what;
  const isApart = reason === 'cut-off' || reason === 'no-contact';
  return `${what} ${isApart ? 'The others still accepted writes.' : 'Writes were still possible.'}`;
}

/** A change of leaders that no failure explains. */
export function changeWords(change: Change, interruptions: Interruptions): string {
  const { lost, successor, fromMs, toMs } = change;
  const succession = successionWords(change, interruptions);
  if (lost === undefined) return succession;
  if (successor !== undefined && successor.name !== lost.name && toMs - fromMs < SHORT_MS)
    return `${successor.name} took over from ${lost.name}. Writes were still possible.`;
  const how = lost.next === 'no-contact' ? 'lost its majority' : 'was not the leader any more';
  return `${lost.name} ${how}. ${succession}`;
}

function successionWords(change: Change, { refused }: Interruptions): string {
  const { lost, successor, fromMs, toMs } = change;
  const interruption = refused.find((each) => overlaps(each, change));
  if (lost === undefined && successor === undefined)
    return `Nobody could write for ${exactWords(toMs - fromMs)}.`;
  if (successor === undefined)
    return interruption === undefined ? 'No node has led since then.' : 'Since then, nobody could write.';
  const { name } = successor;
  const does = lost === undefined ? 'was elected' : lost.name === name ? 'led again' : 'took over';
  if (interruption !== undefined)
    return `Nobody could write for ${exactWords(interruption.toMs - interruption.fromMs)}, until ${name} ${does}.`;
  return `${name} ${does} ${toMs - fromMs < SHORT_MS ? 'at once' : `after ${exactWords(toMs - fromMs)}`}.`;
}

export function listed(names: readonly string[]): string {
  return [names.slice(0, -1).join(', '), names.at(-1)].filter((part) => part !== '').join(' and ');
}

/** A time in a sentence, with one decimal below ten seconds. */
export function exactWords(ms: number): string {
  return ms < 9_950 ? `${(ms / 1_000).toFixed(1)} s` : formatDuration(ms);
}
