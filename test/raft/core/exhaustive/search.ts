import { setImmediate } from 'node:timers/promises';
import { describeCore, describeMessage } from '../describe.ts';
import { Graph, type Report, type Site } from './graph.ts';
import { type Action, IDS, type NodeState } from './node.ts';
import { keyOf } from './normalize.ts';
import { type Fact, withFact } from './safety.ts';
import { Memo, Tuples } from './tables.ts';

/** How often each action may happen in one run, on all nodes together. Without a number there is no limit. */
type Budget = Readonly<Partial<Record<Action['type'], number>>>;

export interface Bound extends Budget {
  readonly terms: number;
  /** Unfinished writes on all disks together. A node that begins one more finishes its oldest at once. */
  readonly writes: number;
}

interface History {
  readonly id: number;
  readonly facts: readonly Fact[];
  readonly left: Budget;
  readonly spent: readonly string[];
  readonly next: Memo<Report, History>;
}

/** Ends a search that has become too large. It takes 28 bytes for each state, outside the heap. */
const STATES_MAX = 20_000_000;

const WRITTEN: Action = { type: 'written' };

/** A breadth-first search, so the steps to a violation are as few as possible. A state is three sites and a history. */
export class Search {
  readonly #bound: Bound;
  readonly #graph = new Graph();
  readonly #histories: History[] = [];
  readonly #historiesByKey = new Memo<string, History>();
  readonly #states = new Tuples(IDS.length + 1, STATES_MAX);
  readonly #parents = new Int32Array(STATES_MAX);

  constructor(bound: Bound) {
    this.#bound = bound;
    this.#states.add([...this.#graph.initial, this.#history([], bound)].map(({ id }) => id));
  }

  /** Visits each state once. Throws at a violation, or if the core throws. */
  async run(): Promise<{ states: number; nodes: NodeState[]; histories: (readonly Fact[])[] }> {
    for (let state = 0; state < this.#states.size; state++) {
      // The test runner must be able to talk to its worker.
      if (state % 10_000 === 0) await setImmediate();
      this.#expand(state, (next) => {
        if (this.#states.add(next)) this.#parents[this.#states.size - 1] = state;
      });
    }
    const nodes = [...new Set(this.#graph.sites.map(({ local }) => local))];
    return { states: this.#states.size, nodes, histories: this.#histories.map(({ facts }) => facts) };
  }

  #expand(state: number, visit: (next: number[], node: number, action: Action) => void): void {
    const cluster = IDS.map((_, node) => this.#site(state, node));
    const history = this.#histories[this.#states.at(state, IDS.length)] as History;
    cluster.forEach(({ actions, local: { core } }, node) => {
      const isLastTerm = core.role !== 'leader' && core.currentTerm >= this.#bound.terms;
      for (const action of actions) {
        const { type } = action;
        if (history.spent.includes(type) || (type === 'timeout' && isLastTerm)) continue;
        let next: number[] | null;
        try {
          next = this.#successor(cluster.slice(), history, node, action);
        } catch (cause) {
          throw new Error([cause, ...this.#stepsTo(state), describeStep(node, action)].join('\n'), { cause });
        }
        if (next !== null) visit(next, node, action);
      }
    });
  }

  #successor(cluster: Site[], before: History, node: number, action: Action): number[] | null {
    let history = this.#after(before, this.#graph.move(cluster, node, action));
    while (cluster.reduce((sum, { local }) => sum + local.writes.length, 0) > this.#bound.writes)
      history = this.#after(history, this.#graph.move(cluster, node, WRITTEN));
    // Symmetry: the nodes of any run can be renamed so that one of the first n leads term n. A second leader of a
    // term has been noticed above.
    const { role, currentTerm } = (cluster[node] as Site).local.core;
    if (role === 'leader' && node >= currentTerm) return null;
    const [a, b, c] = cluster as [Site, Site, Site];
    return [a.id, b.id, c.id, history.id];
  }

  #after({ next, facts, left }: History, report: Report): History {
    return next.once(report, () => {
      const count = left[report.type];
      const rest = count === undefined ? left : { ...left, [report.type]: count - 1 };
      return this.#history(report.facts.reduce(withFact, facts), rest);
    });
  }

  #history(facts: readonly Fact[], left: Budget): History {
    const id = this.#histories.length;
    const key = keyOf([new Set(facts), left]);
    const spent = Object.entries(left).flatMap(([type, count]) => (count === 0 ? [type] : []));
    const history = this.#historiesByKey.once(key, () => ({ id, facts, left, spent, next: new Memo() }));
    this.#histories[history.id] = history;
    return history;
  }

  #site(state: number, node: number): Site {
    return this.#graph.sites[this.#states.at(state, node)] as Site;
  }

  /** Only parents are stored, so the actions are found again. */
  #stepsTo(state: number): string[] {
    if (state === 0) return [];
    const parent = this.#parents[state] ?? 0;
    let line = '';
    this.#expand(parent, (next, node, action) => {
      if (next.every((id, column) => id === this.#states.at(state, column)))
        line ||= `${describeStep(node, action)} => ${describeCore(this.#site(state, node).local.core)}`;
    });
    return [...this.#stepsTo(parent), line];
  }
}

function describeStep(node: number, action: Action): string {
  if (action.type === 'receive') return `${action.from} -> ${IDS[node]} ${describeMessage(action.message)}`;
  if (action.type === 'crash') return `${IDS[node]} crash, having written ${action.torn}`;
  return `${IDS[node]} ${Object.values(action).join(' ')}`;
}
