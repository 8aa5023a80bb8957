import type { BlockedLink } from '../../lib/link-faults.ts';
import type { ProbeResult } from './observation.ts';

/** Time for a node to notice that a partition has healed. It sends a hello to each peer every second. */
const HEALING_MS = 2_500;

/**
 * Hides the status of links that the user has just unblocked. Until a node's next hello, it still reports such a link
 * as broken.
 */
export class HealedLinkFilter {
  #cuts: readonly BlockedLink[] = [];
  #healed: readonly (BlockedLink & { readonly untilMs: number })[] = [];

  /**
   * Returns `answers` without the status of recently healed links. `cuts` are the links that the user currently
   * blocks.
   */
  dropStaleLinks(
    answers: readonly ProbeResult[],
    cuts: readonly BlockedLink[],
    nowMs: number,
  ): readonly ProbeResult[] {
    const isCut = ({ from, to }: BlockedLink) => cuts.some((cut) => cut.from === from && cut.to === to);
    const justHealed = this.#cuts.filter((cut) => !isCut(cut));
    this.#cuts = cuts;
    this.#healed = [
      ...this.#healed.filter(({ untilMs }) => untilMs > nowMs),
      ...justHealed.map((cut) => ({ ...cut, untilMs: nowMs + HEALING_MS })),
    ];
    if (this.#healed.length === 0) return answers;
    const urls = new Map(
      answers.flatMap(({ url, answer }) =>
        answer.type === 'report' ? [[String(answer.report.status.id), url] as const] : [],
      ),
    );
    return answers.map((each) => {
      const { url, answer } = each;
      if (answer.type !== 'report') return each;
      const { stats } = answer.report;
      const links = stats.links?.filter(
        ({ id }) => !this.#healed.some(({ from, to }) => from === url && to === urls.get(id)),
      );
      if (links === undefined) return each;
      return { ...each, answer: { ...answer, report: { ...answer.report, stats: { ...stats, links } } } };
    });
  }
}
