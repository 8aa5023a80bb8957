// The page of a recording runs this in the browser too.

import { joinWithAnd } from '../../lib/text/pluralize.ts';
import type { RecordedPhase } from './failures.ts';

const OUTAGE_PHRASES = {
  down: ['is down', 'are down'],
  restarted: ['is restarting', 'are restarting'],
  paused: ['is paused', 'are paused'],
  silent: ['does not answer', 'do not answer'],
  starting: ['is starting', 'are starting'],
  'no-contact': ['has no contact with the leader', 'have no contact with the leader'],
} as const;

/** Returns a sentence for each way in which nodes are out of service. */
export function describePhases(
  nodes: readonly (readonly [name: string, phase: RecordedPhase | undefined])[],
  hasLeader: boolean,
): readonly string[] {
  return Object.entries(OUTAGE_PHRASES).flatMap(([phase, [one, several]]) => {
    // Without a leader, no node has contact with one, so that is not worth mentioning.
    if (phase === 'no-contact' && !hasLeader) return [];
    const names = nodes.flatMap(([name, each]) => (each === phase ? name : []));
    return names.length === 0 ? [] : [`${joinWithAnd(names)} ${names.length === 1 ? one : several}.`];
  });
}
