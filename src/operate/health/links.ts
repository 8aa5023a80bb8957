import type { Observation, ObservedNode } from './observation.ts';
import type { CutLink } from './overview.ts';

/** A link is broken if nothing came back for this long: three greetings. */
const BROKEN_MS = 3_000;

/**
 * Whether a node can connect to another one, as it reports itself. Undefined if that is not known: releases up to d840308 do
 * not tell, and nodes that have just started, stopped or been paused had no time to answer.
 */
export function reaches(from: ObservedNode, to: ObservedNode): boolean | undefined {
  return judge(from, to, 'reachedMs');
}

/**
 * Whether another node accepts the messages of a node, and so can vote for it. Undefined as above. A node that cannot connect
 * to a new process does not accept anything from it.
 */
export function isAccepted(from: ObservedNode, by: ObservedNode): boolean | undefined {
  return judge(from, by, 'acceptedMs');
}

/** Those that the user has cut are known at once, others after a few seconds. */
export function cutLinks({ nodes, userCuts }: Observation): readonly CutLink[] {
  // One that has stopped is not reached either, but its links may be whole.
  const running = nodes.filter(({ report }) => report !== null);
  const isCut = (from: ObservedNode, to: ObservedNode) =>
    userCuts.some((cut) => cut.from === from.url && cut.to === to.url) || reaches(from, to) === false;
  return running.flatMap((from) =>
    running.flatMap((to) =>
      from.id !== null && to.id !== null && isCut(from, to) ? [{ from: from.id, to: to.id }] : [],
    ),
  );
}

function judge(from: ObservedNode, to: ObservedNode, key: 'reachedMs' | 'acceptedMs'): boolean | undefined {
  const link = from.report?.stats.links?.find(({ id }) => id === to.id);
  if (link === undefined || from.isLate || to.isLate) return undefined;
  const lastMs = link[key];
  if (lastMs !== null && lastMs < BROKEN_MS) return true;
  return link.greetedForMs < BROKEN_MS || !isSteady(to) ? undefined : false;
}

/** Whether a node has run long enough, since its start or a pause, to be heard by the others. */
export function isSteady({ report }: ObservedNode): boolean {
  if (report === null) return true;
  const { links, uptimeMs } = report.stats;
  return Math.max(...(links?.map(({ greetedForMs }) => greetedForMs) ?? [uptimeMs])) >= BROKEN_MS;
}
