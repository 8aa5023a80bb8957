/** The rows that `deployed.ts` can measure, written as LOAD[:TARGET[:IN_FLIGHT]]. */
import { parseCount } from './rounds.ts';

interface Requests {
  readonly writePercent: number;
  readonly usesSessions?: boolean;
  readonly usesLibrary?: boolean;
  readonly hasPacedReads?: boolean;
}

export interface Row extends Requests {
  readonly titles: readonly string[];
  /** The node that gets the load, or all nodes. The leader is 0. */
  readonly position: number | 'all';
  readonly inFlight: number;
  /** Requests per second. If it is set, `inFlight` is only a limit. */
  readonly arrivalRate?: number;
}

export const MAIN_ROWS = [
  ...['reads', 'mix', 'writes', 'reads:follower:1', 'reads:leader', 'writes:leader'],
  ...['library-reads:follower', 'library-mix:follower', 'library-writes:follower'],
];

const LOADS = new Map<string, Requests>([
  ['reads', { writePercent: 0 }],
  ['mix', { writePercent: 10 }],
  ['writes', { writePercent: 100 }],
  ['session-writes', { writePercent: 100, usesSessions: true }],
  ['writes-beside-reads', { writePercent: 100, hasPacedReads: true }],
  ['library-reads', { writePercent: 0, usesLibrary: true }],
  ['library-mix', { writePercent: 10, usesLibrary: true }],
  ['library-writes', { writePercent: 100, usesLibrary: true }],
]);
const TARGETS = new Map<string, Row['position']>([
  ['all', 'all'],
  ['leader', 0],
  ['follower', 1],
]);

export function parseRow(text: string): Row {
  const [load = '', target = 'all', inFlight = '48'] = text.split(':');
  const requests = parseChoice('load', LOADS, load);
  const position = parseChoice('target', TARGETS, target);
  if (requests.usesLibrary && position === 'all')
    throw new Error(`A library calls one node. Use ${load}:leader or ${load}:follower.`);
  return { ...requests, titles: [load, target], position, inFlight: parseCount('The number in flight', inFlight) };
}

function parseChoice<T>(noun: string, choices: ReadonlyMap<string, T>, name: string): T {
  const choice = choices.get(name);
  if (choice === undefined) throw new Error(`Unknown ${noun} "${name}". Use: ${[...choices.keys()].join(', ')}.`);
  return choice;
}
