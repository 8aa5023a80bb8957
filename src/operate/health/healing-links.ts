import type { BlockedLink } from '../../lib/link-faults.ts';
import type { AddressAnswer } from './observation.ts';

/** A node greets the others every second, and notices that a cut has ended a moment later. */
const HEALING_MS = 2_500;

/** Remembers which cuts of the user have just ended: until a node has greeted the other one again, its last greeting is old. */
export class HealingLinks {
  #cuts: readonly BlockedLink[] = [];
  #healed: readonly (BlockedLink & { readonly untilMs: number })[] = [];

  /** The answers without what they tell about those links. */
  without(
    answers: readonly AddressAnswer[],
    cuts: readonly BlockedLink[],
    nowMs: number,
  ): readonly AddressAnswer[] {
    const isCut = ({ from, to }: BlockedLink) => cuts.some((cut) => cut.from === from && cut.to === to);
    const ended = this.#cuts.filter((cut) => !isCut(cut));
    this.#cuts = cuts;
    this.#healed = [
      ...this.#healed.filter(({ untilMs }) => untilMs > nowMs),
      ...ended.map((cut) => ({ ...cut, untilMs: nowMs + HEALING_MS })),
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
