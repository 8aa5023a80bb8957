import { EntryValues } from './expression/entry-values.ts';
import { Expression, type ExpressionSubject } from './expression/expression.ts';
import type { LogLocation } from './locate.ts';
import { type InspectRow, inspectRow, withSecrets } from './rows.ts';
import { sourceOf } from './source-of.ts';
import type { StateWalk, WalkedChange, WalkOptions } from './state-walk.ts';

const WHEN_SUBJECT: ExpressionSubject = {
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

/** The variables of `WHEN_SUBJECT`: an entry, and the key-value state after it. */
interface Moment extends Pick<EntryValues, 'index' | 'term' | 'kind' | 'op' | 'key' | 'value'> {
  readonly state: ReadonlyMap<string, string>;
}

export type BisectResult =
  /** The condition is true after this entry and false before it. */
  (
    | {
        readonly type: 'found';
        readonly row: InspectRow;
        readonly changes: readonly WalkedChange[];
        readonly keys: number;
      }
    /** No entry makes the condition true: it always is, or it never is. */
    | {
        readonly type: 'none';
        readonly lastIndex: bigint;
        readonly holdsThroughout: boolean;
        /** It was true where the state became known. */
        readonly heldBefore: boolean;
      }
  ) &
    Pick<StateWalk, 'gaps'>;

/** Parses a condition for `bisectLog`. Errors: `usage`. */
export function compileWhen(text: string): Promise<Expression<Moment>> {
  return Expression.compile<Moment>(text, WHEN_SUBJECT);
}

/**
 * Finds the first entry in the log that makes a condition true. It replays the log from the start: a condition can
 * become true and false many times, so a binary search would not find the first time.
 */
export async function bisectLog(
  location: LogLocation,
  when: Expression<Moment>,
  options: WalkOptions = {},
): Promise<BisectResult> {
  const { secrets } = options;
  const walk = await sourceOf(location).walk(options);
  const beforeFirst = {
    index: walk.startIndex,
    term: 0n,
    kind: '',
    op: '',
    key: '',
    value: '',
    state: walk.values,
  };
  let lastIndex = 0n;
  let held = when.holds(beforeFirst);
  let holdsThroughout = held;
  let heldBefore = held;
  for await (const { found, frame, changes, isRestored } of walk.steps) {
    if (isRestored === true) {
      held = when.holds({ ...beforeFirst, index: frame.index - 1n });
      holdsThroughout &&= held;
      heldBefore ||= held;
      continue;
    }
    lastIndex = frame.index;
    const holds = EntryValues.allOf(frame).some((values) => when.holds(momentAfter(values, walk)));
    if (holds && !held) {
      const row = inspectRow(secrets === undefined ? found : withSecrets(found, secrets));
      return { type: 'found', row, changes: changes(), keys: walk.values.size, gaps: walk.gaps };
    }
    held = holds;
    holdsThroughout &&= holds;
  }
  return { type: 'none', lastIndex, holdsThroughout, heldBefore, gaps: walk.gaps };
}

function momentAfter(values: EntryValues, { values: state }: StateWalk): Moment {
  const { index, term, kind, op, key, value } = values;
  return { state, index, term, kind, op, key, value };
}
