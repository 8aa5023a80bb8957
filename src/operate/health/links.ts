// Determines which directed links between nodes work, from the handshakes that peers exchange every second.

import type { Observation, ObservedNode } from './observation.ts';
import type { CutLink } from './overview.ts';

/** A link is broken after this long (three handshakes) without a response. */
const LINK_TIMEOUT_MS = 3_000;

/**
 * Whether `from` reports that it can connect to `to`. Undefined if unknown: a node that has just started, stopped
 * or been paused has had no time to respond.
 */
export function canReach(from: ObservedNode, to: ObservedNode): boolean | undefined {
  return isLinkUp(from, to, 'reachedMs');
}

/**
 * Whether `receiver` accepts messages from `sender`, and so can vote for it; undefined if unknown, as for `canReach`.
 * A receiver rejects messages from a newly started sender until the receiver can connect back to the sender.
 */
export function isAcceptedBy(sender: ObservedNode, receiver: ObservedNode): boolean | undefined {
  return isLinkUp(sender, receiver, 'acceptedMs');
}

/** Lists broken links between running nodes: at once if the user blocked them, otherwise after a few seconds. */
export function listCutLinks({ nodes, userCuts }: Observation): readonly CutLink[] {
  // Skip stopped nodes: they are unreachable too, but their links may be intact.
  const running = nodes.filter(({ report }) => report !== null);
  return running.flatMap((from) =>
    running.flatMap((to) =>
      from.id !== null && to.id !== null && isLinkCut(from, to, userCuts) ? [{ from: from.id, to: to.id }] : [],
    ),
  );
}

export function isLinkCut(from: ObservedNode, to: ObservedNode, userCuts: Observation['userCuts']): boolean {
  return userCuts.some((cut) => cut.from === from.url && cut.to === to.url) || canReach(from, to) === false;
}

function isLinkUp(
  from: ObservedNode,
  to: ObservedNode,
  sinceSuccessKey: 'reachedMs' | 'acceptedMs',
): boolean | undefined {
  const link = from.report?.stats.links?.find(({ id }) => id === to.id);
  // `isLate`: the node has not answered the latest poll yet, so its report is from an earlier poll.
  if (link === undefined || from.isLate || to.isLate) return undefined;
  const sinceSuccessMs = link[sinceSuccessKey];
  if (sinceSuccessMs !== null && sinceSuccessMs < LINK_TIMEOUT_MS) return true;
  // `greetedForMs` is how long `from` has been sending handshakes to `to`. It may be too early to tell.
  return link.greetedForMs < LINK_TIMEOUT_MS || !hasRunLongEnough(to) ? undefined : false;
}

/** Whether a node has run long enough since its start or last pause to be heard by its peers. True if unknown. */
export function hasRunLongEnough({ report }: ObservedNode): boolean {
  if (report === null) return true;
  // `greetedForMs`, the time spent sending handshakes, restarts from 0 after a pause. A new member without a
  // configuration reports no links.
  const { links, uptimeMs } = report.stats;
  return Math.max(...(links?.length ? links.map(({ greetedForMs }) => greetedForMs) : [uptimeMs])) >= LINK_TIMEOUT_MS;
}
