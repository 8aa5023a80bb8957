import type { Operation } from './history.ts';

export type LinearizabilityVerdict =
  | { readonly type: 'linearizable' }
  /** No order of `operations` explains what the clients saw of this key. */
  | { readonly type: 'violated'; readonly key: string; readonly operations: readonly Operation[] }
  /** The search for this key exceeded its step limit. */
  | { readonly type: 'undecided'; readonly key: string };

const STEPS_PER_KEY_MAX = 500_000;

/**
 * Checks whether the operations can be ordered so that each takes effect at one instant between its call and its
 * response (Herlihy and Wing, 1990). Keys are independent, so each is checked separately.
 */
export function checkLinearizability(operations: readonly Operation[]): LinearizabilityVerdict {
  let undecidedKey: string | undefined;
  for (const [key, keyOperations] of groupByKey(operations)) {
    const verdict = new OrderSearch(dropIrrelevant(keyOperations)).run();
    if (verdict === 'violated') return { type: 'violated', key, operations: findShortestViolation(keyOperations) };
    if (verdict === 'undecided') undecidedKey ??= key;
  }
  return undecidedKey === undefined ? { type: 'linearizable' } : { type: 'undecided', key: undecidedKey };
}

function groupByKey(operations: readonly Operation[]): ReadonlyMap<string, readonly Operation[]> {
  const operationsByKey = new Map<string, Operation[]>();
  for (const operation of operations) {
    const group = operationsByKey.get(operation.key);
    if (group === undefined) operationsByKey.set(operation.key, [operation]);
    else group.push(operation);
  }
  return operationsByKey;
}

/** Returns the shortest prefix of a history that is not linearizable, by binary search. */
function findShortestViolation(operations: readonly Operation[]): readonly Operation[] {
  const byResponseTime = [...operations].sort((a, b) => a.answeredAt - b.answeredAt);
  let low = 1;
  let high = byResponseTime.length;
  const buildPrefix = (count: number) => {
    const prefixEndTime = byResponseTime[count - 1]?.answeredAt ?? 0;
    // Writes that were still in flight at the end of the prefix may already have taken effect.
    return byResponseTime.flatMap((operation, i): readonly Operation[] => {
      if (i < count) return [operation];
      const isPendingWrite = operation.calledAt < prefixEndTime && operation.action.type !== 'get';
      return isPendingWrite
        ? [{ ...operation, outcome: { type: 'unknown' }, answeredAt: Number.POSITIVE_INFINITY }]
        : [];
    });
  };
  while (low < high) {
    const middle = (low + high) >> 1;
    if (new OrderSearch(dropIrrelevant(buildPrefix(middle))).run() === 'violated') high = middle;
    else low = middle + 1;
  }
  return buildPrefix(low);
}

/** Removes unanswered writes that no operation needs, and failed `cas` calls, which only show what a value was not. */
function dropIrrelevant(operations: readonly Operation[]): readonly Operation[] {
  const answered = operations.filter(({ outcome }) => outcome.type === 'read' || outcome.type === 'done');
  const unanswered = operations.filter(({ outcome }) => outcome.type === 'unknown');
  return [...answered, ...findUsefulWrites(answered.map(getRequiredValue), unanswered)];
}

/** One step of the search, with what is needed to backtrack from it. */
interface Choice {
  readonly operationIndex: number;
  readonly previousValue: string | null;
  /** The other candidates for this step. */
  readonly untried: readonly number[];
}

/**
 * A backtracking search for a valid order of one key's operations (Wing and Gong, 1993). It never revisits a state
 * with the same value and the same remaining operations (Lowe, 2017).
 */
class OrderSearch {
  /** Sorted by call time. */
  readonly #operations: readonly Operation[];
  readonly #isPlaced: boolean[];
  readonly #visitedStates = new Set<string>();
  #firstUnplacedIndex = 0;
  /** Operations without a response need not be placed in the order. */
  #unplacedAnsweredCount: number;
  #currentValue: string | null = null;

  constructor(operations: readonly Operation[]) {
    this.#operations = [...operations].sort((a, b) => a.calledAt - b.calledAt);
    this.#isPlaced = this.#operations.map(() => false);
    this.#unplacedAnsweredCount = operations.filter(({ outcome }) => outcome.type !== 'unknown').length;
  }

  run(): 'linearizable' | 'violated' | 'undecided' {
    const choices: Choice[] = [];
    let candidates = this.#listCandidates();
    for (let steps = 0; steps < STEPS_PER_KEY_MAX; steps++) {
      if (this.#unplacedAnsweredCount === 0) return 'linearizable';
      const [operationIndex, ...untried] = candidates;
      if (operationIndex !== undefined) {
        choices.push({ operationIndex, previousValue: this.#currentValue, untried });
        this.#placeOperation(operationIndex);
        candidates = this.#markStateVisited() ? this.#listCandidates() : [];
        continue;
      }
      const lastChoice = choices.pop();
      if (lastChoice === undefined) return 'violated';
      this.#undo(lastChoice);
      candidates = lastChoice.untried;
    }
    return 'undecided';
  }

  /** Returns the indexes of the operations that can go next. Each was called before any unplaced one returned. */
  #listCandidates(): readonly number[] {
    let firstResponseTime = Number.POSITIVE_INFINITY;
    const calledIndexes: number[] = [];
    for (let i = this.#firstUnplacedIndex; i < this.#operations.length; i++) {
      const operation = this.#operations[i];
      if (operation === undefined || operation.calledAt > firstResponseTime) break;
      if (this.#isPlaced[i] === true) continue;
      firstResponseTime = Math.min(firstResponseTime, operation.answeredAt);
      calledIndexes.push(i);
    }
    const applicableIndexes: number[] = [];
    const unansweredIndexes: number[] = [];
    const neededValues: (string | null | undefined)[] = [];
    for (const i of calledIndexes) {
      const operation = this.#operations[i];
      if (operation === undefined) continue;
      if (operation.outcome.type === 'unknown') unansweredIndexes.push(i);
      else if (this.#canApply(operation)) applicableIndexes.push(i);
      else neededValues.push(getRequiredValue(operation));
    }
    // Try a write without a response only if it can produce a value that a waiting operation needs.
    if (neededValues.length === 0 || unansweredIndexes.length === 0) return applicableIndexes;
    const unanswered = unansweredIndexes.flatMap((i) => this.#operations[i] ?? []);
    const usefulWrites = new Set(findUsefulWrites(neededValues, unanswered));
    const isUsefulAndApplicable = (operation: Operation | undefined): boolean =>
      operation !== undefined && usefulWrites.has(operation) && this.#canApply(operation);
    return [...applicableIndexes, ...unansweredIndexes.filter((i) => isUsefulAndApplicable(this.#operations[i]))];
  }

  #canApply(operation: Operation): boolean {
    const requiredValue = getRequiredValue(operation);
    return requiredValue === undefined || requiredValue === this.#currentValue;
  }

  #placeOperation(i: number): void {
    const operation = this.#operations[i];
    if (operation === undefined) return;
    const { action, outcome } = operation;
    if (action.type !== 'get') this.#currentValue = getWrittenValue(operation);
    if (outcome.type !== 'unknown') this.#unplacedAnsweredCount--;
    this.#isPlaced[i] = true;
    while (this.#isPlaced[this.#firstUnplacedIndex] === true) this.#firstUnplacedIndex++;
  }

  #undo({ operationIndex, previousValue }: Choice): void {
    this.#currentValue = previousValue;
    this.#isPlaced[operationIndex] = false;
    this.#firstUnplacedIndex = Math.min(this.#firstUnplacedIndex, operationIndex);
    if (this.#operations[operationIndex]?.outcome.type !== 'unknown') this.#unplacedAnsweredCount++;
  }

  /** Marks the current state as visited. Returns false if it was visited before. */
  #markStateVisited(): boolean {
    let placedOutOfOrder = '';
    // Few operations are placed out of call order, so this part of the state key stays short.
    for (let i = this.#firstUnplacedIndex; i < this.#isPlaced.length; i++)
      if (this.#isPlaced[i] === true) placedOutOfOrder += `,${i}`;
    const state = `${this.#firstUnplacedIndex}${placedOutOfOrder}=${this.#currentValue}`;
    if (this.#visitedStates.has(state)) return false;
    this.#visitedStates.add(state);
    return true;
  }
}

/**
 * Returns the unanswered writes that can produce one of `requiredValues`, directly or by enabling a `cas`. The search
 * can assume that the others never happened.
 */
function findUsefulWrites(
  requiredValues: readonly (string | null | undefined)[],
  unanswered: readonly Operation[],
): readonly Operation[] {
  const neededValues = new Set(requiredValues);
  // Repeat until no value is added: a useful `cas` makes its expected value needed too.
  for (let previousSize = -1; previousSize < neededValues.size; ) {
    previousSize = neededValues.size;
    for (const operation of unanswered)
      if (neededValues.has(getWrittenValue(operation))) neededValues.add(getRequiredValue(operation));
  }
  return unanswered.filter((operation) => neededValues.has(getWrittenValue(operation)));
}

/** Returns the value that the key must have had for this outcome; undefined if any value would do. */
function getRequiredValue({ action, outcome }: Operation): string | null | undefined {
  if (outcome.type === 'read') return outcome.value;
  return action.type === 'cas' ? action.expect : undefined;
}

/** Null after a `delete`. */
function getWrittenValue({ action }: Pick<Operation, 'action'>): string | null {
  return action.type === 'put' || action.type === 'cas' ? action.value : null;
}
