import { decodeUtf8 } from '../../../lib/bytes.ts';
import { RaftError } from '../../../lib/errors.ts';
import { isObjectOrArray } from '../../../lib/json.ts';
import type { MachineType } from '../../../machines/machine-type.ts';
import { EntryVariables } from '../../log/entry/expression/entry-values.ts';
import { Expression, type ExpressionContext } from '../../log/entry/expression/expression.ts';
import { type InspectRow, maskItemSecrets, type OutputRowOptions, toInspectRow } from '../../log/entry/output-rows.ts';
import type { SecretMasker } from '../../log/entry/secrets.ts';
import { throwIfHeapIsFull } from '../../log/foreign/bounded-memory.ts';
import type { LogLocation } from '../../log/locate.ts';
import type { ReplayedEntry, ReplayGaps, ReplayReadOptions, ReplaySource } from '../../log/replay/log-replay.ts';
import { type ReplayedChange, replayLog, startReplay } from '../../log/replay/replay.ts';
import { type NamespacedKey, qualifyKey, SECRET_MASK } from '../../model/foreign-entry.ts';
import { formatAssumption } from '../../model/foreign-replay.ts';
import { valueToText } from '../../model/key-state.ts';

const WHEN_CONTEXT: ExpressionContext = {
  flag: '--when',
  variables: {
    state: 'map<string, string>',
    index: 'int',
    term: 'int',
    kind: 'string',
    op: 'string',
    key: 'string',
    value: 'string',
  },
  example: 'state["greeting"] == "hello" && size(state) > 10',
};

const MACHINE_WHEN_CONTEXT: ExpressionContext = {
  flag: '--when',
  variables: { state: 'dyn', index: 'int', term: 'int', kind: 'string', op: 'string', text: 'string' },
  example: 'size(state.jobs) > 10 && state.jobs[7] == "mail"',
};

/** The variables that a `--when` condition can use: an entry, and the key-value state after it. */
interface ConditionVariables extends Pick<EntryVariables, 'index' | 'term' | 'kind' | 'op' | 'key' | 'value'> {
  readonly state: ReadonlyMap<string, string>;
}

export interface BisectOptions extends ReplayReadOptions, Pick<OutputRowOptions, 'members'> {
  /** Masks secrets in the result. Default: no masking. The condition always sees the real values. */
  readonly secrets?: SecretMasker | undefined;
}

export interface BisectChange extends ReplayedChange, NamespacedKey {
  /** A description of the change. Only for logs of etcd, Consul, Nomad and Vault. */
  readonly words?: string;
  /** Set if `before` or `after` is masked. JSON then has neither. */
  readonly masked?: true;
}

/** The condition is true after this entry and false before it. */
interface BisectMatch {
  readonly type: 'found';
  readonly row: InspectRow;
  /** The revision of etcd that the entry made. */
  readonly revision?: number | undefined;
  readonly changes: readonly BisectChange[];
  /** The number of keys after the entry; null for a machine without keys. */
  readonly keys: number | null;
}

/** No entry turns the condition from false to true. */
interface BisectMiss {
  readonly type: 'none';
  readonly lastIndex: bigint;
  readonly wasAlwaysTrue: boolean;
}

export type BisectResult = (BisectMatch | BisectMiss) & {
  /** Whether the condition was true in the initial state, or in a state restored from a snapshot. */
  readonly heldBefore: boolean;
  /** One sentence for each gap in the replayed state, such as missing entries. */
  readonly gaps: readonly string[];
};

/** Parses a condition for `bisectLog`. Errors: `usage`. */
export function compileBisectCondition(text: string): Promise<Expression<ConditionVariables>> {
  return Expression.compile<ConditionVariables>(text, WHEN_CONTEXT);
}

/** Finds the first entry that makes a condition true. The search is linear, since a condition can flip many times. */
export async function bisectLog(
  source: ReplaySource,
  condition: Pick<Expression<ConditionVariables>, 'evaluate' | 'stringLiterals'>,
  { secrets, members, ...options }: BisectOptions = {},
): Promise<BisectResult> {
  const replay = await source.replay({
    ...options,
    goal: 'changes',
    needsRestoredItems: true,
    includesSavedRevisions: true,
  });
  // A separate copy, because the replay's own state can be a whole batch ahead of the entry under test.
  const { state, toStateKey } = createConditionState(replay.startValues);
  const evaluateWithoutEntry = (index: bigint) =>
    condition.evaluate({ state, index, term: 0n, kind: '', op: '', key: '', value: '' });
  const evaluateAfter = ({ index, term, kind, op, key, value }: EntryVariables) =>
    condition.evaluate({ state, index, term, kind, op, key, value });
  const { stringLiterals } = condition;
  let lastIndex = 0n;
  let wasTrue = evaluateWithoutEntry(replay.startPosition.index);
  let wasAlwaysTrue = wasTrue;
  let heldBefore = wasTrue;
  for await (const batch of replay.batches) {
    for (const entry of batch) {
      const { segmentItem, frame, effect, restored: restoredItems } = entry;
      if (restoredItems !== undefined) {
        state.clear();
        for (const item of restoredItems) {
          throwIfHeapIsFull();
          state.set(toStateKey(item), valueToText(item.value));
        }
        wasTrue = evaluateWithoutEntry(frame.index - 1n);
        wasAlwaysTrue &&= wasTrue;
        heldBefore ||= wasTrue;
      }
      for (const change of effect.changes) {
        if (change.after !== null) state.set(toStateKey(change), valueToText(change.after));
        // Keep a key if it is unknown whether the entry deleted it.
        else if (change.isOutcomeUnknown !== true) state.delete(toStateKey(change));
      }
      lastIndex = frame.index || lastIndex;
      members?.observeItem(segmentItem);
      const isTrue = EntryVariables.listPerChangedKey(frame, stringLiterals).some(evaluateAfter);
      if (isTrue && !wasTrue) {
        const row = toInspectRow(secrets ? maskItemSecrets(segmentItem, secrets) : segmentItem, { members });
        const changes = toBisectChanges(entry, secrets);
        return {
          type: 'found',
          row,
          revision: effect.revision,
          changes,
          keys: state.size,
          heldBefore,
          gaps: describeGaps(replay.gaps),
        };
      }
      wasTrue = isTrue;
      wasAlwaysTrue &&= isTrue;
    }
  }
  return { type: 'none', lastIndex, wasAlwaysTrue, heldBefore, gaps: describeGaps(replay.gaps) };
}

/** Creates the map `state`. It holds Nomad's variables as NAMESPACE/PATH. A bare PATH finds one in any namespace. */
function createConditionState(startValues: Iterable<readonly [string, string]> | undefined) {
  const state = new Map(startValues);
  const [has, get] = [state.has.bind(state), state.get.bind(state)];
  const namespaces = new Set<string>();
  const resolve = (key: string) =>
    has(key) ? key : ([...namespaces].map((namespace) => qualifyKey({ key, namespace })).find(has) ?? key);
  state.has = (key) => has(resolve(key));
  state.get = (key) => get(resolve(key));
  const toStateKey = (item: NamespacedKey) => {
    if (item.namespace !== undefined) namespaces.add(item.namespace);
    return qualifyKey(item);
  };
  return { state, toStateKey };
}

/** Like `bisectLog`, for the state of a defined machine. Errors: `usage`, and those of `startReplay` and `replayLog`. */
export async function bisectMachineLog(
  location: LogLocation,
  conditionText: string,
  { machine, members, ...options }: Omit<BisectOptions, 'secrets'> & { readonly machine: MachineType },
): Promise<BisectResult> {
  const replay = await startReplay(location, { machine });
  if (replay.definedState === undefined)
    throw new RaftError('usage', 'Only a machine from defineMachine has a state that a condition can read.');
  const condition = await Expression.compile(conditionText, MACHINE_WHEN_CONTEXT);
  const evaluate = ({ index, term, kind, op, text }: Pick<EntryVariables, 'index' | 'term' | 'kind' | 'op' | 'text'>) =>
    condition.evaluate({ state: toStateView(replay.definedState), index, term, kind, op, text });
  let lastIndex = replay.startIndex;
  const gaps = lastIndex === 0n ? [] : [`A snapshot has replaced the log up to index ${lastIndex}.`];
  const heldBefore = evaluate({ index: lastIndex, term: 0n, kind: '', op: '', text: '' });
  let wasTrue = heldBefore;
  for await (const { segmentItem, frame } of replayLog(location, replay, options)) {
    members?.observeItem(segmentItem);
    const isTrue = evaluate(new EntryVariables(frame, condition.stringLiterals));
    if (isTrue && !wasTrue)
      return { type: 'found', row: toInspectRow(segmentItem, { members }), changes: [], keys: null, heldBefore, gaps };
    wasTrue = isTrue;
    lastIndex = frame.index;
  }
  // The condition never turned from false to true, so if it is true now, it always was.
  return { type: 'none', lastIndex, wasAlwaysTrue: wasTrue, heldBefore, gaps };
}

function describeGaps({ startIndex, isInitialStateUnknown, indexesAfterGaps, note }: ReplayGaps): readonly string[] {
  const gaps = note ? [note] : [];
  if (isInitialStateUnknown)
    gaps.push(`The state after index ${startIndex} is not known. Only keys changed since then are checked.`);
  if (indexesAfterGaps.length > 0)
    gaps.push(`Entries are missing before index ${indexesAfterGaps.at(-1)}. Their changes are unknown.`);
  return gaps;
}

function toBisectChanges(
  { segmentItem, frame, effect }: ReplayedEntry,
  secrets: SecretMasker | undefined,
): readonly BisectChange[] {
  return effect.changes.map((change) => {
    const isSecretEntry = !change.maskParts && secrets?.masksValueIn(frame, segmentItem.segment, change.key) === true;
    const isMasked = secrets?.isMaskingOn === true && (change.isSecret === true || isSecretEntry);
    const mask = (value: Uint8Array) => secrets?.maskParts(value, change.maskParts) ?? value;
    const formatValue = (value: Uint8Array | string | null) =>
      value === null ? null : valueToText(isMasked ? SECRET_MASK : typeof value === 'string' ? value : mask(value));
    const { key, namespace } = change;
    const masked =
      isMasked || [change.before, change.after].some((each) => each instanceof Uint8Array && mask(each) !== each);
    const values = {
      key,
      namespace,
      before: formatValue(change.before),
      after: formatValue(change.after),
      ...(masked && { masked }),
    };
    if (change.describe === undefined) return values;
    const { text: description, suffix: details } = change.describe(mask);
    const descriptionParts = [isMasked ? decodeUtf8(SECRET_MASK) : description, details, formatAssumption(change)];
    return { ...values, words: descriptionParts.filter(Boolean).join(', ') };
  });
}

/**
 * Returns a view of a defined machine's state in which integers are bigints, as in CEL, the language of conditions.
 * Otherwise `1 in state.jobs` would be false for the key 1. The view is lazy, because copying the state after each
 * entry would take quadratic time.
 */
function toStateView(value: unknown): unknown {
  if (Number.isSafeInteger(value)) return BigInt(Number(value));
  if (!isObjectOrArray(value) || value instanceof Date || value instanceof Uint8Array) return value;
  if (value instanceof Map || value instanceof Set) return toCollectionView(value);
  // Copy a frozen object: a proxy of a frozen target must return the target's own values, not views.
  const target = !Object.isFrozen(value) ? value : Array.isArray(value) ? [...value] : { ...value };
  return new Proxy(target, {
    get: (_, key) => (key === 'length' && Array.isArray(value) ? value.length : toStateView(Reflect.get(value, key))),
  });
}

function toCollectionView(collection: Map<unknown, unknown> | Set<unknown>): object {
  const toKey = (key: unknown) => (typeof key === 'bigint' && !collection.has(key) ? Number(key) : key);
  function* mapItems(items: Iterable<unknown>): Generator<unknown> {
    for (const item of items) yield toStateView(item);
  }
  const members = {
    size: collection.size,
    has: (key: unknown) => collection.has(toKey(key)),
    get: (key: unknown) => (collection instanceof Map ? toStateView(collection.get(toKey(key))) : undefined),
    keys: () => mapItems(collection.keys()),
    values: () => mapItems(collection.values()),
    entries: () => mapItems(collection.entries()),
    [Symbol.iterator]: () => mapItems(collection),
  };
  return Object.setPrototypeOf(members, Object.getPrototypeOf(collection));
}
