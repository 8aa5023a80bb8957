import { check } from '../check.ts';

/** Something that a node has done. Facts outlive crashes and truncations, so the checks span a whole run. */
export interface Fact {
  readonly kind: 'elected' | 'holds' | 'committed';
  /** The node's term at the time; 0 for `holds`. */
  readonly term: number;
  /** Entries from index 1 on, as INDEX/TERM:TEXT. */
  readonly log: readonly string[];
}

/** Throws if the new fact violates a property of figure 3. Implied facts are dropped, so that more runs meet. */
export function withFact(facts: readonly Fact[], fact: Fact): readonly Fact[] {
  for (const known of facts) {
    checkPair(known, fact);
    checkPair(fact, known);
  }
  if (fact.log.length === 0 || facts.some((known) => implies(known, fact))) return facts;
  return [...facts.filter((known) => !implies(fact, known)), fact];
}

function checkPair(a: Fact, b: Fact): void {
  if (a.kind === 'elected' && b.kind === 'elected')
    check(a.term !== b.term, `Election Safety: term ${a.term} has two leaders`);
  if (a.kind === 'holds' && b.kind === 'holds') {
    const last = a.log.findLastIndex((entry, i) => entry.split(':')[0] === b.log[i]?.split(':')[0]);
    check(isPrefix(a.log.slice(0, last + 1), b.log), `Log Matching: there are logs ${a.log} and ${b.log}`);
  }
  if (a.kind === 'committed' && b.kind === 'elected' && a.term < b.term)
    check(isPrefix(a.log, b.log), `Leader Completeness: ${a.log} is committed, and a leader has ${b.log}`);
  if (a.kind === 'committed' && b.kind === 'committed' && a.log.length <= b.log.length)
    check(isPrefix(a.log, b.log), `State Machine Safety: both ${a.log} and ${b.log} are committed`);
}

function implies(a: Fact, b: Fact): boolean {
  return a.kind === b.kind && a.kind !== 'elected' && a.term <= b.term && isPrefix(b.log, a.log);
}

function isPrefix(prefix: readonly string[], log: readonly string[]): boolean {
  return prefix.every((entry, i) => entry === log[i]);
}
