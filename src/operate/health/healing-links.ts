import type { BlockedLink } from '../../lib/link-faults.ts';
import type { ProbeResult } from './observation.ts';

/** Time for a node to notice that a partition has healed. It sends a handshake to each peer every second. */
const HEAL_DETECTION_MS = 2_500;

/** Hides links that the user has just unblocked: a node reports them as broken until its next handshake. */
export class HealedLinkFilter {
  #blockedLinks: readonly BlockedLink[] = [];
  #recentlyHealed: readonly (BlockedLink & { readonly untilMs: number })[] = [];

  /** Removes the statistics of recently healed links from `results`. The user still blocks `blockedLinks`. */
  dropStaleLinks(
    results: readonly ProbeResult[],
    blockedLinks: readonly BlockedLink[],
    nowMs: number,
  ): readonly ProbeResult[] {
    const isBlocked = ({ from, to }: BlockedLink) => blockedLinks.some((link) => link.from === from && link.to === to);
    const justHealed = this.#blockedLinks.filter((link) => !isBlocked(link));
    this.#blockedLinks = blockedLinks;
    this.#recentlyHealed = [
      ...this.#recentlyHealed.filter(({ untilMs }) => untilMs > nowMs),
      ...justHealed.map((link) => ({ ...link, untilMs: nowMs + HEAL_DETECTION_MS })),
    ];
    if (this.#recentlyHealed.length === 0) return results;
    const urlsById = new Map(
      results.flatMap(({ url, response }) =>
        response.type === 'report' ? [[String(response.report.status.id), url] as const] : [],
      ),
    );
    return results.map((result) => {
      const { url, response } = result;
      if (response.type !== 'report') return result;
      const { stats } = response.report;
      const links = stats.links?.filter(
        ({ id }) => !this.#recentlyHealed.some(({ from, to }) => from === url && to === urlsById.get(id)),
      );
      if (links === undefined) return result;
      return { ...result, response: { ...response, report: { ...response.report, stats: { ...stats, links } } } };
    });
  }
}
